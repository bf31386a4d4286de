package jobs

import (
	"sync"
	"time"

	"github.com/harepost/harepost/engine/job"
)

// A pacer enforces the rates of jobs. It is safe for concurrent use.
type pacer struct {
	mu    sync.Mutex
	paces map[job.ID]pace
}

func newPacer() *pacer { return &pacer{paces: make(map[job.ID]pace)} }

// pace tracks the progress of a rate-limited job.
type pace struct {
	since time.Time // start of the measurement
	done  int64     // deliveries processed since then
	rate  int64     // the measurement restarts if it changes
}

// stepEvery is the intended interval between the steps of a rate-limited job.
const stepEvery = 100 * time.Millisecond

// MaxStepDeliveries bounds one step, because sends wait while it is applied. With the largest
// possible steps and 5,000 replays a second, the p99 latency of sends was three times as high.
const MaxStepDeliveries = 64

// allowance returns how many deliveries a job may process now, or 0 and when to ask again. The rate
// is measured from the first call. After a stall, the job catches up by at most one second.
func (pc *pacer) allowance(j *job.Job, now time.Time) (int, time.Time) {
	if j.RatePerSecond == 0 {
		return MaxStepDeliveries, time.Time{}
	}
	pc.mu.Lock()
	defer pc.mu.Unlock()
	p, ok := pc.paces[j.ID]
	rate := int64(j.RatePerSecond)
	if !ok || p.rate != rate || now.Before(p.since) || now.Sub(p.since)-perRate(p.done, rate) > time.Second {
		p = pace{since: now, rate: rate}
		pc.paces[j.ID] = p
	}
	// Use whole steps if the rate allows, since each step costs a command.
	step := min(max(rate*int64(stepEvery)/int64(time.Second), 1), MaxStepDeliveries)
	due := p.since.Add(perRate(p.done, rate))
	if due.After(now) {
		return 0, due
	}
	return int(step), time.Time{}
}

func (pc *pacer) charge(id job.ID, n int) {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	if p, ok := pc.paces[id]; ok {
		p.done += int64(n)
		pc.paces[id] = p
	}
}

func (pc *pacer) forget(id job.ID) {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	delete(pc.paces, id)
}

// perRate returns how long n deliveries take at rate per second.
func perRate(n, rate int64) time.Duration {
	return time.Duration(n/rate)*time.Second + time.Duration(n%rate)*time.Second/time.Duration(rate)
}
