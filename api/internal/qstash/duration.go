package qstash

import (
	"bytes"
	"strconv"
	"time"

	"github.com/harepost/harepost/api/internal/problem"
)

const day = 24 * time.Hour

// readDuration reads a duration such as 90s or 1d10h30m, and checks its range.
func readDuration(field string, value []byte, lowest, highest time.Duration) (time.Duration, error) {
	d, ok := parseDuration(value)
	if !ok || d < lowest || d > highest {
		return 0, problem.Invalid(field, problem.Quote(value),
			"a duration from "+formatDuration(lowest)+" to "+formatDuration(highest)+", with units as in 90s or 1d10h30m")
	}
	return d, nil
}

// parseDuration is time.ParseDuration with days, rounded to milliseconds. It refuses a sign.
func parseDuration(text []byte) (d time.Duration, ok bool) {
	const maxDays = 10_000 // keeps the sum from overflowing
	if len(text) == 0 || bytes.ContainsAny(text, "+-") {
		return 0, false
	}
	if number, rest, found := bytes.Cut(text, []byte("d")); found {
		days, err := strconv.ParseFloat(string(number), 64)
		if err != nil || !(days <= maxDays) {
			return 0, false
		}
		d, text = time.Duration(days*float64(day)), rest
	}
	if len(text) > 0 {
		rest, err := time.ParseDuration(string(text))
		if err != nil || rest > maxDays*day {
			return 0, false
		}
		d += rest
	}
	return d.Round(time.Millisecond), true
}

// formatDuration returns d in the largest unit that divides it.
func formatDuration(d time.Duration) string {
	for i, unit := range [...]time.Duration{day, time.Hour, time.Minute} {
		if d >= unit && d%unit == 0 {
			return strconv.FormatInt(int64(d/unit), 10) + "dhm"[i:i+1]
		}
	}
	return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) + "s"
}
