package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// export returns the ids of an export, and whether it reports a loss.
func (s keptShop) export(f Filter, since, until time.Time) (ids []DeliveryID, isIncomplete bool) {
	s.t.Helper()
	x := &Export{Account: s.a, Filter: f, Ended: state.Period{Since: since, Until: until}}
	add := func(d Exported) bool {
		if d.EndedAt.Before(since.Truncate(time.Millisecond)) || !d.EndedAt.Before(until) {
			s.t.Errorf("%s has ended at %v, outside %v to %v", d.ID, d.EndedAt, since, until)
		}
		ids = append(ids, d.ID)
		return len(ids)%3 != 0
	}
	for after, isFirst := (DeliveryID{}), true; isFirst || !after.IsZero(); isFirst = false {
		var err error
		after, err = s.e.Deliveries().ExportPage(s.t.Context(), x, after, add)
		s.check(err)
	}
	lost, err := s.e.Deliveries().LostUntil(x)
	s.check(err)
	return ids, !lost.IsZero()
}

func (s keptShop) delayed(d time.Duration) func(*Send) {
	return func(send *Send) { send.NotBefore = s.e.Now().Add(d) }
}

// However long deliveries take, and wherever the periods meet, each end of a delivery is exported once.
func TestPeriodsThatMeetExportEveryEndOnce(t *testing.T) {
	seed := randtest.Seed(t)
	simulateCallbacks(t, func(o *Options) { o.RetainFinished = 1000 * aDay }, func(t *testing.T, shop *callbackShop) {
		s, rng := keptShop{shop, func() {}}, rand.New(rand.NewPCG(seed, 0))
		s.age(2 * time.Hour) // from then on, slow marks decide where an export begins
		spans := []time.Duration{0, time.Second, 5 * time.Second, 3 * time.Minute, 50 * time.Minute, 2 * time.Hour, 2 * aDay}
		ends, since := make(map[DeliveryID]int), s.e.Now()
		var ids []DeliveryID
		closePeriod := func() (exported []DeliveryID) {
			until := s.e.Now()
			exported, isIncomplete := s.export(Filter{}, since, until)
			must.Equal(t, "a loss", isIncomplete, false)
			for _, id := range exported {
				ends[id]--
			}
			since = until
			return exported
		}
		for range 300 {
			switch n := rng.IntN(12); {
			case n < 6:
				id := s.postOnce([]string{"/200", "/500"}[n%2], s.delayed(spans[rng.IntN(len(spans))]))
				ids, ends[id] = append(ids, id), 1
			case n < 8:
				s.skip(spans[rng.IntN(len(spans))] / 2)
				synctest.Sleep(time.Second)
			case n == 8 && len(ids) > 0:
				_, _ = s.e.Jobs().Cancel(t.Context(), s.a, ids[rng.IntN(len(ids))]) // it may have ended
			case n == 9:
				s.restart()
			default:
				if exported := closePeriod(); len(exported) > 0 && n == 10 {
					succeeds(t)(s.e.Jobs().Replay(t.Context(), s.a, exported[0]))
					ends[exported[0]]++
				}
			}
		}
		s.age(3 * aDay)
		closePeriod()
		for id, n := range ends {
			if n != 0 {
				t.Errorf("%s has ended %d times more often than it was exported", id, n)
			}
		}
	})
}

func TestEndThatIsStampedBeforeAnExportAndStoredAfterItIsInTheNextPeriod(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		start := s.e.Now()
		canceled, attempted := s.postOnce("/200", s.nextYear), s.postOnce("/200", s.nextYear)
		stamped := s.e.Now()
		synctest.Sleep(time.Millisecond)
		middle := s.e.Now()
		ids, _ := s.export(Filter{}, start, middle)
		must.Equal(t, "the first period", len(ids), 0)
		s.keep()

		made := &Attempt{Number: 1, Outcome: OutcomeDelivered, HTTPStatus: 200, StartedAt: stamped, CreatedAt: stamped}
		s.check(s.e.core.ProposeAll(t.Context(), s.e.core.Term(), [][]byte{
			command.AppendControl(nil, &command.Control{Kind: job.Cancel, Account: s.a, At: stamped.UnixMilli(), IDs: []DeliveryID{canceled}}),
			command.AppendAttempt(nil, &command.Attempt{Account: s.a, ID: attempted, Number: 1, Status: StatusDelivered, UpdatedAt: stamped.UnixMilli()}, made),
		}))
		synctest.Sleep(time.Second)
		ids, _ = s.export(Filter{}, middle, s.e.Now())
		must.Equal(t, "the next period", fmt.Sprint(ids), fmt.Sprint([]DeliveryID{canceled, attempted}))
	})
}

func TestExportReportsWhatRetentionHasDropped(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		start := s.e.Now()
		s.postOnce("/200", nil)
		dead := s.postOnce("/500", nil)
		check := func(f Filter, since time.Time, want string) {
			t.Helper()
			must.Equal(t, "the export", fmt.Sprint(s.export(f, since, s.e.Now())), want)
		}
		s.age(6 * aDay)
		recent := s.e.Now()
		kept := s.postOnce("/200", nil)
		_, isIncomplete := s.export(Filter{}, start.Add(-100*aDay), s.e.Now())
		must.Equal(t, "a loss before anything is dropped", isIncomplete, false)
		s.age(2 * aDay)
		check(Filter{}, start, fmt.Sprint([]DeliveryID{dead, kept}, true))
		check(Filter{}, time.Time{}, fmt.Sprint([]DeliveryID{dead, kept}, false))
		check(Filter{}, recent, fmt.Sprint([]DeliveryID{kept}, false))
		check(Filter{Since: start}, time.Time{}, fmt.Sprint([]DeliveryID{dead, kept}, true))
		must.Equal(t, "the time before the account", fmt.Sprint(s.export(Filter{}, start.Add(-2*aDay), start.Add(-aDay))), "[] false")
		check(Filter{Dead: true}, start, fmt.Sprint([]DeliveryID{dead}, false))
	})
}

// The limit drops by the time of acceptance, and so may drop a delivery that has only just ended.
func TestExportReportsWhatTheSizeLimitHasDropped(t *testing.T) {
	for name, delay := range map[string]time.Duration{"none is slow": 0, "one is slow": 20 * time.Minute, "one is late": 3 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			simulateCallbacks(t, nil, func(t *testing.T, shop *callbackShop) {
				s := keptShop{shop, func() {}}
				start := s.e.Now()
				first := s.postOnce("/200", s.delayed(delay))
				s.age(0)
				cutoff, since := s.e.Now(), s.e.Now().Add(10*time.Second)
				s.age(delay)
				kept := s.postOnce("/200", nil)
				s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), command.AppendTrim(nil, &command.Trim{First: s.a, Last: s.a, Accepted: cutoff.UnixMilli()})))
				s.restart()
				must.Equal(t, "the first", s.statuses(first), "gone")
				for from, want := range map[time.Time]bool{start: true, since: delay > 0, kept.Time(): false} {
					if ids, isIncomplete := s.export(Filter{}, from, s.e.Now()); isIncomplete != want || !slices.Equal(ids, []DeliveryID{kept}) {
						t.Errorf("from %v after the start: %v, incomplete %t", from.Sub(start), ids, isIncomplete)
					}
				}
			})
		})
	}
}
