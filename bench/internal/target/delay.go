package target

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// A delay is a distribution of waiting times. The zero value means no delay.
type delay struct {
	shape  delayShape
	middle time.Duration // the mean, or the median if lognormal
	// width is half the range of a uniform delay; sigma is the shape of a lognormal one.
	width time.Duration
	sigma float64
}

type delayShape int

const (
	delayConstant delayShape = iota
	delayUniform
	delayExponential
	delayLognormal
)

// maxDelay bounds all delays, because a delayed request holds a connection.
const maxDelay = 5 * time.Minute

// parseDelay reads 50ms, uniform:10ms:90ms, exp:50ms or lognormal:50ms:0.8.
func parseDelay(text string) (delay, error) {
	shape, rest, ok := strings.Cut(text, ":")
	if !ok {
		d, err := parseDuration(text)
		return delay{middle: d}, err
	}
	switch shape {
	case "uniform":
		return parseUniformDelay(rest)
	case "exp":
		mean, err := parseDuration(rest)
		return delay{shape: delayExponential, middle: mean}, err
	case "lognormal":
		median, sigma, _ := strings.Cut(rest, ":")
		d := delay{shape: delayLognormal}
		var err error
		if d.middle, err = parseDuration(median); err != nil {
			return d, err
		}
		if d.sigma, err = strconv.ParseFloat(sigma, 64); err != nil || !(d.sigma > 0 && d.sigma <= 5) {
			return d, fmt.Errorf("%q is not a sigma above 0 and up to 5", sigma)
		}
		return d, nil
	}
	return delay{}, fmt.Errorf("unknown distribution %q", shape)
}

func parseUniformDelay(text string) (delay, error) {
	from, to, _ := strings.Cut(text, ":")
	low, err := time.ParseDuration(from)
	if err != nil {
		return delay{}, err
	}
	high, err := parseDuration(to)
	if err != nil {
		return delay{}, err
	}
	if low < 0 || low > high {
		return delay{}, fmt.Errorf("invalid range from %s to %s", low, high)
	}
	return delay{shape: delayUniform, middle: (low + high) / 2, width: (high - low) / 2}, nil
}

// parseDuration reads a duration above 0 and up to maxDelay.
func parseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, err
	}
	if d <= 0 || d > maxDelay {
		return 0, fmt.Errorf("%s is not above 0 and up to %s", d, maxDelay)
	}
	return d, nil
}

// draw returns the delay of one request.
func (l delay) draw(d dice) time.Duration {
	var factor float64
	switch l.shape {
	case delayConstant:
		return l.middle
	case delayUniform:
		return l.middle + time.Duration((2*d.ofArrival(rollDelay)-1)*float64(l.width))
	case delayExponential:
		factor = -math.Log(1 - d.ofArrival(rollDelay))
	case delayLognormal:
		// Box-Muller transform; 1-u is never 0.
		normal := math.Sqrt(-2*math.Log(1-d.ofArrival(rollDelay))) * math.Cos(2*math.Pi*d.ofArrival(rollAngle))
		factor = math.Exp(l.sigma * normal)
	}
	return time.Duration(min(factor*float64(l.middle), float64(maxDelay)))
}
