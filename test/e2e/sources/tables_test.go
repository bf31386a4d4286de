package sources

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/miekg/dns"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func paid(n any) string { return fmt.Sprintf(`{"eventType":"paid","payload":{"n":%v}}`, n) }

// awaitNamed waits for a condition of one source.
func (n *node) awaitNamed(name, what string, holds func(*client.Source) bool) (found client.Source) {
	n.t.Helper()
	until(n.t, "the source "+name+" "+what, func() (bool, any) {
		sources, err := n.api.Sources(n.t.Context())
		if err != nil {
			return false, err
		}
		found = sources[slices.IndexFunc(sources, func(s client.Source) bool { return s.Name == name })]
		return holds(&found), found
	})
	return found
}

// awaitMend waits until a source fails, and returns the SQL in its reason.
func (n *node) awaitMend(name, reason string) string {
	n.t.Helper()
	s := n.awaitNamed(name, "fails with "+reason, func(s *client.Source) bool {
		return s.State == "failing" && !s.PendingKnown && strings.Contains(s.Reason, reason)
	})
	_, mend, _ := strings.Cut(s.Reason, "run: ")
	return mend
}

func isDrained(refused int64) func(*client.Source) bool {
	return func(s *client.Source) bool {
		return s.State == "reading" && s.PendingKnown && s.Pending == 0 && s.Refused == refused
	}
}

// awaitOnce checks that the inbox gets these bodies and no other, each by one delivery.
func (n *node) awaitOnce(in *inbox, bodies ...string) {
	n.t.Helper()
	in.await(n.t, len(bodies))
	n.awaitIdle()
	want := map[string]int{}
	for _, body := range bodies {
		want[body]++
	}
	must.Equal(n.t, "the deliveries", in.counts(), want)
}

// migrated is a table as a migration tool makes it: without our defaults, constraints and indexes.
func migrated(name, id, more string) string {
	return fmt.Sprintf(`CREATE TABLE %s (id %s, key text, app varchar(300), request jsonb, created_at timestamp(3)%s);
		GRANT SELECT, DELETE, UPDATE ON %[1]s TO relay;`, name, id, more)
}

// A row becomes one delivery or a refusal.
func TestOutboxTakesEachRowOnceWhateverItsKeyAndError(t *testing.T) {
	t.Parallel()
	db, in := databaseWith(t, outboxSQL(t)+migrated("loose", "serial PRIMARY KEY", ", error varchar(20) NOT NULL DEFAULT ''")), newInbox(t)
	n := startNode(t, sourceAt(db.Address), sourceAt(db.Address, "&table=loose"))
	n.addApp("acme", in)
	const zero, used = "00000000-0000-0000-0000-000000000000", "11111111-1111-1111-1111-111111111111"
	add := func(table, key, app, request string) string {
		return fmt.Sprintf(`INSERT INTO %s (key, app, request, error) VALUES (%s, '%s', '%s', '');`, table, key, app, request)
	}
	const first = `{"eventType":"paid","channels":["b","a"],"tags":["y","x"],"transformationsParams":{"p":1},"payload":{"n":4}}`
	var rows string
	for _, r := range [][2]string{
		{zero, paid(1)}, {zero, paid(2)}, {zero, paid(3)},
		{used, first}, {used, first}, {used, strings.Replace(first, "4", "5", 1)}, {used, strings.Replace(first, "paid", "void", 1)},
	} {
		rows += add("harepost_outbox", "'"+r[0]+"'", "acme", r[1])
	}
	db.exec(rows + add("harepost_outbox", "'"+zero+"'", "", in.send(`"twin"`)) + add("harepost_outbox", "'"+zero+"'", "", in.send(`"twin"`)) +
		add("loose", "NULL", "", in.send(`"null"`)) + add("loose", "''", "", in.send(`"empty"`)) + add("loose", "'é'", "", in.send(`"accent"`)) +
		add("loose", "NULL", "later", paid(6)) + add("loose", `E'a\nb'`, "", in.send(`"newline"`)) + add("loose", "NULL", "", "null") +
		`UPDATE loose SET created_at = 'infinity' WHERE id = 2`)
	db.awaitRows(2)
	n.awaitSource("has refused two", isDrained(2))
	n.run("sources refused harepost_outbox", 0, used, "key already in use", "is different")
	n.awaitNamed("loose", "has refused three", isDrained(3))
	n.run("sources refused loose", 0, "invalid key")
	n.addApp("later", in)
	n.run("sources retry loose", 0, "3 requests")
	until(t, "the retried row is gone", func() (bool, any) { return len(db.exec(`SELECT id FROM loose`)) == 2, nil })

	// The receipts of the old rows must not delete new ones with their ids.
	n.Kill()
	db.exec(`TRUNCATE loose RESTART IDENTITY;` + strings.Repeat(add("loose", "NULL", "", in.send(`"null"`)), 4))
	must.NoError(t, n.Start(t.Context()))
	until(t, "the new rows are gone", func() (bool, any) { return len(db.exec(`SELECT id FROM loose`)) == 0, nil })
	n.awaitIdle()
	must.Equal(t, "the deliveries", in.counts(), map[string]int{
		`{"n":1}`: 1, `{"n":2}`: 1, `{"n":3}`: 1, `{"n":4}`: 1, `{"n": 6}`: 1, "twin": 2, "null": 5, "empty": 1, "accent": 1,
	})
}

// An outbox whose rows cannot be seen fails, and its number of pending rows is unknown.
func TestOutboxNamesTheSQLThatMendsATableOrItsPolicies(t *testing.T) {
	t.Parallel()
	const serial, reason = "serial PRIMARY KEY", ", error text"
	secured := func(name, policies string) string {
		return migrated(name, serial, reason) + strings.ReplaceAll(`ALTER TABLE @ ENABLE ROW LEVEL SECURITY;`+policies, "@", name)
	}
	cases := []struct{ name, create, want string }{
		{"uuid_id", migrated("uuid_id", "uuid PRIMARY KEY DEFAULT gen_random_uuid()", reason), "column id (uuid)"},
		{"null_id", migrated("null_id", "bigint", reason), "column id (bigint)"},
		{"no_error", migrated("no_error", serial, ""), "no column error"},
		{"flag", migrated("flag", serial, ", error boolean"), "column error (boolean)"},
		{"no_policy", secured("no_policy", ""), "row-level security"},
		{"for_others", secured("for_others", `CREATE POLICY p ON @ TO pg_monitor USING (true);`), "row-level security"},
		{"no_delete", secured("no_delete", `CREATE POLICY p ON @ FOR SELECT USING (true);`), "row-level security"},
		{"tenant", secured("tenant", `CREATE POLICY own ON @ USING (app = current_setting('app.tenant', true));`), "under the policy own"},
		{"deliberate", secured("deliberate", `CREATE POLICY p ON @ TO relay USING (id > 0);`), ""},
		{"by_user", secured("by_user", `CREATE POLICY p ON @ USING (current_user = 'relay');`), ""},
		{"no_update", secured("no_update", `CREATE POLICY p ON @ FOR SELECT USING (true); CREATE POLICY q ON @ FOR DELETE USING (true);`), ""},
		{"a_view", migrated("base", serial, reason) + `CREATE VIEW a_view AS SELECT * FROM base; GRANT ALL ON a_view TO relay;`, ""},
		{"parts", `CREATE TABLE parts (LIKE harepost_outbox INCLUDING DEFAULTS INCLUDING IDENTITY) PARTITION BY RANGE (created_at);
			CREATE TABLE part PARTITION OF parts DEFAULT; GRANT ALL ON parts TO relay;`, ""},
	}
	db, in := newDatabase(t), newInbox(t)
	flags, bodies := []string{sourceAt(db.Address)}, []string{"late"}
	for _, c := range cases {
		db.exec(c.create + fmt.Sprintf(`INSERT INTO %s (request) VALUES ('%s')`, c.name, in.send(`"`+c.name+`"`)))
		flags, bodies = append(flags, sourceAt(db.Address, "&poll=500ms&table=", c.name)), append(bodies, c.name)
	}
	n := startNode(t, flags...)
	n.awaitSource("reads", isDrained(0))
	db.exec(`ALTER TABLE harepost_outbox ENABLE ROW LEVEL SECURITY;` + insert("", in.send(`"late"`)))
	mends := n.awaitMend("harepost_outbox", "row-level security")
	for _, c := range cases {
		if c.want != "" {
			mends += n.awaitMend(c.name, c.want)
		}
	}
	n.run("status", 1, "row-level security", "CREATE POLICY")
	n.run("sources list", 0, "unknown")
	svixuser.APIAt(t, strings.TrimPrefix(n.URL(), "http://"), adminToken).Root().Get("/metrics").Mentions(`harepost_source_pending{source="tenant"} NaN`)
	db.exec(mends)
	n.awaitOnce(in, bodies...)
	for _, c := range cases {
		n.awaitNamed(c.name, "reads", isDrained(0))
	}
}

func TestOutboxRefusesOnlyTheRowsThatAreNoUTF8(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	// Each has the bytes of "é", and a byte that is no character.
	for encoding, text := range map[string][2]string{"SQL_ASCII": {`\xc3\xa9`, `\xe9`}, "WIN1252": {`\xe9`, `\x81`}} {
		t.Run(encoding, func(t *testing.T) {
			in, name := newInbox(t), strings.ToLower(encoding)
			db.exec(`CREATE DATABASE ` + name + ` TEMPLATE template0 ENCODING '` + encoding + `'`)
			row := func(app, trace, body string) string {
				return fmt.Sprintf(`INSERT INTO harepost_outbox (app, traceparent, request) VALUES (E'%s', E'%s', E'%s');`, app, trace, in.send(`"`+body+`"`, `,"labels":["mark"]`))
			}
			harnesstest.SQL(t, strings.Replace(db.URL(), "/postgres?", "/"+name+"?", 1), outboxSQL(t)+
				row("", "", "1"+text[0])+row("", "", text[1])+row(text[1], "", "app")+row("", text[1], "2"+text[0]))
			n := startNode(t, strings.Replace(sourceAt(db.Address), "/postgres?", "/"+name+"?", 1))
			n.awaitSource("has refused two", isDrained(2))
			n.awaitOnce(in, "1é", "2é")
			n.run("sources refused harepost_outbox", 0, "request cannot be read as UTF-8", "app cannot be read as UTF-8", text[1][2:])
			n.run("find mark", 0, "cannot be read as UTF-8")
		})
	}
}

// A locked row delays only its ordering key, queue or application.
func TestOutboxPassesOverLockedRowsAndKeepsTheirOrder(t *testing.T) {
	t.Parallel()
	db, in, ordered := newDatabase(t), newInbox(t), newInbox(t)
	n := startNode(t, sourceAt(db.startBouncer().address))
	n.addApp("acme", in)
	n.addApp("other", in)
	acme, err := n.api.App(t.Context(), "acme")
	must.NoError(t, err)
	must.NoError(t, n.Stop(t.Context()))

	// More rows wait behind the locked ones than the first batches have.
	const keyed = 100
	db.exec(insert("", ordered.send(`"0"`, `,"ordering_key":"k"`)) + insert("", in.send(`"q0"`, `,"queue":"q"`)) + insert("acme", paid(0)) + insert("", in.send(`"alone"`)) +
		fmt.Sprintf(`INSERT INTO harepost_outbox (request) SELECT format($j$%s$j$, n)::json FROM generate_series(1, %d) AS n;`, ordered.send(`"%s"`, `,"ordering_key":"k"`), keyed) +
		insert("", in.send(`"q1"`, `,"queue":"q"`)) + insert(acme.ID, paid(1)) +
		insert("", in.send(`"free"`)) + insert("", in.send(`"other key"`, `,"ordering_key":"q"`)) + insert("other", paid(2)))
	lock := func(text string) *pgconn.PgConn {
		conn := db.connect()
		t.Cleanup(func() { _ = conn.Close(t.Context()) }) // the socket is closed in any case
		_, err := conn.Exec(t.Context(), "BEGIN;"+text).ReadAll()
		must.NoError(t, err)
		return conn
	}
	first := lock(`SELECT FROM harepost_outbox WHERE id = 1 FOR UPDATE`)
	others := lock(`SELECT FROM harepost_outbox WHERE id IN (2, 3) FOR KEY SHARE; UPDATE harepost_outbox SET request = '` + in.send(`"edited"`) + `' WHERE id = 4`)
	must.NoError(t, n.Start(t.Context()))
	awaitLock := func(id string, pending int64) {
		t.Helper()
		n.awaitSource("waits for row "+id, func(s *client.Source) bool {
			return s.State == "waiting" && strings.Contains(s.Reason, "row "+id+" is locked") && s.Pending == pending && s.LagSeconds > 0
		})
	}
	free := []string{"free", "other key", `{"n":2}`}
	awaitLock("1", keyed+6)
	n.awaitOnce(in, free...)
	n.awaitOnce(ordered)

	must.NoError(t, first.Close(t.Context()))
	for i, body := range ordered.await(t, keyed+1) {
		must.Equal(t, "the next in order", body, fmt.Sprint(i))
	}
	awaitLock("2", 5)
	_, err = others.Exec(t.Context(), "COMMIT").ReadAll()
	must.NoError(t, err)
	n.awaitOnce(in, append(free, "q0", "q1", `{"n":0}`, `{"n":1}`, "edited")...)
	n.awaitSource("reads", isDrained(0))

	// The lock of a second reader stops all rows, and is named.
	second := lock(`SELECT pg_advisory_xact_lock(hashtext('harepost'), 'harepost_outbox'::regclass::oid::int)`)
	db.exec(insert("", in.send(`"last"`)))
	n.awaitFailure("another server reads it")
	db.awaitRows(1)
	must.NoError(t, second.Close(t.Context()))
	db.awaitRows(0)
}

func TestOutboxDoesNotWaitForASilentNameServer(t *testing.T) {
	t.Parallel()
	db, in, names := newDatabase(t), newInbox(t), harnesstest.NameServer(t)
	must.NoError(t, names.SetType("healthy.example.com", "A", "127.0.0.1"))
	names.Handle(func(_ dns.ResponseWriter, q *dns.Msg) bool { return strings.Contains(q.Question[0].Name, "silent") })
	n := startNode(t, sourceAt(db.Address), "--dns-resolver="+names.Addr())
	n.awaitSource("reads", isDrained(0))
	began := time.Now()
	db.exec(`INSERT INTO harepost_outbox (request) SELECT format('{"target":"https://h%s.silent.example.com/"}', n)::json FROM generate_series(1, 200) AS n;` +
		insert("", strings.Replace(in.send(`"healthy"`), "127.0.0.1", "healthy.example.com", 1)))
	in.await(t, 1)
	if waited := time.Since(began); waited >= 8*time.Second { // its three batches would wait 5 s each
		t.Errorf("the healthy row has waited %v", waited)
	}
	n.awaitSource("has accepted all", func(s *client.Source) bool { return s.Accepted == 201 })
	if names.Queries() < 3 {
		t.Errorf("the name server got %d queries", names.Queries())
	}
}

func TestOutboxSeeksTheWritableHostAndReportsTwo(t *testing.T) {
	t.Parallel()
	first, second, in := newDatabase(t), newDatabase(t), newInbox(t)
	first.exec(insert("", in.send(`"on the standby"`)))
	second.exec(insert("", in.send(`"on the primary"`)))
	must.NoError(t, first.Stop(t.Context(), false))
	first.write("data/standby.signal", "")
	must.NoError(t, first.Start(t.Context()))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must.NoError(t, err)
	defer silent.Close()

	// The pooler is another way to the same server.
	hosts := strings.Join([]string{silent.Addr().String(), first.Address, second.Address, second.startBouncer().address}, ",")
	n := startNode(t, sourceAt(hosts, "&connect_timeout=2&sslmode=disable"), sourceAt(first.Address, "&name=alone"))
	n.awaitMend("alone", "read-only")
	n.awaitOnce(in, "on the primary")
	must.NoError(t, n.Stop(t.Context()))
	n.Flags = slices.DeleteFunc(n.Flags, func(flag string) bool { return strings.Contains(flag, "name=alone") })
	must.NoError(t, n.Start(t.Context()))
	n.awaitSource("reads", isDrained(0))

	first.exec(`SELECT pg_promote()`)
	n.awaitFailure("two hosts are writable")
	n.run("status", 1, first.Address, "two hosts are writable")
	first.awaitRows(1)
	must.NoError(t, second.Stop(t.Context(), false))
	n.awaitOnce(in, "on the primary", "on the standby")
}

func TestOutboxConnectsWithTheURLsOfOtherClients(t *testing.T) {
	t.Parallel()
	db, in := newDatabase(t), newInbox(t)
	db.exec(`CREATE SCHEMA "my-shop"; GRANT USAGE ON SCHEMA "my-shop" TO relay;` + migrated(`"my-shop".harepost_outbox`, "serial", ", error text") +
		`INSERT INTO "my-shop".harepost_outbox (request) VALUES ('` + in.send(1) + `')`)
	pool := db.startBouncer().address
	cases := []struct{ address, parameters, want string }{
		{db.Address, "gssencmode=disable&keepalives=1&keepalives_idle=30&tcp_user_timeout=9000&target_session_attrs=read-write", ""},
		{db.Address, "schema=my-shop&statement_timeout=1000", ""},
		{pool, "schema=public&pgbouncer=true&connection_limit=1&pool_timeout=0&supa=base-pooler.x", ""},
		{pool, "pool=5&encoding=unicode&pool_max_conns=4&prepareThreshold=0&ssl=false", ""},
		{db.Address, "gssencmode=require", `"gssencmode" asks for security`},
		{db.Address, "sslcrl=revoked.pem", `"sslcrl" asks for security`},
		{db.Address, "requirepeer=postgres", `"requirepeer" asks for security`},
		{db.Address, "sslaccept=strict", "refused TLS"},
		{db.Address, "sslmode=prefer&requiressl=1", "refused TLS"},
		{db.Address, "colour=blue", `remove it from the URL`},
		{pool, "colour=blue", `remove it from the URL`},
	}
	var flags []string
	for i, c := range cases {
		flags = append(flags, sourceAt(c.address, fmt.Sprint("&poll=1s&name=s", i, "&"), c.parameters))
	}
	flags[0] = strings.Replace(flags[0], "postgres:", "postgresql+psycopg:", 1)
	n := startNode(t, flags...)
	for i, c := range cases {
		if name := fmt.Sprint("s", i); c.want == "" {
			n.awaitNamed(name, "reads", isDrained(0))
		} else {
			n.awaitMend(name, c.want)
		}
	}
	n.awaitOnce(in, "1")
}
