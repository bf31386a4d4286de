package delivery

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// By default, work that may have been done runs at most five times. Failures of every kind follow each other at
// random. At each step, what is shown as left must be true.
func TestDefaultAttemptsKeepTheirBounds(t *testing.T) {
	randtest.Each(t, 20, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 1))
		for range 500 {
			rec := Record{Policy: ServerPolicy()}
			rec.Queue, rec.ScheduleID = []string{"", "", "jobs"}[rng.IntN(3)], []string{"", "", "nightly"}[rng.IntN(3)]
			rec.Policy.MaxAttempts = DefaultAttemptsOf(rec.Queue, false)
			isNamed := rng.IntN(4) == 0
			if isNamed {
				rec.Policy.MarkNamed(FieldAttempts)
			}
			var failed Tally
			var shown []AttemptsLeft
			for usual := Failure(rng.IntN(3)); failed.Failures == 0 || !rec.IsUsedUp(failed, time.Time{}); {
				shown = append(shown, rec.attemptsLeft(failed, time.Time{}))
				failed.Add([]Failure{usual, usual, usual, Failure(rng.IntN(3))}[rng.IntN(4)])
			}
			for made, left := range shown {
				if n := failed.Failures - made; n < left.Min || n > left.Max {
					t.Fatalf("%+v: %d attempts have followed %+v", failed, n, left)
				}
			}
			isWhole, counted := failed.Failures == rec.Policy.MaxAttempts, failed.Failures-failed.Unavailable
			var holds bool
			switch {
			case isNamed:
				holds = isWhole
			case rec.isBrief():
				holds = counted == BriefAttempts || isWhole && counted < BriefAttempts
			default:
				holds = failed.Worked <= BriefAttempts && failed.Failures >= BriefAttempts && (isWhole || failed.Worked > 0)
			}
			if !holds {
				t.Fatalf("it has ended after %+v: named %t, queue %q, schedule %q", failed, isNamed, rec.Queue, rec.ScheduleID)
			}
		}
	})
}

func TestRunHasFiveAttemptsAlsoAfterTheNextRunIsDue(t *testing.T) {
	rec := Record{Policy: ServerPolicy(), Params: Params{ScheduleID: "sync", NextRunAt: time.Unix(60, 0)}}
	for due, want := range map[int64]AttemptsLeft{59: {5, 23}, 60: {3, 3}} {
		if got := rec.attemptsLeft(Tally{Failures: 2, Unavailable: 2}, time.Unix(due, 0)); got != want {
			t.Errorf("due after %d s: %+v, want %+v", due, got, want)
		}
	}
}
