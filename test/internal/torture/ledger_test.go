//go:build linux

package torture

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/internal/balance"
)

// acknowledgeSend makes a send that is acknowledged by node 0 as id.
func acknowledgeSend(l *ledger, id string) (number int) {
	number, _ = l.begin()
	l.acknowledge(number, id, 0, l.beginRequest(false))
	return number
}

// deliver records a successful attempt from a node.
func deliver(l *ledger, number int, id string, attempt, node int) {
	_, respond := l.arrive(harness.Delivery{Number: number, ID: id, Attempt: attempt}, node)
	respond(true)
}

func TestLedgerReportsViolations(t *testing.T) {
	for name, test := range map[string]struct {
		problem string // substring of the expected problem; "" for none
		play    func(t *testing.T, l *ledger)
	}{
		"everything arrives": {"", func(_ *testing.T, l *ledger) {
			deliver(l, acknowledgeSend(l, "a"), "a", 1, 0)
			number := acknowledgeSend(l, "b")
			_, respond := l.arrive(harness.Delivery{Number: number, ID: "b", Attempt: 1}, 0)
			respond(false)
			deliver(l, number, "b", 2, 0)
			number, _ = l.begin()
			deliver(l, number, "c", 1, 0) // before the response
			l.acknowledge(number, "c", 1, l.beginRequest(false))
		}},
		"lost": {"never arrived", func(_ *testing.T, l *ledger) { acknowledgeSend(l, "a") }},
		"refused and received": {"refused and arrived", func(_ *testing.T, l *ledger) {
			number, _ := l.begin()
			l.end(number, harness.Refused)
			deliver(l, number, "a", 1, 0)
		}},
		"outcome unknown and received": {"", func(_ *testing.T, l *ledger) {
			number, _ := l.begin()
			l.end(number, harness.Unknown)
			deliver(l, number, "a", 1, 0)
		}},
		"never sent": {"never sent", func(_ *testing.T, l *ledger) { deliver(l, 7, "a", 1, 0) }},
		"two ids acknowledged": {"acknowledged under two ids", func(_ *testing.T, l *ledger) {
			number := acknowledgeSend(l, "a")
			deliver(l, number, "a", 1, 0)
			l.acknowledge(number, "b", 1, l.beginRequest(true))
		}},
		"two ids received": {"arrived under two ids", func(_ *testing.T, l *ledger) {
			number := acknowledgeSend(l, "a")
			deliver(l, number, "a", 1, 0)
			deliver(l, number, "b", 1, 0)
		}},
		"received under another id": {"acknowledged under another id", func(_ *testing.T, l *ledger) {
			deliver(l, acknowledgeSend(l, "a"), "b", 1, 0)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLedger()
				l.setLeader(0, 1)
				time.Sleep(time.Minute)
				test.play(t, l)
				time.Sleep(time.Millisecond)
				_, problems := l.problems()
				got := strings.Join(append(problems, balance.Of(l.sends).Examples...), "\n")
				if (test.problem == "") != (got == "") || !strings.Contains(got, test.problem) {
					t.Errorf("problems %q, want %q", got, test.problem)
				}
			})
		})
	}
}

func TestLedgerMeasuresGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLedger()
		l.beginEvent()
		number := acknowledgeSend(l, "a")
		deliver(l, number, "a", 1, 0)
		time.Sleep(time.Second)
		l.setLeader(1, 2)
		acknowledgeSend(l, "b")
		deliver(l, number, "a", 1, 1)
		var e Event
		e.setMeasurements(l.endEvent())
		if e.AcceptedMS != 1 || e.DeliveredMS != 1 {
			t.Errorf("an immediate send counts as accepted after %d ms and delivered after %d ms, want 1: 0 means never", e.AcceptedMS, e.DeliveredMS)
		}
		if e.AcceptedGapMS != 1000 || e.DeliveryGapMS != 1000 || e.Elections != 1 || e.Repeated != 1 {
			t.Errorf("want gaps of a second, an election and a repeated attempt: %s", &e)
		}
	})
}

func TestLedgerMeasuresRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLedger()
		number, _ := l.begin()
		l.fail(number)
		time.Sleep(time.Minute)
		l.beginEvent()
		time.Sleep(time.Second)
		l.fail(number)
		l.acknowledge(number, "a", 0, l.beginRequest(true))
		acknowledgeSend(l, "b")
		if w := l.endEvent(); w.retrying != time.Second {
			t.Errorf("a send that failed before the event and a second into it was retried for %s", w.retrying)
		}
		number, _ = l.begin()
		for range 2 {
			l.beginEvent()
			l.fail(number)
			time.Sleep(2 * time.Second)
			if w := l.endEvent(); w.retrying != 2*time.Second {
				t.Errorf("a send that fails throughout an event of 2s was retried for %s", w.retrying)
			}
		}
		l.end(number, harness.Unknown)
		l.beginEvent()
		time.Sleep(time.Second)
		if w := l.endEvent(); w.retrying != 0 {
			t.Errorf("retry time is %s although no send failed", w.retrying)
		}
	})
}

func TestOptionsSelectPossibleKinds(t *testing.T) {
	for _, test := range []struct {
		nodes    int
		isolated bool
		want     int
	}{{3, true, 14}, {3, false, 8}, {1, true, 7}, {1, false, 4}} {
		o := Options{Program: "x", Dir: "y", Nodes: test.nodes, Isolated: test.isolated}
		if err := o.complete(); err != nil || len(o.Kinds) != test.want {
			t.Errorf("%d nodes, isolated %v: %d kinds, want %d: %q, %v", test.nodes, test.isolated, len(o.Kinds), test.want, o.Kinds, err)
		}
	}
	if o := (Options{Program: "x", Other: "z", Dir: "y"}); o.complete() != nil || !slices.Contains(o.Kinds, UpgradeAll) {
		t.Errorf("with another program the kinds lack %q: %q", UpgradeAll, o.Kinds)
	}
}
