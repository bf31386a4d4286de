package scenario

import "testing"

func TestSearchFindsTheRateThatALongTrialSustains(t *testing.T) {
	check := func(start, shortLimit, longLimit, low, high float64) {
		t.Helper()
		trials, lastWasLong := 0, false
		s := rateSearch{precision: 1.1, try: func(rate float64, long bool) (bool, error) {
			trials, lastWasLong = trials+1, long
			return rate <= shortLimit && (!long || rate <= longLimit), nil
		}}
		if got, err := s.run(start); err != nil || got < low || got > high || trials > 20 || !lastWasLong {
			t.Errorf("limits %g and %g: found %g, %v in %d trials, want %g to %g", shortLimit, longLimit, got, err, trials, low, high)
		}
	}
	check(500, 3000, 3000, 3000/1.1, 3000)
	check(50_000, 3000, 3000, 3000/1.1, 3000)
	check(500, 3000, 2400, 2000, 2400) // a backlog that only a long trial shows
	check(500, 0, 0, 0, 0)
	check(500, 1e9, 1e9, maxSearchRate, maxSearchRate)
}
