package events

import (
	"time"

	"github.com/harepost/harepost/scheduler"
)

// reportedBreakers tracks the lanes whose open breaker was reported. A flapping breaker is reported
// once per breakerPause.
type reportedBreakers struct {
	lanes map[scheduler.LaneKey]breakerReport
}

type breakerReport struct {
	at   time.Time // when it was reported
	open bool
	seen bool // visited by the current scan
}

const breakerPause = 10 * time.Minute

// opened notes an open breaker, and returns true if it should be reported.
func (b *reportedBreakers) opened(k scheduler.LaneKey, now time.Time) bool {
	reported, known := b.lanes[k]
	since := now.Sub(reported.at)
	switch {
	case known && (reported.open || since >= 0 && since < breakerPause):
		return false
	case b.lanes == nil:
		b.lanes = make(map[scheduler.LaneKey]breakerReport)
	}
	b.lanes[k] = breakerReport{at: now, open: true}
	return true
}

// closed notes a closed breaker, and returns true if it should be reported.
func (b *reportedBreakers) closed(k scheduler.LaneKey) bool {
	reported := b.lanes[k]
	if !reported.open {
		return false
	}
	reported.open = false
	b.lanes[k] = reported
	return true
}

// visit notes that a lane still exists.
func (b *reportedBreakers) visit(k scheduler.LaneKey) {
	if reported, known := b.lanes[k]; known {
		reported.seen = true
		b.lanes[k] = reported
	}
}

// prune ends a scan, and deletes old entries. An idle lane may be removed without its breaker ever
// closing. Only such lanes count against maxGoneLanes, so no account can fill the table for others.
func (b *reportedBreakers) prune(now time.Time) {
	gone := 0
	for k, reported := range b.lanes {
		if !reported.seen {
			gone++
		}
		since := now.Sub(reported.at)
		isOver := !reported.open && since >= breakerPause
		isSurplus := !reported.seen && gone > maxGoneLanes
		if isOver || isSurplus || since >= 24*time.Hour {
			delete(b.lanes, k)
			continue
		}
		reported.seen = false
		b.lanes[k] = reported
	}
}

// overLimit is an alarm that fires above a limit and clears at half the limit.
type overLimit struct{ over bool }

type limitChange uint8

const (
	noChange limitChange = iota
	overNow
	underNow
)

// update returns how the value n changes the alarm. A negative limit disables it.
func (o *overLimit) update(n, limit float64) limitChange {
	switch {
	case limit < 0:
		return noChange
	case !o.over && n > limit:
		o.over = true
		return overNow
	case o.over && n <= limit/2:
		o.over = false
		return underNow
	}
	return noChange
}

// deadRate counts the dead letters of the last hour, in one-minute buckets.
type deadRate struct {
	minutes [60]int
	minute  int64 // current minute since the epoch
	total   int64 // as of the last call
}

// count returns how much total has grown in the last hour.
func (d *deadRate) count(total int64, now time.Time) int {
	minute := now.Unix() / 60
	if minute < d.minute { // the clock was set back
		d.minute = minute
	}
	for range min(minute-d.minute, int64(len(d.minutes))) {
		d.minute++
		d.minutes[d.minute%int64(len(d.minutes))] = 0
	}
	d.minute = minute
	d.minutes[minute%int64(len(d.minutes))] += int(total - d.total)
	d.total = total
	sum := 0
	for _, n := range d.minutes {
		sum += n
	}
	return sum
}
