package sources

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

func TestOutboxDeliversCommittedRowsThroughPgBouncer(t *testing.T) {
	t.Parallel()
	db, in := newDatabase(t), newInbox(t)
	n := startNode(t, sourceAt(db.startBouncer().address))
	n.addApp("acme", in)

	// The slow transaction has the lower id, and commits after a later row has arrived.
	slow := db.connect()
	defer slow.Close(t.Context())
	_, err := slow.Exec(t.Context(), "BEGIN;"+insert("", in.send(`"slow"`))).ReadAll()
	must.NoError(t, err)
	db.exec("BEGIN;" + insert("", in.send(`"rolled back"`)) + "ROLLBACK")
	const payload = `{"z":1e2,"a":"\u0000é"}` // jsonb would change or refuse it
	db.exec(insert("", `{"target":"ftp://é/\"'"}`) + insert("later", `{"eventType":"paid","payload":{"n":"later"}}`) +
		insert("", in.send(`"`+strings.Repeat("x", 2<<20)+`"`)) + insert("acme", `{"eventType":"paid","payload":`+payload+`}`))
	must.Equal(t, "the first arrival", in.await(t, 1), []string{payload})
	_, err = slow.Exec(t.Context(), "COMMIT").ReadAll()
	must.NoError(t, err)
	must.Equal(t, "the second", in.await(t, 2)[1], "slow")

	// Refused rows stay, and are shown everywhere.
	db.awaitRows(3)
	n.awaitSource("counts them", func(s *client.Source) bool {
		return s.Refused == 3 && s.Pending == 0 && s.Accepted == 2 && s.LagSeconds == 0
	})
	errors := db.exec(`SELECT error FROM harepost_outbox ORDER BY id`)
	n.run("sources refused harepost_outbox", 0, append(errors, "invalid target", "later", "--max-request-bytes")...)
	n.run("sources list", 0, "harepost_outbox", "reading", "shop")
	n.run("status", 0, "source harepost_outbox has 3 refused requests", "harepost sources refused harepost_outbox")
	n.run("sources retry harepost_outbx", 8, `did you mean "harepost_outbox"`)
	n.addApp("later", in)
	n.run("sources retry harepost_outbox", 0, "3 requests are offered again")
	must.Equal(t, "the third", in.await(t, 3)[2], `{"n":"later"}`)
	n.awaitSource("has refused the others again", func(s *client.Source) bool { return s.Refused == 2 && s.Pending == 0 })
	n.run("sources purge harepost_outbox --yes", 0, "2 requests are deleted")
	db.awaitRows(0)

	// Several batches, some cut by their size, keep the order of the ids.
	const rows = 120
	db.exec(fmt.Sprintf(`INSERT INTO harepost_outbox (request) SELECT format($j$%s$j$, n, repeat(' ', 300000))::json FROM generate_series(1, %d) AS n`,
		in.send(`"%s"%s`, `,"ordering_key":"k"`), rows))
	for i, body := range in.await(t, 3+rows)[3:] {
		must.Equal(t, "the next in order", body, fmt.Sprint(i+1))
	}
	must.NoError(t, n.Stop(t.Context()))
}

func TestOutboxReportsEachMistakeAndRecoversFromIt(t *testing.T) {
	t.Parallel()
	db, in, ca := newDatabase(t), newInbox(t), cmdtest.NewAuthority(t)
	cert, key := ca.PairFor(ca.Valid("localhost"))
	settings := []string{
		"ssl=on", "ssl_cert_file=" + db.write("cert.pem", string(cert)), "ssl_key_file=" + db.write("key.pem", string(key)),
		"hba_file=" + db.write("hba.conf", "host all postgres 127.0.0.1/32 trust\nhostssl all relay 127.0.0.1/32 scram-sha-256\n"),
	}
	db.exec(`ALTER TABLE harepost_outbox RENAME TO other; REVOKE DELETE ON other FROM relay`)
	must.NoError(t, db.Stop(t.Context(), false))
	password, roots := filepath.Join(t.TempDir(), "password"), cmdtest.TempFile(t, string(cmdtest.NewAuthority(t).PEM))
	n := startNode(t, "--idempotency-window=1s",
		sourceAt(strings.Replace(db.Address, "127.0.0.1", "localhost", 1), "&sslmode=verify-full&sslrootcert=", roots, "&password_file=", password))

	n.awaitFailure("password_file")
	cmdtest.WriteFile(t, password, []byte("hush\n"))
	n.awaitFailure("connection refused")
	n.run("status", 1, "source harepost_outbox cannot be read", "connection refused")
	must.NoError(t, db.Start(t.Context(), settings...))
	n.awaitFailure("unknown authority")
	cmdtest.WriteFile(t, roots, ca.PEM)
	n.awaitFailure("password authentication failed")
	cmdtest.WriteFile(t, password, []byte("\ufeff"+relayPassword+"\r\n"))
	n.awaitFailure("`harepost outbox sql` prints the table")
	db.exec(`ALTER TABLE other RENAME TO harepost_outbox;` + insert("", in.send(1)))
	n.awaitFailure("prints the rights")

	// A row that its DELETE does not remove is accepted once, and stops the source.
	db.exec(`CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE TRIGGER keep BEFORE DELETE ON harepost_outbox FOR EACH ROW EXECUTE FUNCTION keep(); GRANT DELETE ON harepost_outbox TO relay`)
	n.awaitFailure("accepted rows stay in the table")
	n.Kill()
	db.exec(`SELECT pg_sleep(1.1); DROP TRIGGER keep ON harepost_outbox;` + insert("", in.send(2))) // the idempotency window ends
	must.NoError(t, n.Start(t.Context()))
	db.awaitRows(0)
	n.awaitIdle()
	must.Equal(t, "the deliveries", in.counts(), map[string]int{"1": 1, "2": 1})
	// The source logs this after it has removed its first batch, and counted the rest.
	until(t, "the log reports the source", func() (bool, any) {
		log := n.Process.Stderr.String()
		return strings.Contains(log, "reading a source"), log
	})
	must.Equal(t, "the log has the password", strings.Contains(n.Process.Stderr.String(), relayPassword), false)
}

func TestReleaseCheckBenchOutboxRuns(t *testing.T) {
	t.Parallel()
	must.NoError(t, harnesstest.Postgres(t).Close()) // it is installed
	dir, err := os.MkdirTemp("", "harepost-bench-")
	must.NoError(t, err)
	defer os.RemoveAll(dir)
	must.NoError(t, os.Chmod(dir, 0o755))
	cmd := exec.CommandContext(t.Context(), harnesstest.Program(t), "bench", "outbox", "--quick", "--rows=2000", "--warmup=50ms", "--duration=500ms", "--json", "--dir", dir)
	cmd.Stderr = t.Output()
	text, err := cmd.Output()
	must.NoError(t, err)
	var r report.Report
	must.NoError(t, json.Unmarshal(text, &r))
	wrong := slices.ContainsFunc(r.Rounds, func(r report.Round) bool { return r.Values[report.Lost]+r.Values[report.Duplicates] > 0 })
	if len(r.Rounds) != 3 || wrong || r.Rounds[0].Values[report.Arrived] != 2000 || r.Rounds[2].Values[report.Arrived] != 50 {
		t.Errorf("the report is %+v", r)
	}
}
