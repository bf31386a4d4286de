package scenario

import "math"

// A rateSearch finds the highest rate that a system sustains. Short trials bracket the rate, and
// a long one confirms it.
type rateSearch struct {
	// precision is the ratio between a failed and a passed rate at which the trials end.
	precision float64
	// try runs a load and reports whether the system kept up.
	try func(rate float64, long bool) (bool, error)
}

const (
	minSearchRate = 10
	maxSearchRate = 200_000
)

// longTrials are the shares of the bracketed rate that long trials use, until one passes.
var longTrials = []float64{1, 0.9, 0.75, 0.5}

// run returns the rate of the long trial that passed, or 0. The last trial is always a long one.
func (s rateSearch) run(start float64) (float64, error) {
	bracketed, err := s.bracket(start)
	if err != nil {
		return 0, err
	}
	for _, share := range longTrials {
		rate := math.Round(bracketed * share)
		if passed, err := s.try(rate, true); err != nil || passed {
			return rate, err
		}
	}
	return 0, nil
}

// bracket doubles or halves the rate until one trial has passed and one has failed, and then
// bisects. It returns the highest rate that passed, or minSearchRate.
func (s rateSearch) bracket(rate float64) (float64, error) {
	passed, failed := 0.0, math.Inf(1)
	for failed > max(passed*s.precision, minSearchRate) && passed < maxSearchRate {
		rate = math.Round(min(max(rate, minSearchRate), maxSearchRate))
		if rate == passed || rate == failed {
			break // no whole number is between them
		}
		ok, err := s.try(rate, false)
		if err != nil {
			return 0, err
		}
		if ok {
			passed = rate
		} else {
			failed = rate
		}
		switch {
		case passed == 0:
			rate /= 2
		case math.IsInf(failed, 1):
			rate *= 2
		default:
			rate = math.Sqrt(passed * failed)
		}
	}
	return max(passed, minSearchRate), nil
}
