package destinations

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/scheduler"
)

// Behind describes a healthy destination that falls behind because of its limit on concurrent
// attempts.
type Behind struct {
	Since      time.Time
	Limit      int
	Configured bool // Limit is the destination's parallelism, not the server's default

	Arrivals   float64       // deliveries per second
	Throughput float64       // attempts per second
	Latency    time.Duration // mean time for which an attempt holds its slot

	Parallelism int  // a limit at which the destination would catch up, up to lane.MaxParallelism
	NeedsSlots  bool // the server's limit on attempts in flight has no space for Parallelism

	account account.ID
	name    lane.Name
}

// LimitSource returns the API's name for the origin of the limit.
func (b *Behind) LimitSource() string {
	if b.Configured {
		return "parallelism"
	}
	return "default"
}

// Command returns the command line that raises the limit. An operator's command names the account.
func (b *Behind) Command(forOperator bool) string {
	command := fmt.Sprintf("harepost destinations set %s --parallelism %d", phrase.Word(b.name.String()), b.Parallelism)
	if forOperator {
		command += " --account-id " + b.account.String()
	}
	return command
}

const (
	// A destination is behind from minLag on, and has caught up below caughtUpLag.
	minLag      = 10 * time.Second
	caughtUpLag = time.Second
	// A backlog that does not grow counts from longLag on, unless it will be gone within shortDrain.
	longLag    = time.Minute
	shortDrain = 5 * time.Minute

	// headroom multiplies the rate of arrivals, so that the suggested limit also drains the backlog.
	headroom = 1.5
	// maxMisses is how many scans in a row may find another cause before a notice ends.
	maxMisses = 2
)

// A sample is what one scan saw of a lane.
type sample struct {
	at      time.Time
	lag     time.Duration
	pending int64
	ended   uint32 // LaneView.Ended
}

// A watch follows a lane from scan to scan while it waits for its limit.
type watch struct {
	limit   int
	samples []sample // of the latest scans in a row, at most three
	misses  int
	behind  *Behind
}

// lagOf returns how long a lane's oldest delivery has been due.
func lagOf(v *scheduler.LaneView, now time.Time) time.Duration {
	if !v.Waits {
		return 0
	}
	return max(now.Sub(schedbridge.WallTime(v.OldestDue)), 0)
}

// waitsForLimit reports whether a lane is healthy, and a higher limit would start more attempts.
func waitsForLimit(v *scheduler.LaneView, cpuWait time.Duration) bool {
	isHealthy := v.Successes > 0 && v.Successes >= 9*v.Failures && !isShortOfCPU(v, cpuWait)
	return isAtOwnLimit(v) && v.Crowding.Limit < lane.MaxParallelism && (isHealthy || isFullOfJobs(v))
}

// isAtOwnLimit reports whether a lane's own limit on concurrent attempts delays it, and not the server's.
func isAtOwnLimit(v *scheduler.LaneView) bool {
	return v.Crowding.Limit > 0 && v.Crowding.Spare > v.Crowding.Limit/10
}

// isShortOfCPU reports whether much of the duration of a lane's attempts is the wait for a processor.
// cpuWait is how long goroutines wait for one. A server that is short of CPU fills every limit.
func isShortOfCPU(v *scheduler.LaneView, cpuWait time.Duration) bool { return cpuWait > v.P50/10 }

// isFullOfJobs reports whether long jobs hold nearly all of a lane's slots. Until they end, its
// results and latencies describe only the other attempts.
func isFullOfJobs(v *scheduler.LaneView) bool { return v.Long >= v.Crowding.Limit-v.Crowding.Limit/10 }

// stillHolds reports whether a notice fits the lane's present state.
func (b *Behind) stillHolds(v *scheduler.LaneView, now time.Time) bool {
	sameLimit := b.Configured && v.Limits.Parallelism == b.Limit || !b.Configured && v.Limits.Parallelism == 0
	return sameLimit && lagOf(v, now) >= caughtUpLag && (v.Reason == scheduler.Concurrency || v.Reason == scheduler.Turn)
}

// observe updates w with a scan's view of the lane, and reports whether the watch continues.
func (w *watch) observe(v *scheduler.LaneView, pending int64, cpuWait time.Duration, now time.Time) bool {
	if w.behind != nil && !w.behind.stillHolds(v, now) {
		w.behind = nil
	}
	if !waitsForLimit(v, cpuWait) {
		w.samples = nil
		w.misses++
		return w.behind != nil && w.misses <= maxMisses
	}
	next := sample{at: now, lag: lagOf(v, now), pending: pending, ended: v.Ended}
	if n := len(w.samples); n > 0 && (w.limit != v.Crowding.Limit || !next.follows(&w.samples[n-1])) {
		w.samples = nil
	}
	w.limit, w.misses = v.Crowding.Limit, 0
	if w.samples = append(w.samples[max(len(w.samples)-2, 0):], next); len(w.samples) == 3 {
		w.judge(v)
	}
	return true
}

// follows reports whether s is from the scan after previous. It is not if the clock was set, or if
// a new term has started the count of attempts again.
func (s *sample) follows(previous *sample) bool {
	passed := s.at.Sub(previous.at)
	return passed > 0 && passed <= 6*MetricsInterval && int32(s.ended-previous.ended) >= 0
}

// judge begins, updates or ends the notice from three samples.
func (w *watch) judge(v *scheduler.LaneView) {
	first, middle, last := &w.samples[0], &w.samples[1], &w.samples[2]
	seconds := last.at.Sub(first.at).Seconds()
	throughput := float64(last.ended-first.ended) / seconds
	growth := float64(last.pending-first.pending) / seconds
	arrivals := max(throughput+growth, 0)
	if throughput == 0 && !isFullOfJobs(v) {
		return
	}
	latency, factor := last.lag, 2.0 // without a throughput, only these lower bounds are known
	if throughput > 0 {
		latency, factor = time.Duration(float64(v.InFlight)/throughput*float64(time.Second)), max(headroom*arrivals/throughput, 2)
	}
	rate := v.Limits.Rate
	if q := v.Limits.Quota; q.Starts != 0 {
		rate = min(cmp.Or(rate, lane.MaxRate), float64(q.Starts)/float64(q.Seconds))
	}
	if latency > 2*v.P99 && !isFullOfJobs(v) || rate != 0 && rate < max(arrivals, 1.1*throughput) {
		w.behind = nil // the slots wait for the server, or the configured rate is too low anyway
		return
	}
	grows := last.lag >= minLag && last.lag > first.lag && first.pending < middle.pending && middle.pending < last.pending
	lasts := last.lag >= longLag && float64(last.pending) > -growth*shortDrain.Seconds()
	if !grows && !lasts {
		return // a notice stays as it is while its backlog drains
	}
	slots := float64(max(w.limit, v.InFlight)) * factor
	b := &Behind{
		Since: last.at, Limit: w.limit, Configured: v.Limits.Parallelism != 0,
		Arrivals: arrivals, Throughput: throughput, Latency: latency,
		Parallelism: roundUp(min(slots, lane.MaxParallelism)),
	}
	b.NeedsSlots = b.Parallelism > v.InFlight+v.Crowding.Spare
	if w.behind != nil {
		b.Since = w.behind.Since
	}
	w.behind = b
}

// roundUp rounds n up to an integer with at most two significant digits.
func roundUp(n float64) int {
	step := 1.0
	for n > 100*step {
		step *= 10
	}
	return int(math.Ceil(n/step) * step)
}
