package source

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/targeturl"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A memoryTable is a source whose removals can fail. The tests in test/e2e/sources use real ones.
type memoryTable struct {
	rows      []item
	refusals  []string
	settleErr error
}

var errDrained = errors.New("the table is empty")

func (m *memoryTable) open(context.Context, *intake) (reader, error)   { return m, nil }
func (*memoryTable) close()                                            {}
func (*memoryTable) count(context.Context, bool) (_, _ int64, _ error) { return 0, 0, nil }

func (*memoryTable) withRefusals(_ context.Context, in *intake, fn func(refusals) error) error {
	return fn(storedRefusals{in})
}

func (m *memoryTable) remove(_ context.Context, receipts [][]byte) error {
	m.rows = slices.DeleteFunc(m.rows, func(it item) bool {
		return slices.ContainsFunc(receipts, func(r []byte) bool { return string(r) == string(it.receipt) })
	})
	return nil
}

func (m *memoryTable) read(_ context.Context, limit int) ([]item, bool, error) {
	if len(m.rows) == 0 {
		return nil, false, errDrained
	}
	return slices.Clone(m.rows[:min(limit, len(m.rows))]), true, nil
}

func (m *memoryTable) settle(ctx context.Context, batch []item) error {
	if m.settleErr != nil {
		return m.settleErr
	}
	var gone [][]byte
	for _, it := range batch {
		if it.outcome == refused {
			m.refusals = append(m.refusals, it.reason)
		}
		if it.outcome != left {
			gone = append(gone, it.receipt)
		}
	}
	return m.remove(ctx, gone)
}

// A shop is an engine with the account "shop", its application "acme", and a source.
type shop struct {
	t       *testing.T
	fs      *vfs.MemFS
	options engine.Options
	account engine.AccountID
	table   memoryTable
	inserts uint64
	*Source
}

func openShop(t *testing.T) *shop {
	t.Parallel()
	return newShop(t)
}

func newShop(t *testing.T) *shop {
	quiet := slog.New(slog.DiscardHandler)
	tr, err := transport.New(transport.Options{EgressAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, Logger: quiet})
	must.NoError(t, err)
	t.Cleanup(tr.Close)
	s := &shop{t: t, fs: vfs.NewCrashableMem(), options: engine.Options{Transport: tr, DevLoopback: true, Logger: quiet, LogSegmentBytes: 1 << 20}}
	s.open()
	made, err := s.env.Engine.Accounts().Create(t.Context(), "shop")
	must.NoError(t, err)
	s.account = made.Account.ID
	_, _, err = s.env.Engine.Catalog().CreateApp(t.Context(), s.account, fanout.App{Name: "Acme", UID: "acme"}, false)
	must.NoError(t, err)
	return s
}

func (s *shop) open() {
	s.options.FS = s.fs
	e, err := engine.Open("data", s.options)
	must.NoError(s.t, err)
	s.t.Cleanup(func() { must.NoError(s.t, e.Close()) })
	env := &web.Env{Engine: e, Log: s.options.Logger, Context: s.t.Context(), RequestBytes: 1000}
	sends := &sendreq.Parser{
		Headers: 8, HeadersBytes: 1000, IdempotencyKeyChars: 255, Warnings: 4, MaxDelay: 24 * time.Hour,
		Targets: targeturl.Rules{Loopback: true, MaxChars: 100}, Engine: e,
	}
	s.Source = newSource(env, sends, config{name: "orders", account: "shop", poll: time.Millisecond, driver: &s.table}, nil)
}

// cutPower reopens the engine with only the synced data.
func (s *shop) cutPower() {
	s.fs = s.fs.CrashClone(vfs.CrashCloneCfg{})
	s.open()
}

func (s *shop) insert(app, request string) {
	s.inserts++
	key := fmt.Sprint("key-", s.inserts)
	s.table.rows = append(s.table.rows, item{position: s.inserts, key: key, app: app, request: []byte(request), size: len(request), receipt: []byte(key)})
}

// drain runs a session until the table is empty.
func (s *shop) drain() {
	s.t.Helper()
	if _, err := s.session(s.t.Context()); err != errDrained {
		s.t.Fatal(err)
	}
}

// keys returns the idempotency keys of the deliveries, the oldest first.
func (s *shop) keys() (keys []string) {
	page, err := s.env.Engine.Deliveries().List(s.account, engine.Filter{}, engine.DeliveryID{}, 100)
	must.NoError(s.t, err)
	for _, d := range slices.Backward(page.Deliveries) {
		keys = append(keys, d.IdempotencyKey)
	}
	return keys
}

// No test meets an attempt.
const (
	send    = `{"target":"http://127.0.0.1:9999/","delay_ms":3600000`
	message = `{"eventType":"paid","payload":{}`
)

// A committed row is accepted once, also beyond the idempotency window. Without its receipt, a row would be offered
// again, and only the idempotency window would find it.
func TestAcceptedRowsAreRemovedAfterACrashWithoutBeingOfferedAgain(t *testing.T) {
	s := openShop(t)
	for range 5 {
		s.insert("", send+"}")
		s.insert("acme", message+"}")
	}
	s.insert("", send+`,"idempotency_key":"own"}`)
	s.table.settleErr = errors.New("the connection is lost")
	if _, err := s.session(t.Context()); err != s.table.settleErr {
		t.Fatal(err)
	}
	must.Equal(t, "accepted before the crash", s.Status().Accepted, 11)

	s.cutPower()
	s.table.settleErr = nil
	s.insert("", send+"}")
	s.drain()
	must.Equal(t, "accepted after the crash", s.Status().Accepted, 1)
	must.Equal(t, "the sends", s.keys(), strings.Fields("key-1 key-3 key-5 key-7 key-9 own key-12"))
}

// The database has lost a confirmed deletion, and the slots were used again.
func TestRowsThatComeBackAreDuplicates(t *testing.T) {
	s := openShop(t)
	s.insert("", send+"}")
	s.insert("acme", message+`,"eventId":"e1"}`) // a second message would be refused
	before := slices.Clone(s.table.rows)
	s.drain()
	s.insert("", send+"}")
	s.insert("", send+"}")
	s.drain()
	s.table.rows = before
	s.drain()
	must.Equal(t, "the sends", s.keys(), strings.Fields("key-1 key-3 key-4"))
	must.Equal(t, "refusals", len(s.table.refusals), 0)
}

func TestReusedKeyWithAnotherBodyIsLogged(t *testing.T) {
	s := openShop(t)
	var log strings.Builder
	s.log = slog.New(slog.NewTextHandler(&log, nil))
	for i, body := range []string{"1", "1", "2"} {
		s.insert("", send+`,"body":`+body+"}")
		s.table.rows[0].key = "k"
		s.drain()
		must.Equal(t, "a warning", strings.Contains(log.String(), "made a second delivery"), i == 2)
	}
}

func TestDuplicateOfACanceledSendIsLogged(t *testing.T) {
	s := openShop(t)
	var log strings.Builder
	s.log = slog.New(slog.NewTextHandler(&log, nil))
	for i := range 3 {
		if i == 2 {
			pending, err := s.env.Engine.Deliveries().List(s.account, engine.Filter{}, engine.DeliveryID{}, 1)
			must.NoError(t, err)
			_, err = s.env.Engine.Jobs().Cancel(t.Context(), s.account, pending.Deliveries[0].ID)
			must.NoError(t, err)
		}
		s.insert("", send+"}")
		s.table.rows[0].key = "k"
		s.drain()
		must.Equal(t, "a warning", strings.Contains(log.String(), "nothing will be sent"), i == 2)
	}
}

// The first message is stored as release 0.3.0 does it: under the hash of only its key and application.
func TestDifferentMessageUnderAUsedKeyIsRefused(t *testing.T) {
	s := openShop(t)
	hash, messages := sha256.Sum256([]byte("source\x00k\x00acme")), s.env.Engine.Messages()
	first, _, err := messages.Create(t.Context(), s.account, "acme", &fanout.Message{EventType: "paid", Payload: []byte("{}")}, 0, new([16]byte(hash[:16])))
	must.NoError(t, err)
	for _, request := range []string{message + "}", `{ "payload": {}, "eventType": "paid" }`, message + `,"channels":["c"]}`, `{"eventType":"paid","payload":{"n":1}}`} {
		s.insert("acme", request)
		s.table.rows[len(s.table.rows)-1].key = "k"
	}
	s.drain()
	must.Equal(t, "the duplicates", s.Status().Accepted, 2)
	if got := s.table.refusals; len(got) != 2 || !strings.Contains(got[0], fanout.MessagePrefix.Format(first.ID)) {
		t.Errorf("the refusals are %q", got)
	}
	must.Equal(t, "a stream's zero key", readEnvelope([]byte(`{"key":"`+zeroKey+`","request":{}}`), "default").key, "default")
}

func TestBadRowsAreRefusedWithTheErrorsOfTheAPI(t *testing.T) {
	s := openShop(t)
	cases := []struct{ app, request, want string }{
		{"", `{"target":"https://10.1.2.3/"}`, "target"},
		{"", `{"target":"https://shop.example/"}`, "domain is not verified"},
		{"", send + `,"method":"FÜR"}`, `invalid method: method is "F\u00dcR"`},
		{"", send + `,"body":"` + strings.Repeat("x", 1000) + `"}`, "--max-request-bytes"},
		{"", `"{}"`, "object"},
		{"", `{"url":"https://shop.example/"}`, `"url"`},
		{"", `{"target":"shop"}`, "invalid target: it does not begin with https://; write"},
		{"", send + `,"payload":{}}`, "body is missing"},
		{"", message + "}", "app is missing"},
		{"nobody", message + "}", "not found"},
		{"acme", `{"payload":{}}`, "eventType"},
		{"acme", message + `,"deliver_at":"2031-01-01T00:00:00Z"}`, `deliver_at: is not a known field: did you mean "deliverAt"`},
		{"acme", message + `,"eventId":"e1"}`, ""},
		{"acme", message + `,"eventId":"e1"}`, `eventId "e1"`},
		{"new", message + `,"application":{"name":"New","uid":"new"}}`, ""},
		{"", send + `,"idempotency_key":"a"}`, ""},
		{"", send + `,"idempotencyKey":"a"}`, ""},
	}
	for _, c := range cases {
		s.insert(c.app, c.request)
	}
	s.drain()
	got := s.table.refusals
	for _, c := range cases {
		if c.want == "" {
			continue
		}
		if len(got) == 0 || !strings.Contains(got[0], c.want) {
			t.Fatalf("%s: the next refusals are %q, want %q", c.request, got, c.want)
		}
		got = got[1:]
	}
	must.Equal(t, "further refusals", len(got), 0)
	must.Equal(t, "the sends", s.keys(), []string{"a"})
}

// Overload refuses no row.
func TestRowsWaitInOrderForARateLimitOrASuspension(t *testing.T) {
	s := openShop(t)
	for range 3 {
		s.insert("", send+"}")
		s.insert("acme", message+"}")
	}
	transfer := func(change engine.AccountChange, wantLeft int, reason string) {
		t.Helper()
		_, err := s.env.Engine.Accounts().Change(t.Context(), s.account, change)
		must.NoError(t, err)
		in, err := s.openIntake()
		must.NoError(t, err)
		v, _, err := s.transfer(in, &s.table, 100)
		must.NoError(t, err)
		s.report(&v)
		if st := s.Status(); len(s.table.rows) != wantLeft || st.Reason != reason || (st.State == Waiting) != (reason != "") || len(s.table.refusals) > 0 {
			t.Errorf("%d rows are left, %q are refused, and the status is %+v", len(s.table.rows), s.table.refusals, st)
		}
	}
	transfer(engine.AccountChange{Suspended: new(true)}, 6, "account is suspended")
	transfer(engine.AccountChange{Suspended: new(false), RatePerMinute: new(4)}, 2, "rate limit exceeded")
	must.Equal(t, "the rows that wait", []string{s.table.rows[0].key, s.table.rows[1].key}, []string{"key-4", "key-6"})
	transfer(engine.AccountChange{RatePerMinute: new(-1)}, 0, "")
}

// Without the account's trust, the row would be refused for its target.
func TestRowsOfADeletedAccountWait(t *testing.T) {
	s := openShop(t)
	in, err := s.openIntake()
	must.NoError(t, err)
	must.NoError(t, s.env.Engine.Accounts().Delete(t.Context(), s.account))
	s.insert("", `{"target":"https://192.0.2.1/"}`)
	if v, _ := in.accept(t.Context(), slices.Clone(s.table.rows)); v.firstLeft == nil {
		t.Errorf("a batch that was read before the deletion: %+v", v)
	}
	if _, _, err := s.transfer(in, &s.table, 1); err != errAccountDeleted {
		t.Errorf("the next batch: %v", err)
	}
}

func TestStoredRefusalsAreListedRetriedAndPurged(t *testing.T) {
	s := openShop(t)
	in, err := s.openIntake()
	must.NoError(t, err)
	for position := range uint64(20) {
		data := fmt.Appendf(nil, `{"app":"later%d","request":%s}}`, position%2, message)
		it := readEnvelope(data, fmt.Sprint("k", position))
		it.position, it.reason = position+1, "earlier"
		must.NoError(t, storedRefusals{in}.record(t.Context(), &it, data))
	}
	_, _, err = s.env.Engine.Catalog().CreateApp(t.Context(), s.account, fanout.App{Name: "Later", UID: "later0"}, false)
	must.NoError(t, err)
	s.cutPower()
	n, err := s.Retry(t.Context())
	must.NoError(t, err)
	must.Equal(t, "retried", n, 20)
	list, err := s.Refusals(t.Context(), 16, 100)
	if err != nil || len(list) != 2 || list[0].Position != 18 || list[0].App != "later1" || !strings.Contains(list[0].Error, "not found") {
		t.Errorf("after 16: %+v, %v", list, err)
	}
	n, err = s.Purge(t.Context())
	must.NoError(t, err)
	must.Equal(t, "purged", n, 10)
}

func TestEnvelopeHasTheColumnsOfATable(t *testing.T) {
	it := readEnvelope([]byte("\ufeff"+`{"app":"acme","key":null,"request": {"a": 1e2}}`), "default")
	if it.flaw != nil || it.app != "acme" || it.key != "default" || string(it.request) != `{"a": 1e2}` {
		t.Errorf("%+v", it)
	}
	for data, want := range map[string]string{
		``: "empty", `{`: "malformed JSON", `{}`: "request is missing", `{"target":"x"}`: "invalid envelope",
		`{"key":1,"request":{}}`: "invalid key", `{"app":"a\nb","request":{}}`: "invalid app",
	} {
		if flaw := readEnvelope([]byte(data), "").flaw; flaw == nil || !strings.Contains(flaw.Error(), want) {
			t.Errorf("%s: %v, want %q", data, flaw, want)
		}
	}
}

func TestWrongURLGivesAFailingSourceAndShowsNoPassword(t *testing.T) {
	const nats = "nats://u:hush@h:4222?account=a&stream=S"
	cases := []struct{ url, name, want string }{
		{"postgres://u@a:1,b:2/db?account=a&sslmode=require&password=hush", "harepost_outbox", ""},
		{"postgresql://u:hush@h/db?account=a", "source-2", "add another with name="},
		{"postgres://u:hush@h/db?name=n", "n", "add account="},
		{"postgres://u:hush@h/db?account=a&tabel=t&name=t", "t", `did you mean "table"`},
		{"postgres://u:hush@h/db?account=a&table=a-b", "source-5", "SCHEMA.NAME"},
		{"postgres://u:hush?x@h/db?account=a", "source-6", "%3F"},
		{"host=h password=hush", "source-7", "begins with postgres://"},
		{"mysql://u:hush@h/db?account=a", "source-8", "its scheme"},
		{nats, "S", ""},
		{nats + "&name=p&poll=1", "p", "from 10ms to 10s"},
		{nats + "&name=q&durable=d", "q", "there are name, poll, account, create_apps, stream"},
		{nats + "&name=a/b", "source-12", "set name="},
		{"tls://u:hush@h?account=a", "source-13", "stream is"},
		{"postgres://u@h/db&password=hush&account=a", "source-14", "follow one ?"},
		{"postgres://u@h/db?account=a?password=hush", "source-15", "follow one ?"},
		{"postgres://u@h/db?account=a&password=a&hush", "source-16", "%26"},
		{"postgres://u:hush", "source-17", "%20"}, // the rest follows a space
		{"postgres://u:1/hush@h/db?account=a", "source-18", "%2F"},
		{"postgres://u@h/db?account=a&pasword=hush&name=w", "w", `did you mean "password"`},
		{"postgres://[::1]:1,db_1/db?account=a&name=v6&options=-c%20a=b&", "v6", ""},
		{"postgres:///db?host=/run/postgresql&account=a&name=socket", "socket", ""},

		// No part is dropped.
		{"postgres://u:hush@h/db#hush?account=a&sslmode=verify-full", "source-22", "no fragment"},
		{"postgres://u:hush@h/db?account=a&account=b", "source-23", `"account" twice`},
		{"postgres://u:hush@h/db?account=a&name=p1&password=hush2", "p1", "two passwords"},
		{"postgres://u:hush@h/db?account=a&name=p2&password_file=f", "p2", "two passwords"},
		{nats + "&name=n1&password_file=f", "n1", "two passwords"},
		{nats + "&name=n2&token_file=f", "n2", "two ways to sign in"},
		{"nats://h?account=a&stream=n3&token_file=f&creds_file=g", "n3", "two ways to sign in"},
		{"nats://:hush@h?account=a&stream=n4", "n4", "without a user"},
		{"nats://h?account=a&stream=n5&password_file=f", "n5", "without a user"},
		{"nats://u:hush@a,nats://b:1/,NATS://u:hush@c?account=a&stream=n6", "n6", ""},
		{"nats://hush@a,tls://b?account=a&stream=n7", "source-32", "same scheme"},
		{"nats://hush@a,nats://hush2@b?account=a&stream=n8", "source-33", "same user"},
		{"nats://h?account=a&stream=n9&domain=a.b", "n9", "domain is"},
	}
	var urls []string
	for _, c := range cases {
		urls = append(urls, c.url)
	}
	for i, s := range NewSet(&web.Env{Log: slog.Default()}, nil, urls).All {
		c, text := cases[i], fmt.Sprint(s.flaw, s.Status())
		if s.name != c.name || (s.flaw == nil) != (c.want == "") || !strings.Contains(text, c.want) || strings.Contains(text, "hush") {
			t.Errorf("%s: %s, want %s with %q", c.url, text, c.name, c.want)
		}
	}
}

// A trickle has one request, and notes when it is read.
type trickle struct {
	memoryTable
	reads []time.Time
}

func (r *trickle) open(context.Context, *intake) (reader, error) { return r, nil }

func (r *trickle) read(context.Context, int) ([]item, bool, error) {
	r.reads = append(r.reads, time.Now())
	return slices.Clone(r.rows), false, nil
}

func TestSourceIsReadOftenOnlyWhileItIsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.insert("acme", `{"eventType":"a","payload":{}}`)
		table := &trickle{memoryTable: s.table}
		s.driver, s.poll = table, 100*time.Millisecond
		stop, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		_, err := s.session(stop)
		must.NoError(t, err)
		last := len(table.reads) - 1
		must.Equal(t, "the wait after a request", table.reads[1].Sub(table.reads[0]), 10*time.Millisecond)
		must.Equal(t, "the wait of an idle source", table.reads[last].Sub(table.reads[last-1]), s.poll)
	})
}
