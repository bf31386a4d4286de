package view

import (
	"fmt"
	"math"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

// WeekLines describes the week of a destination or an endpoint. If only a part of the week was
// counted, the first line says since when.
func WeekLines(s *client.Stats, now time.Time) (lines []string) {
	if len(s.Buckets) > 0 && !s.CountedSince.Before(s.Buckets[0].Start) {
		lines = append(lines, "counted only since "+terminal.MomentText(&s.CountedSince, now))
	}
	t := &s.Totals
	lines = append(lines, fmt.Sprintf("%s accepted, %s delivered, %s failed, %s", phrase.Count(t.Accepted),
		phrase.Count(t.Delivered), phrase.Count(t.Failed), phrase.Plural(t.FailedAttempts, "failed attempt", "failed attempts")))
	if t.SuccessRate != nil {
		percent := math.Floor(*t.SuccessRate*1000) / 10 // rounded down, so that 100 % means all
		lines = append(lines, fmt.Sprintf("%g %% of the attempts succeeded; latency p50 %s, p99 %s", percent, MillisText(t.P50MS), MillisText(t.P99MS)))
	}
	return lines
}

// MillisText formats a number of milliseconds, or "-" for nil.
func MillisText(ms *float64) string {
	if ms == nil {
		return "-"
	}
	return phrase.Duration(time.Duration(*ms * float64(time.Millisecond)))
}
