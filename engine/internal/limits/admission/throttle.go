package admission

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/internal/cputime"
)

// A throttle delays sends while accepting them starves deliveries of CPU. Accepting is much cheaper
// than delivering, so fast senders on a busy machine would build a backlog. That backlog would
// spill to disk, where it costs even more.
//
// Throttling starts when many in-memory deliveries await their first attempt and runnable
// goroutines wait for a processor. With CPU to spare, a burst is accepted at full speed. The gate
// pauses only the accounts that have more than an equal part of throttleLow.
//
// Each period of throttling is a trial. If the processors become idle or the backlog does not
// shrink, sends were not the cause. They resume, and the next trial is delayed with exponential
// backoff. Deliveries to slow or failing URLs do not count, since each useless trial would delay
// all sends by 50 ms.
//
// The throttle's timer runs only while the backlog is large.
type throttle struct {
	gate     *Gate
	ctx      context.Context
	backlog  func() (deliveries, accounts int)
	inMemory func(account.ID) int // deliveries of an account that wait in memory for their first attempt
	ticking  atomic.Bool          // tick is running or scheduled
	limit    atomic.Int64         // accounts with more in-memory deliveries are paused; 0 means no limit

	// Owned by tick.
	state throttling
	waits cputime.Waits
}

// Throttling starts above throttleHigh waiting deliveries and stops at throttleLow.
var (
	throttleHigh = maxBacklog(runtime.GOMAXPROCS(0))
	throttleLow  = throttleHigh / 2
)

// maxBacklog returns the backlog at which throttling starts. Half of it keeps the processors busy
// for more than a tick. A longer backlog only adds latency, and its deliveries have left the CPU's
// caches by the time of their attempt.
func maxBacklog(processors int) int { return 1024 * min(max(processors, 2), 8) }

const (
	throttleTick = 10 * time.Millisecond
	// If the median scheduling latency in a tick exceeds throttleWait, the processors count as busy
	// for throttleBusy.
	throttleWait = 100 * time.Microsecond
	throttleBusy = 100 * time.Millisecond
	// A backlog that falls by fastDrainPerTick is worth waiting for even if the processors look
	// free. Giving up would send it through the disk queue, which halves the delivery rate.
	fastDrainPerTick = 100
	// A trial lasts throttleTrial, and must shrink the backlog by 1/throttlePart. Sends are then
	// admitted for throttleOpen. A trial is shorter than gateWait, so queued sends do not time out.
	throttleTrial = 500 * time.Millisecond
	throttlePart  = 64
	throttleOpen  = 50 * time.Millisecond
	// The pause after a failed trial doubles from minThrottlePause to maxThrottlePause.
	minThrottlePause = time.Second
	maxThrottlePause = 30 * time.Second
)

// throttling is the throttle's state machine.
type throttling struct {
	waiting  int       // deliveries at the previous tick
	busyAt   time.Time // when the processors were last seen busy
	holding  bool
	trialEnd time.Time // end of the current trial
	goal     int       // the trial fails if more deliveries are waiting at its end
	pause    time.Duration
	until    time.Time // earliest start of the next trial
}

// hold reports whether to throttle sends now. waiting is the number of deliveries without an
// attempt, and wait is the median scheduling latency.
func (t *throttling) hold(now time.Time, waiting int, wait time.Duration) bool {
	draining := t.holding && t.waiting-waiting >= fastDrainPerTick
	t.waiting = waiting
	if wait > throttleWait || draining {
		t.busyAt = now
	}
	busy := now.Sub(t.busyAt) < throttleBusy
	switch {
	case !t.holding:
		if waiting > throttleHigh && busy && !now.Before(t.until) {
			t.holding = true
			t.trialEnd, t.goal = now.Add(throttleTrial), waiting-waiting/throttlePart
		}
	case waiting <= throttleLow:
		t.holding, t.pause = false, 0
	case !busy, !now.Before(t.trialEnd) && waiting > t.goal:
		t.holding = false
		t.pause = min(max(2*t.pause, minThrottlePause), maxThrottlePause)
		t.until = now.Add(t.pause)
	case !now.Before(t.trialEnd):
		t.holding, t.until = false, now.Add(throttleOpen)
	}
	return t.holding
}

// watch starts the throttle's timer if enough deliveries are waiting.
func (t *throttle) watch(waiting int) {
	if waiting > throttleHigh && !t.ticking.Swap(true) {
		t.waits.Quantile(0.5) // discard earlier samples
		time.AfterFunc(throttleTick, t.tick)
	}
}

// holds reports whether an account's sends are throttled.
func (t *throttle) holds(a account.ID) bool {
	limit := int(t.limit.Load())
	return limit > 0 && t.inMemory(a) > limit
}

// tick updates the gate, and reschedules itself until the backlog is small or the engine stops.
func (t *throttle) tick() {
	waiting, accounts := t.backlog()
	hold := t.state.hold(time.Now(), waiting, t.waits.Quantile(0.5))
	stopped := t.ctx.Err() != nil
	limit := 0
	if hold && !stopped {
		limit = max(throttleLow/max(accounts, 1), 1)
	}
	if t.limit.Swap(int64(limit)) > 0 || limit > 0 {
		t.gate.pauseAbove(limit)
	}
	if waiting <= throttleLow || stopped {
		t.ticking.Store(false)
		return
	}
	time.AfterFunc(throttleTick, t.tick)
}
