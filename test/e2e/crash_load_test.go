package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/internal/balance"
)

// A crashLoad sends to servers that are being killed, and keeps a ledger of acknowledgements and
// arrivals.
type crashLoad struct {
	t       *testing.T
	ledger  *harness.Ledger
	outages outages
	targets []*harness.Receiver // a lane each
	apis    []string            // server URLs, used round-robin
	key     string              // the account's API key
	timeout time.Duration       // per request

	acks    chan struct{} // holds a value if a send was acknowledged since the last read
	ended   chan struct{} // closed by finish
	end     func()        // closes ended
	senders sync.WaitGroup

	mu       sync.Mutex
	refusals map[string]int // by error
	slowest  time.Duration  // from the first request of a send with an idempotency key to its 202
}

// loadMaxInFlight is the --max-in-flight of servers under load. A crash repeats at most this many
// in-flight attempts, plus those whose records were not synced.
const loadMaxInFlight = 64

func newCrashLoad(t *testing.T) *crashLoad {
	t.Helper()
	l := &crashLoad{
		t: t, ledger: harness.NewLedger(), timeout: cmdtest.Timeout, acks: make(chan struct{}, 1), ended: make(chan struct{}), refusals: map[string]int{},
	}
	l.end = sync.OnceFunc(func() { close(l.ended) })
	for range 4 { // targets fail with 500, because a 503 would throttle the servers
		l.targets = append(l.targets, startReceiver(t, l.ledger.Handler(8, http.StatusInternalServerError).ServeHTTP))
	}
	t.Cleanup(func() { l.end(); l.senders.Wait() }) // the test's context has already canceled their requests
	return l
}

// start starts n senders. On each tick all idle senders send simultaneously, so that some sends
// wait in the log's queue while others are being written. Every second sender uses idempotency keys
// and retries each send on the next server until it is acknowledged.
func (l *crashLoad) start(n int, interval time.Duration) {
	client := newAPIClient(l.t)
	client.Timeout = l.timeout
	var clock broadcast
	l.senders.Go(func() { clock.run(interval, l.ended) })
	for i := range n {
		l.senders.Go(func() {
			for count := i; clock.wait(l.ended); count++ {
				l.sendOne(client, count, i%2 == 1, interval)
			}
		})
	}
}

// sendOne makes one send, and repeats it if it has an idempotency key.
func (l *crashLoad) sendOne(client *http.Client, count int, keyed bool, interval time.Duration) {
	number, ok := l.ledger.Begin()
	if !ok {
		l.t.Error("the ledger is full")
		return
	}
	target := l.targets[count%len(l.targets)].URL() + "/in"
	fields := `"body":` + strconv.Quote(harness.Body(number)) + `,"delivery":{"base_delay_ms":100,"max_delay_ms":1000,"max_attempts":25}`
	if keyed {
		fields += fmt.Sprintf(`,"idempotency_key":"send-%d"`, number)
	}
	began := time.Now()
	for try := 0; ; try++ {
		outcome := l.request(client, l.apis[(count+try)%len(l.apis)], number, sendBody(target, fields))
		if outcome == harness.Acknowledged {
			break
		}
		if !keyed {
			l.ledger.End(number, outcome)
			return
		}
		// An earlier request may have been accepted regardless of this response.
		l.ledger.End(number, harness.Unknown)
		select {
		case <-time.After(interval):
		case <-l.t.Context().Done():
			return
		}
	}
	if took := time.Since(began); keyed {
		l.mu.Lock()
		l.slowest = max(l.slowest, took)
		l.mu.Unlock()
	}
}

// request makes one request for a send and returns its outcome. It records the 202 itself.
func (l *crashLoad) request(client *http.Client, api string, number int, body string) harness.Outcome {
	began := l.ledger.Now()
	resp, text, err := exchange(l.t.Context(), client, http.MethodPost, api+"/v1/send", l.key, body)
	if op, is := errors.AsType[*net.OpError](err); is && op.Op == "dial" {
		return harness.NotSent
	}
	if err != nil {
		return harness.Unknown // the server was killed before or while it responded
	}
	checkDocumented(l.t, http.MethodPost, "/v1/send", resp, text)
	var receipt struct {
		QueueID string `json:"queue_id"`
		Error   string `json:"error"`
	}
	if err := json.Unmarshal(text, &receipt); err != nil {
		l.t.Errorf("%s is not JSON: %v", text, err)
		return harness.Unknown
	}
	switch {
	case resp.StatusCode == http.StatusAccepted:
		l.ledger.Acknowledge(number, receipt.QueueID, began)
		select {
		case l.acks <- struct{}{}:
		default:
		}
		return harness.Acknowledged
	case resp.StatusCode != http.StatusServiceUnavailable:
		l.t.Errorf("a send got %d %s", resp.StatusCode, text)
	case receipt.Error == "outcome unknown":
		return harness.Unknown
	}
	l.mu.Lock()
	l.refusals[receipt.Error]++
	l.mu.Unlock()
	return harness.Refused
}

// waitAcknowledged waits for the next acknowledgement and returns how long that took. A kill right
// afterwards is the most likely to expose a 202 that was sent before the sync.
func (l *crashLoad) waitAcknowledged(logs func() string) time.Duration {
	l.t.Helper()
	began := time.Now()
	select {
	case <-l.acks:
	default:
	}
	select {
	case <-l.acks:
	case <-time.After(cmdtest.Timeout):
		l.t.Fatalf("no send was acknowledged for %s:\n%s", cmdtest.Timeout, logs())
	}
	return time.Since(began)
}

// finish stops the load and waits for the outcome of every send.
func (l *crashLoad) finish() {
	l.t.Helper()
	l.end()
	done := make(chan struct{})
	go func() { defer close(done); l.senders.Wait() }()
	select {
	case <-done:
	case <-time.After(cmdtest.Timeout):
		l.t.Fatalf("a send with an idempotency key is not acknowledged after %s", cmdtest.Timeout)
	}
}

// settle waits until the targets have handled every request from servers that have exited.
func (l *crashLoad) settle() {
	l.t.Helper()
	for _, r := range l.targets {
		if err := r.Settle(cmdtest.Context(l.t)); err != nil {
			l.t.Fatal(err)
		}
	}
}

// drain waits until no delivery is pending.
func (l *crashLoad) drain(server *serverProcess) {
	l.t.Helper()
	until(l.t, "no delivery is pending", func() (bool, string) { return nothingPending(server, l.key) })
}

// check fails the test for every violated guarantee and for every difference between the ledger and
// the server's records.
func (l *crashLoad) check(server *serverProcess) {
	l.t.Helper()
	l.checkRecords(server)
	for _, promise := range findViolations(l.ledger, &l.outages) {
		l.t.Error(promise)
	}
	b, r := balance.Of(l.ledger), findRepeats(l.ledger, &l.outages)
	l.t.Logf("%d sent, %d acknowledged, %d lost; %d refused (%v), %d of unknown outcome (%d of them accepted); the slowest with an idempotency key took %s",
		b.Sent, b.Acknowledged, b.Lost, b.Refused, l.refusals, b.Unknown, b.UnknownAccepted, l.slowest)
	l.t.Logf("%d attempts were repeated, at most %d by one outage; expected up to %d in flight plus those not synced", r.total, r.maxPerOutage, loadMaxInFlight)
}

// nothingPending reports whether all of an account's deliveries have ended.
func nothingPending(server *serverProcess, key string) (bool, string) {
	for _, status := range []string{"queued", "retrying"} {
		code, text := server.request(http.MethodGet, "/v1/deliveries?limit=1&status="+status, key, "")
		var page listPage
		if err := json.Unmarshal([]byte(text), &page); code != http.StatusOK || err != nil || len(page.Data) > 0 {
			return false, text
		}
	}
	return true, ""
}

// checkRecords compares the ledger with a server's records. Every send that arrived must be
// recorded as delivered, after as many attempts as arrived, and no other may be recorded.
func (l *crashLoad) checkRecords(server *serverProcess) {
	l.t.Helper()
	type record struct {
		id       string
		attempts int
	}
	records := map[uint64]record{} // by harness.HashID
	reader := server.at(l.key)
	for query := (url.Values{"limit": {"100"}}); ; {
		page := reader.page(l.t, query)
		for _, d := range page.Data {
			n, err := strconv.Atoi(string(d.Attempts))
			if _, twice := records[harness.HashID(d.QueueID)]; twice || err != nil || d.Status != "delivered" {
				l.t.Errorf("recorded: %+v (listed before: %v)", d, twice)
			}
			records[harness.HashID(d.QueueID)] = record{d.QueueID, n}
		}
		if page.Next == nil {
			break
		}
		query.Set("cursor", *page.Next)
	}
	type arrived struct {
		record
		number, attempts int
	}
	var all []arrived
	l.ledger.Each(func(number int, s *harness.SentRecord) {
		if len(s.Arrivals) == 0 {
			return // lost or never accepted; findViolations distinguishes the two
		}
		all = append(all, arrived{records[s.ArrivedID], number, s.LastAttempt()})
		delete(records, s.ArrivedID)
	})
	for _, a := range all {
		if a.record.attempts != a.attempts {
			l.t.Errorf("send %d (%q): attempt %d arrived, %d are recorded", a.number, a.id, a.attempts, a.record.attempts)
		}
	}
	for _, r := range records {
		l.t.Errorf("%s is recorded as delivered and never arrived", r.id)
	}
	for i := 0; i < len(all); i += 1 + len(all)/200 {
		if h := reader.lookup(l.t, all[i].id); h.Status != "delivered" || len(h.Attempts) != all[i].attempts {
			l.t.Errorf("send %d: %s", all[i].number, h.text)
		}
	}
}

// A broadcast wakes all waiting goroutines on every tick.
type broadcast struct {
	mu   sync.Mutex
	next chan struct{} // closed at the next tick; nil without waiters
}

// wait waits for the next tick. It returns false if stop is closed first.
func (b *broadcast) wait(stop <-chan struct{}) bool {
	b.mu.Lock()
	if b.next == nil {
		b.next = make(chan struct{})
	}
	next := b.next
	b.mu.Unlock()
	select {
	case <-next:
		return true
	case <-stop:
		return false
	}
}

// run ticks until stop is closed.
func (b *broadcast) run(interval time.Duration, stop <-chan struct{}) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		b.mu.Lock()
		if b.next != nil {
			close(b.next)
		}
		b.next = nil
		b.mu.Unlock()
	}
}

// A loadedServer is one server under load that is killed and started again.
type loadedServer struct {
	*crashLoad
	server *serverProcess
	kills  int
}

// startLoadedServer starts the server. Call [crashLoad.start] to start the load.
func startLoadedServer(t *testing.T, flags ...string) *loadedServer {
	t.Helper()
	flags = append([]string{"--dev", "--max-in-flight", fmt.Sprint(loadMaxInFlight), "--destination-concurrency", "16"}, flags...)
	s := &loadedServer{crashLoad: newCrashLoad(t), server: startServer(t, flags...)}
	s.apis, s.key = []string{s.server.URL}, s.server.devKey()
	return s
}

func (s *loadedServer) kill() {
	s.t.Helper()
	s.server.Kill()
	s.settle()
	s.outages.add(s.ledger.Now(), s.ledger.Now())
	s.kills++
}

// finishAndCheck stops the load and checks the delivery guarantees.
func (s *loadedServer) finishAndCheck() {
	s.t.Helper()
	s.finish()
	s.drain(s.server)
	s.check(s.server)
	s.t.Logf("%d kills", s.kills)
}
