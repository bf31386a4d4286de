package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/internal/balance"
)

// An outage is a kill or a leader election, in ledger time. It may lose the records of recent
// attempts, which are then repeated.
type outage struct{ from, to time.Duration }

// outages is a chronological list of outages that do not overlap.
type outages struct {
	mu   sync.Mutex
	list []outage
}

func (o *outages) add(from, to time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list = append(o.list, outage{from, to})
}

// between returns the number of outages before t, which identifies the interval between two
// outages. It returns -1 if t falls inside an outage.
func (o *outages) between(t time.Duration) int {
	i, _ := slices.BinarySearchFunc(o.list, t, func(o outage, t time.Duration) int {
		if o.to <= t {
			return -1
		}
		return 1
	})
	if i < len(o.list) && o.list[i].from < t {
		return -1
	}
	return i
}

// syncGrace is how long after an arrival the server may take to write the attempt's record
// to its log.
const syncGrace = 500 * time.Millisecond

// repeats are the attempts that arrived again.
type repeats struct {
	total         int
	maxPerOutage  int
	withoutOutage []string // descriptions of repeats that no outage explains
	recorded      []string // descriptions of repeats whose records had been synced
}

// findRepeats finds repeated attempts. A repeat is allowed only after an outage, and only if the
// attempt's record may have been unsynced. The log is ordered, so the record is known to be synced
// if a send began well after the arrival and was acknowledged before the outage.
func findRepeats(l *harness.Ledger, o *outages) (r repeats) {
	o.mu.Lock()
	defer o.mu.Unlock()
	synced := map[int]time.Duration{} // start of the last acknowledged send, by interval
	l.Each(func(_ int, s *harness.SentRecord) {
		if i := o.between(s.Began); s.Outcome == harness.Acknowledged && i >= 0 && i == o.between(s.Ended) {
			synced[i] = max(synced[i], s.Began)
		}
	})
	after := map[int]int{} // number of repeats, by interval of the first arrival
	l.Each(func(number int, s *harness.SentRecord) {
		last := map[int32]time.Duration{} // arrival, by attempt
		for _, a := range s.Arrivals {
			before, repeated := last[a.Attempt]
			last[a.Attempt] = a.At
			if !repeated {
				continue
			}
			r.total++
			i := o.between(before)
			after[i]++
			r.maxPerOutage = max(r.maxPerOutage, after[i])
			what := fmt.Sprintf("send %d, attempt %d at %s and %s", number, a.Attempt, before, a.At)
			if i >= 0 && i == o.between(a.At) {
				r.withoutOutage = append(r.withoutOutage, what)
			}
			if i >= 0 && synced[i] > before+syncGrace {
				r.recorded = append(r.recorded, what)
			}
		}
	})
	return r
}

// findViolations returns the guarantees that the deliveries in a ledger violate, with examples.
func findViolations(l *harness.Ledger, o *outages) (broken []string) {
	add := func(promise string, count int, examples []string) {
		if count > 0 {
			broken = append(broken, fmt.Sprintf("%s: broken %d times, such as %q", promise, count, examples[:min(len(examples), 5)]))
		}
	}
	b := balance.Of(l)
	add("acknowledged sends arrive", b.Lost, b.Examples)
	add("refused sends do not arrive", b.Unexpected, b.Examples)
	problems, examples := l.Problems()
	add("one send is one delivery, and arrives as it was sent", problems, examples)
	r := findRepeats(l, o)
	add("no attempt is repeated without an outage", len(r.withoutOutage), r.withoutOutage)
	add("no attempt is repeated whose record was synced", len(r.recorded), r.recorded)
	if b.Acknowledged == 0 {
		broken = append(broken, "nothing was acknowledged, so that this test checked nothing")
	}
	return broken
}

// A script writes simulated sends and arrivals into a ledger.
type script struct {
	*harness.Ledger
	outages outages
}

func (s *script) acknowledged(id string) (number int) {
	number, _ = s.Begin()
	began := s.Now()
	time.Sleep(time.Millisecond) // advances synctest's fake clock
	s.Acknowledge(number, id, began)
	return number
}

func (s *script) arrives(number int, id string, attempt int) {
	s.Arrive(harness.Delivery{Number: number, ID: id, Attempt: attempt})
	time.Sleep(time.Millisecond)
}

// wait advances synctest's fake clock.
func (s *script) wait(d time.Duration) { time.Sleep(d) }

func (s *script) kill() { s.outages.add(s.Now(), s.Now()); s.wait(time.Millisecond) }

func TestFindViolations(t *testing.T) {
	for _, c := range []struct {
		name string
		play func(s *script)
		want string // prefix of the only violation; "" for none
	}{
		{"delivered", func(s *script) { s.arrives(s.acknowledged("a"), "a", 1) }, ""},
		{"lost", func(s *script) { s.acknowledged("a") }, "acknowledged sends arrive"},
		{"unexpected", func(s *script) {
			s.arrives(s.acknowledged("a"), "a", 1)
			refused, _ := s.Begin()
			s.End(refused, harness.Refused)
			s.arrives(refused, "b", 1)
		}, "refused sends do not arrive"},
		{"two ids", func(s *script) { s.arrives(s.acknowledged("a"), "b", 1) }, "one send is one delivery"},
		{"never sent", func(s *script) {
			s.arrives(s.acknowledged("a"), "a", 1)
			s.arrives(7, "b", 1)
		}, "one send is one delivery"},
		{"nothing acknowledged", func(s *script) {}, "nothing was acknowledged"},
		{"second attempt", func(s *script) {
			number := s.acknowledged("a")
			s.arrives(number, "a", 1)
			s.arrives(number, "a", 2)
		}, ""},
		{"repeated without an outage", func(s *script) {
			number := s.acknowledged("a")
			s.kill()
			s.arrives(number, "a", 1)
			s.arrives(number, "a", 1)
			s.kill()
		}, "no attempt is repeated without an outage"},
		{"repeated after a kill", func(s *script) {
			number := s.acknowledged("a")
			s.arrives(number, "a", 1)
			s.kill()
			s.arrives(number, "a", 1)
		}, ""},
		{"repeated after a kill although recorded", func(s *script) {
			number := s.acknowledged("a")
			s.arrives(number, "a", 1)
			s.wait(2 * syncGrace)
			s.arrives(s.acknowledged("b"), "b", 1)
			s.kill()
			s.arrives(number, "a", 1)
		}, "no attempt is repeated whose record was synced"},
		{"repeated after a kill that came soon", func(s *script) {
			number := s.acknowledged("a")
			s.arrives(number, "a", 1)
			s.wait(syncGrace / 2)
			s.arrives(s.acknowledged("b"), "b", 1)
			s.kill()
			s.arrives(number, "a", 1)
		}, ""},
		{"repeated after a kill, with later sends after it only", func(s *script) {
			number := s.acknowledged("a")
			s.arrives(number, "a", 1)
			s.kill()
			s.wait(2 * syncGrace)
			s.arrives(s.acknowledged("b"), "b", 1)
			s.arrives(number, "a", 1)
		}, ""},
		{"repeated during an election", func(s *script) {
			number := s.acknowledged("a")
			from := s.Now()
			s.wait(time.Millisecond)
			s.arrives(number, "a", 1)
			s.wait(2 * syncGrace)
			s.arrives(s.acknowledged("b"), "b", 1)
			s.arrives(number, "a", 1)
			s.outages.add(from, s.Now())
		}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &script{Ledger: harness.NewLedger()}
				c.play(s)
				broken := findViolations(s.Ledger, &s.outages)
				if c.want == "" && len(broken) > 0 || c.want != "" && (len(broken) != 1 || !strings.HasPrefix(broken[0], c.want)) {
					t.Errorf("violations %q, want %q", broken, c.want)
				}
			})
		})
	}
}
