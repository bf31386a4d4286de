package history

import (
	"testing"
	"time"
)

// failAfterSuccesses stores n successes and then n failures at testEndpoint, a millisecond apart.
func (f *fixture) failAfterSuccesses(n int) {
	for i := range 2 * n {
		at, status := start.Add(time.Duration(i)*time.Millisecond), 200
		if i >= n {
			status = 503
		}
		m := f.newMessage(at)
		d, made := f.newDelivery(&m, testEndpoint), firstAttempt(at, status, nil)
		f.must(f.writer.PutAttempt(f.batch, &d, testURL, &made, status != 200))
	}
	f.commit()
}

func TestStreakCostIsIndependentOfTheBacklog(t *testing.T) {
	const n = 2000
	f := newFixture(t)
	f.failAfterSuccesses(n)
	f.moves = new(int)
	s, err := f.Streak(testAccount, testApp, testEndpoint, start.Add(-28*day), start.Add(day))
	f.must(err)
	first := start.Add(n * time.Millisecond)
	if !s.Since.Equal(first) || !s.LastSuccess.Equal(first.Add(-time.Millisecond)) || len(s.Failures) != maxStreakFailures || s.FailedBefore != 0 {
		t.Errorf("the streak is %+v, want one since %s", s, first)
	}
	if *f.moves > 5*maxStreakEntries {
		t.Errorf("%d seeks and steps for %d attempts", *f.moves, 2*n)
	}
}

func BenchmarkStreak(b *testing.B) {
	f := newFixture(b)
	f.failAfterSuccesses(100_000)
	for b.Loop() {
		_, err := f.Streak(testAccount, testApp, testEndpoint, start.Add(-28*day), start.Add(day))
		f.must(err)
	}
}
