package load

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/internal/pasted"
)

// maxPayloadBytes keeps a send within the engine's default request size limit.
const maxPayloadBytes = 1 << 19

// Sizes is a distribution of payload sizes in bytes. A send's size depends only on its sequence
// number, so every system gets the same sizes.
type Sizes struct {
	text string
	at   func(quantile float64) float64
}

// FixedSize returns a distribution with a single size.
func FixedSize(bytes int) Sizes {
	return Sizes{text: strconv.Itoa(bytes), at: func(float64) float64 { return float64(bytes) }}
}

// ParseSizes parses one of these forms:
//
//	300                          one size
//	uniform:100-10000            uniformly distributed
//	lognormal:300,p99=64KiB      median and 99th percentile; cut off at 512 KiB
//	mix:300x90,65536x10          sizes, each with its weight
//
// A size is a number of bytes, or of KiB with that suffix. Sizes below the 53
// bytes of a payload's mark become 53.
func ParseSizes(text string) (Sizes, error) {
	kind, rest, named := strings.Cut(text, ":")
	if !named {
		kind, rest = "fixed", text
	}
	var at func(float64) float64
	var err error
	switch kind {
	case "fixed":
		var size float64
		size, err = parseSize(rest)
		at = func(float64) float64 { return size }
	case "uniform":
		at, err = parseUniform(rest)
	case "lognormal":
		at, err = parseLognormal(rest)
	case "mix":
		at, err = parseMix(rest)
	default:
		err = errors.New("want a size, or one of uniform, lognormal and mix with its values")
	}
	if err != nil {
		return Sizes{}, fmt.Errorf("bench: payload sizes %q: %w", text, err)
	}
	return Sizes{text, at}, nil
}

func parseSize(text string) (float64, error) {
	size, err := pasted.Bytes(text)
	if err != nil || !(size >= 1 && size <= maxPayloadBytes) {
		return 0, fmt.Errorf("%q is not a size of 1 to %d bytes (as in 300 or 64KiB)", text, maxPayloadBytes)
	}
	return size, nil
}

// Bytes is a size, written as 300, 64KiB or 2MiB.
type Bytes int

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bytes) UnmarshalText(text []byte) error {
	n, err := pasted.Bytes(string(text))
	if err != nil || !(n >= 1 && n <= math.MaxInt32) {
		return fmt.Errorf("bench: %q is not a size (as in 300, 64KiB or 2MiB)", text)
	}
	*b = Bytes(n)
	return nil
}

func (b Bytes) String() string {
	switch {
	case b%(1<<20) == 0:
		return fmt.Sprintf("%dMiB", b>>20)
	case b%(1<<10) == 0:
		return fmt.Sprintf("%dKiB", b>>10)
	}
	return strconv.Itoa(int(b))
}

func parseUniform(text string) (func(float64) float64, error) {
	from, to, ok := strings.Cut(text, "-")
	if !ok {
		return nil, errors.New("want uniform:MIN-MAX")
	}
	low, err1 := parseSize(from)
	high, err2 := parseSize(to)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	if low > high {
		return nil, errors.New("the minimum is above the maximum")
	}
	return func(q float64) float64 { return low + q*(high-low) }, nil
}

// z99 is the 99th percentile of the normal distribution.
const z99 = 2.3263478740408408

func parseLognormal(text string) (func(float64) float64, error) {
	first, second, ok := strings.Cut(text, ",p99=")
	if !ok {
		return nil, errors.New("want lognormal:MEDIAN,p99=SIZE")
	}
	median, err1 := parseSize(first)
	p99, err2 := parseSize(second)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	if p99 < median {
		return nil, errors.New("the 99th percentile is below the median")
	}
	sigma := math.Log(p99/median) / z99
	return func(q float64) float64 { return median * math.Exp(sigma*math.Sqrt2*math.Erfinv(2*q-1)) }, nil
}

func parseMix(text string) (func(float64) float64, error) {
	var sizes, upTo []float64 // upTo holds the cumulative weights
	total := 0.0
	for part := range strings.SplitSeq(text, ",") {
		first, second, ok := strings.Cut(part, "x")
		if !ok {
			return nil, errors.New("want mix:SIZExWEIGHT,…")
		}
		size, err := parseSize(first)
		if err != nil {
			return nil, err
		}
		weight, err := strconv.ParseFloat(second, 64)
		if err != nil || !(weight > 0 && weight < 1e9) {
			return nil, fmt.Errorf("%q is not a weight", second)
		}
		total += weight
		sizes, upTo = append(sizes, size), append(upTo, total)
	}
	return func(q float64) float64 {
		i := 0
		for i < len(upTo)-1 && q*total >= upTo[i] {
			i++
		}
		return sizes[i]
	}, nil
}

// of returns the size of the send with that sequence number.
func (s Sizes) of(sequence uint32) int {
	return int(min(max(s.at(fraction(sequence)), float64(mark.MinPayloadBytes)), maxPayloadBytes))
}

// fraction hashes a sequence number to [0, 1) with splitmix64.
func fraction(sequence uint32) float64 {
	return float64(scramble(uint64(sequence))>>11) / (1 << 53)
}

// scramble maps each number to a different one that looks random. It is SplitMix64.
func scramble(n uint64) uint64 {
	z := (n + 1) * 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// String returns s in the form that ParseSizes accepts.
func (s Sizes) String() string { return s.text }

// MarshalText implements encoding.TextMarshaler.
func (s Sizes) MarshalText() ([]byte, error) { return []byte(s.text), nil }

// UnmarshalText implements encoding.TextUnmarshaler. Empty text is the zero value.
func (s *Sizes) UnmarshalText(text []byte) (err error) {
	if len(text) == 0 {
		*s = Sizes{}
		return nil
	}
	*s, err = ParseSizes(string(text))
	return err
}
