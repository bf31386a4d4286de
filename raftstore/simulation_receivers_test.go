package raftstore

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine"
	outbound "github.com/harepost/harepost/transport"
)

// The kinds of receivers, each with a port of its own.
const (
	steady  = iota // returns 200
	flaky          // is slow and sometimes fails
	away           // has outages of several minutes
	refuses        // returns 404
	dead           // always returns 503
	hangs          // never responds
	receiverKinds
)

// endsAs is the final status of a delivery to each kind of receiver.
var endsAs = [receiverKinds]engine.Status{
	steady: engine.StatusDelivered, flaky: engine.StatusDelivered, away: engine.StatusDelivered,
	refuses: engine.StatusRejected, dead: engine.StatusDeadLetter, hangs: engine.StatusDeadLetter,
}

const firstPort = 8000

// receivers simulates the destinations and records their requests.
type receivers struct {
	w    *world
	down atomic.Bool // receivers of kind away have an outage

	missed atomic.Int64 // requests that have met that outage

	mu  sync.Mutex
	got map[string]*reception
}

// A reception counts the requests for one send.
type reception struct {
	times      int             // requests that arrived
	good       int             // requests that got status 200
	leadership map[string]bool // the leaders and terms that got status 200
}

// arrived records a request and whether it succeeded.
func (r *receivers) arrived(body []byte, leadership string, good bool) {
	mark, _, _ := strings.Cut(string(body), ".")
	r.mu.Lock()
	defer r.mu.Unlock()
	got := r.got[mark]
	if got == nil {
		got = &reception{leadership: make(map[string]bool)}
		r.got[mark] = got
	}
	got.times++
	if !good {
		return
	}
	got.good++
	if got.leadership[leadership] && !r.w.ledger.wasReplayed(mark) {
		r.w.fail("%s was delivered twice by %s: it knew of the first", mark, leadership)
	}
	got.leadership[leadership] = true
}

// simEgress implements engine.Egress for one process.
type simEgress struct{ process *process }

func (simEgress) CheckKnown(string, uint16) (bool, error)             { return true, nil }
func (simEgress) CheckHost(context.Context, string, uint16) error     { return nil }
func (simEgress) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func (simEgress) CheckRequest(context.Context, *outbound.Request, time.Duration) *outbound.BlockedError {
	return nil
}

func (e simEgress) Do(r *outbound.Request, res *outbound.Result) {
	l, w := e.process, e.process.w
	leadership := l.nameAndTerm()
	*res = outbound.Result{Started: time.Now(), RemoteIP: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	defer func() { res.Latency = time.Since(res.Started) }()
	mark, _, _ := strings.Cut(string(r.Body), ".")
	l.attemptStarted(r.DeliveryID, mark)
	// After a step of more than ten seconds, the engine keeps a time of its own.
	followsClock := 2*w.profile.clockError <= 10*time.Second
	if due := w.ledger.due(mark); followsClock && r.Attempt == 1 && time.Since(time.Unix(0, l.node.set.Load())) > time.Second && l.now().Before(due.Add(-20*time.Millisecond)) {
		w.fail("%s is attempted by %s at %s by its clock, but is not due before %s", mark, leadership, l.now(), due)
	}
	w.attempts.Add(1)
	l.whileHeld()
	if l.dead.Load() {
		res.Code, res.Detail = outbound.CodeConnectionReset, "the machine has no power"
		return
	}
	switch kind := int(r.Port) - firstPort; {
	case kind == away && w.receivers.down.Load():
		w.receivers.missed.Add(1)
		fallthrough
	case kind == hangs:
		e.fail(r, res, leadership, 0, r.Timeout)
	case kind == refuses:
		e.fail(r, res, leadership, 404, 5*time.Millisecond)
		res.Outcome = outbound.Rejected
	case kind == dead, kind == flaky && w.chance.happens(.2):
		e.fail(r, res, leadership, 503, 20*time.Millisecond)
	case kind == flaky:
		e.succeed(r, res, leadership, w.chance.between(0, 2*time.Second))
	default:
		e.succeed(r, res, leadership, w.chance.between(time.Millisecond, 30*time.Millisecond))
	}
}

// fail responds with status, or times out if status is 0.
func (e simEgress) fail(r *outbound.Request, res *outbound.Result, leadership string, status int, after time.Duration) {
	e.process.sleep(after)
	e.process.w.receivers.arrived(r.Body, leadership, false)
	res.Outcome, res.Status = outbound.Failed, status
	res.Code, res.Detail = outbound.CodeHTTPStatus, "no good"
	if status == 0 {
		res.Code, res.Detail = outbound.CodeTimeout, "no response"
	}
}

// succeed delays the request and the response equally. The node may crash during either delay.
func (e simEgress) succeed(r *outbound.Request, res *outbound.Result, leadership string, after time.Duration) {
	if !e.process.sleep(after / 2) {
		return
	}
	e.process.w.receivers.arrived(r.Body, leadership, true)
	e.process.sleep(after / 2)
	e.process.whileHeld()
	res.Outcome, res.Status = outbound.Delivered, 200
}
