package load

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// A Rate is the sends per second of an open loop over time. The zero Rate means a closed loop.
type Rate struct {
	steps []float64
	ramp  bool // linear from steps[0] to steps[1]
}

// ConstantRate returns a rate that does not change.
func ConstantRate(perSecond float64) Rate { return Rate{steps: []float64{perSecond}} }

// maxRate is the rate at which a round of one minute exhausts the sequence numbers.
const maxRate = 1_000_000

// ParseRate parses one of these forms:
//
//	2000              constant
//	100..10000        a ramp over the whole duration
//	1000,2000,4000    steps of equal length
func ParseRate(text string) (Rate, error) {
	var r Rate
	var err error
	words := strings.Split(text, ",")
	if from, to, ok := strings.Cut(text, ".."); ok {
		words, r.ramp = []string{from, to}, true
	}
	for _, word := range words {
		rate, parseErr := strconv.ParseFloat(word, 64)
		if parseErr != nil || !(rate >= 0.01 && rate <= maxRate) {
			err = errors.Join(err, fmt.Errorf("bench: rate %q: %q is not a number of sends a second from 0.01 to %d", text, word, maxRate))
		}
		r.steps = append(r.steps, rate)
	}
	if err != nil {
		return Rate{}, err
	}
	return r, nil
}

// Steps returns the rates of the steps, or both ends of a ramp.
func (r Rate) Steps() []float64 { return r.steps }

// IsZero reports whether r means a closed loop.
func (r Rate) IsZero() bool { return len(r.steps) == 0 }

// String returns r in the form that ParseRate accepts.
func (r Rate) String() string {
	words := make([]string, len(r.steps))
	for i, rate := range r.steps {
		words[i] = strconv.FormatFloat(rate, 'g', -1, 64)
	}
	if r.ramp {
		return strings.Join(words, "..")
	}
	return strings.Join(words, ",")
}

// MarshalText implements encoding.TextMarshaler.
func (r Rate) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. Empty text is the zero Rate.
func (r *Rate) UnmarshalText(text []byte) (err error) {
	if len(text) == 0 {
		*r = Rate{}
		return nil
	}
	*r, err = ParseRate(string(text))
	return err
}

// A slope is a period in which the rate changes linearly.
type slope struct {
	seconds, from, to float64
}

// sends returns the number of sends that are due in the slope.
func (s slope) sends() float64 { return s.seconds * (s.from + s.to) / 2 }

// when returns the time t at which count sends are due. It solves from*t + (to-from)*t²/(2*seconds)
// = count in a form that avoids cancellation and allows from == to.
func (s slope) when(count float64) float64 {
	if count <= 0 {
		return 0
	}
	k := 2 * (s.to - s.from) / s.seconds * count
	return 2 * count / (s.from + math.Sqrt(max(s.from*s.from+k, 0)))
}

// A schedule yields the due times of an open loop. It is not safe for concurrent use.
type schedule struct {
	slopes []slope
	passed float64 // seconds in finished slopes
	count  float64 // sends due so far in the current slope
	each   float64 // sends per request
	random *rand.Rand
}

// newSchedule returns a schedule that warms up at the first rate. seed drives Poisson arrivals.
func newSchedule(r Rate, warmup, duration time.Duration, each float64, poisson bool, seed uint64) *schedule {
	s := &schedule{each: each}
	if warmup > 0 {
		s.slopes = append(s.slopes, slope{warmup.Seconds(), r.steps[0], r.steps[0]})
	}
	if r.ramp {
		s.slopes = append(s.slopes, slope{duration.Seconds(), r.steps[0], r.steps[1]})
	} else {
		for _, rate := range r.steps {
			s.slopes = append(s.slopes, slope{duration.Seconds() / float64(len(r.steps)), rate, rate})
		}
	}
	if poisson {
		s.random = rand.New(rand.NewPCG(seed, 0))
		s.count = s.random.ExpFloat64() * s.each
	}
	return s
}

// next returns the due time of the next request, or false after the last one. Poisson gaps are
// drawn in units of sends and then mapped to time, which also works for a changing rate.
func (s *schedule) next() (time.Duration, bool) {
	for len(s.slopes) > 0 && s.count >= s.slopes[0].sends() {
		s.count -= s.slopes[0].sends()
		s.passed += s.slopes[0].seconds
		s.slopes = s.slopes[1:]
	}
	if len(s.slopes) == 0 {
		return 0, false
	}
	at := s.passed + s.slopes[0].when(s.count)
	if s.random == nil {
		s.count += s.each
	} else {
		s.count += s.random.ExpFloat64() * s.each
	}
	return time.Duration(at * float64(time.Second)), true
}
