package target

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// A behaviour determines how a Receiver responds. It is encoded in the request path, so that
// targets need no state in the receiver:
//
//	/b/delay=exp:50ms,fail=0.1:503,retry-after=2/orders
//
// Any path that does not start with /b/ gets an immediate 200. The options are separated by
// commas, and the rest of the path is ignored:
//
//	delay=50ms                a constant delay before the response, or
//	      uniform:10ms:90ms     uniformly distributed
//	      exp:50ms              exponential with this mean
//	      lognormal:50ms:0.8    with this median and sigma
//	fail=RATIO:HOW            each request fails with this probability
//	fail-first=N:HOW[:RATIO]  the first N attempts of all sends, or of this share, fail
//	retry-after=N             the Retry-After of error responses, in seconds
//	drip=N:20ms               a body of N bytes, with a pause before each
//	capacity=500:STATUS|slow  requests above this rate get the status, or wait
//	offset=N                  added to the sequence number, for the endpoints of one message
//	group=N                   a label from 0 to 15, without effect
//
// HOW is a status from 400 to 599, hole (never respond), reset (reset the connection) or half
// (reset it in the middle of the response). Failures depend only on the receiver's seed, the
// send's sequence number and the attempt number, so they are reproducible.
type behaviour struct {
	delay      delay
	fail       failure
	first      firstFailures
	retryAfter int // seconds; 0: no such header
	offset     int
	drip       drip
	capacity   *capacity // nil: no bound
}

// A failure applies to a share of the requests.
type failure struct {
	ratio float64
	how   outcome
}

// firstFailures apply to the first attempts of a share of the sends.
type firstFailures struct {
	arrivals uint32 // 0: none
	failure
}

// A drip is a response that is sent byte by byte. The zero value disables it.
type drip struct {
	bytes int
	pause time.Duration
}

// An outcome is the receiver's reaction to a request: an error status or one of the constants.
type outcome int

const (
	outcomeOK    outcome = 0
	outcomeHole  outcome = 1
	outcomeReset outcome = 2
	outcomeHalf  outcome = 3
)

// Limits of the values in a behaviour.
const (
	maxGroups     = 16
	maxOffset     = 1023
	maxDripBytes  = 64 << 10
	maxRetryAfter = 24 * 60 * 60
	// maxFirstFailures must stay below 255, where the attempt counters saturate.
	maxFirstFailures = 200
)

// isPlain reports whether every request gets an immediate 200.
func (b *behaviour) isPlain() bool {
	return b.delay.middle == 0 && b.fail.ratio == 0 && b.first.arrivals == 0 && b.drip.bytes == 0 && b.capacity == nil
}

// fails reports whether the behaviour has failures, which depend on the attempt number.
func (b *behaviour) fails() bool { return b.fail.ratio > 0 || b.first.arrivals > 0 }

// outcome decides the outcome of one request.
func (b *behaviour) outcome(d dice) outcome {
	if d.arrival <= b.first.arrivals && d.ofSend() < b.first.ratio {
		return b.first.how
	}
	if b.fail.ratio > 0 && d.ofArrival(rollFailure) < b.fail.ratio {
		return b.fail.how
	}
	return outcomeOK
}

const behaviourPrefix = "/b/"

// parseBehaviour parses the behaviour in a request path.
func parseBehaviour(path string) (*behaviour, error) {
	b := new(behaviour)
	words, ok := strings.CutPrefix(path, behaviourPrefix)
	if !ok {
		return b, nil
	}
	words, _, _ = strings.Cut(words, "/")
	seen := make(map[string]bool)
	for word := range strings.SplitSeq(words, ",") {
		name, value, _ := strings.Cut(word, "=")
		if seen[name] {
			return nil, fmt.Errorf("behaviour %.80q: %q occurs twice", words, name)
		}
		seen[name] = true
		if err := b.set(name, value); err != nil {
			return nil, fmt.Errorf("behaviour %.80q: %s: %w", words, name, err)
		}
	}
	return b, nil
}

func (b *behaviour) set(name, value string) (err error) {
	switch name {
	case "group":
		_, err = parseInt(value, 0, maxGroups-1)
	case "offset":
		b.offset, err = parseInt(value, 0, maxOffset)
	case "delay":
		b.delay, err = parseDelay(value)
	case "fail":
		ratio, how, _ := strings.Cut(value, ":")
		b.fail, err = parseFailure(ratio, how)
	case "fail-first":
		b.first, err = parseFirstFailures(value)
	case "retry-after":
		b.retryAfter, err = parseInt(value, 1, maxRetryAfter)
	case "drip":
		n, pause, _ := strings.Cut(value, ":")
		if b.drip.bytes, err = parseInt(n, 1, maxDripBytes); err == nil {
			b.drip.pause, err = parseDuration(pause)
		}
	case "capacity":
		b.capacity, err = parseCapacity(value)
	default:
		err = errors.New("unknown option: want delay, fail, fail-first, retry-after, drip or capacity")
	}
	return err
}

func parseFirstFailures(value string) (firstFailures, error) {
	n, rest, _ := strings.Cut(value, ":")
	how, ratio, ok := strings.Cut(rest, ":")
	if !ok {
		ratio = "1"
	}
	arrivals, err := parseInt(n, 1, maxFirstFailures)
	if err != nil {
		return firstFailures{}, err
	}
	f, err := parseFailure(ratio, how)
	return firstFailures{uint32(arrivals), f}, err
}

func parseFailure(ratio, how string) (f failure, err error) {
	if f.ratio, err = strconv.ParseFloat(ratio, 64); err != nil || !(f.ratio > 0 && f.ratio <= 1) {
		return f, fmt.Errorf("%q is not a ratio above 0 and up to 1", ratio)
	}
	switch how {
	case "hole":
		f.how = outcomeHole
	case "reset":
		f.how = outcomeReset
	case "half":
		f.how = outcomeHalf
	default:
		status, err := parseInt(how, 400, 599)
		if err != nil {
			return f, fmt.Errorf("%q is an unknown failure: want hole, reset, half, or a status from 400 to 599", how)
		}
		f.how = outcome(status)
	}
	return f, nil
}

func parseInt(text string, low, high int) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("%q is not a number from %d to %d", text, low, high)
	}
	return n, nil
}

// behaviours caches parsed behaviours by path. Once it is full, new paths are parsed every time.
type behaviours struct {
	known atomic.Pointer[map[string]*behaviour] // copied on write
}

const maxKnownBehaviours = 1024

// plainBehaviour responds with 200 immediately.
var plainBehaviour = new(behaviour)

// of returns the behaviour for a request path. It does not retain path.
func (s *behaviours) of(path []byte) (*behaviour, error) {
	if !bytes.HasPrefix(path, []byte(behaviourPrefix)) {
		return plainBehaviour, nil
	}
	known := s.known.Load()
	if known != nil {
		if b := (*known)[string(path)]; b != nil {
			return b, nil
		}
	}
	b, err := parseBehaviour(string(path))
	if err != nil {
		return nil, err
	}
	s.remember(known, string(path), b)
	return b, nil
}

// remember caches a behaviour. If it loses a race, a later request caches it instead.
func (s *behaviours) remember(known *map[string]*behaviour, path string, b *behaviour) {
	next := map[string]*behaviour{path: b}
	if known != nil {
		if len(*known) >= maxKnownBehaviours {
			return
		}
		maps.Copy(next, *known)
	}
	s.known.CompareAndSwap(known, &next)
}

// CheckBehaviour returns an error that names flag if text is not a valid behaviour.
func CheckBehaviour(flag, text string) error {
	if _, err := parseBehaviour(behaviourPrefix + text); err != nil {
		return fmt.Errorf("bench: %s: %w", flag, err)
	}
	return nil
}

// WithBehaviour adds a behaviour, unless it is empty, to one of a receiver's URLs.
func WithBehaviour(url, text string) string {
	if text == "" {
		return url
	}
	return url + behaviourPrefix[1:] + text + "/"
}
