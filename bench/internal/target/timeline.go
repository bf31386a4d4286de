package target

import (
	"time"

	"github.com/harepost/harepost/bench/internal/clock"
)

// A Timeline counts requests per timelineStep since the receiver started.
type Timeline struct {
	Began    clock.Moment `json:"began"`
	Attempts []uint32     `json:"attempts"`
}

const (
	timelineStep = 100 * time.Millisecond
	// timelineSteps bounds a timeline to 1.8 hours. Later requests count in the last step.
	timelineSteps = 1 << 16
)

// StepsPerSecond is the number of timeline steps in a second.
const StepsPerSecond = int(time.Second / timelineStep)

// Peak returns the highest attempt rate of any window of steps that starts between from and to.
func (l Timeline) Peak(from, to clock.Moment, window int) float64 {
	step := clock.Moment(timelineStep)
	first := max(int((from-l.Began)/step), 0)
	last := min(int((to-l.Began)/step), len(l.Attempts)-1)
	high := uint32(0)
	for i := first; i <= last; i++ {
		sum := uint32(0)
		for _, n := range l.Attempts[i:min(i+window, len(l.Attempts))] {
			sum += n
		}
		high = max(high, sum)
	}
	return float64(high) / (time.Duration(window) * timelineStep).Seconds()
}

// Above returns the number of attempts after from that exceeded rate, summed per second.
func (l Timeline) Above(from clock.Moment, rate float64) (above float64) {
	for _, n := range l.seconds(from, StepsPerSecond) {
		above += max(n-rate, 0)
	}
	return above
}

// LongestAbove returns the longest period after from in which every one-second window exceeded
// rate.
func (l Timeline) LongestAbove(from clock.Moment, rate float64) (longest time.Duration) {
	run := 0
	for _, n := range l.seconds(from, 1) {
		if n <= rate {
			run = 0
			continue
		}
		run++
		longest = max(longest, time.Duration(run-1)*timelineStep+time.Second)
	}
	return longest
}

// seconds returns the attempts in the one-second windows that start after from, stride steps
// stride.
func (l Timeline) seconds(from clock.Moment, stride int) (counts []float64) {
	first := max(int((from-l.Began)/clock.Moment(timelineStep))+1, 0)
	for i := first; i+StepsPerSecond <= len(l.Attempts); i += stride {
		sum := 0.0
		for _, n := range l.Attempts[i : i+StepsPerSecond] {
			sum += float64(n)
		}
		counts = append(counts, sum)
	}
	return counts
}
