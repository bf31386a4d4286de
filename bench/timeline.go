package bench

import "time"

// A timeline counts requests per timelineStep since the receiver started.
type timeline struct {
	Began    moment   `json:"began"`
	Attempts []uint32 `json:"attempts"`
}

const (
	timelineStep = 100 * time.Millisecond
	// timelineSteps bounds a timeline to 1.8 hours. Later requests count in the last step.
	timelineSteps = 1 << 16
)

// second is the number of timeline steps in a second.
const second = int(time.Second / timelineStep)

// peak returns the highest attempt rate of any window of steps that starts between from and to.
func (l timeline) peak(from, to moment, window int) float64 {
	step := moment(timelineStep)
	first := max(int((from-l.Began)/step), 0)
	last := min(int((to-l.Began)/step), len(l.Attempts)-1)
	most := uint32(0)
	for i := first; i <= last; i++ {
		sum := uint32(0)
		for _, n := range l.Attempts[i:min(i+window, len(l.Attempts))] {
			sum += n
		}
		most = max(most, sum)
	}
	return float64(most) / (time.Duration(window) * timelineStep).Seconds()
}

// above returns the number of attempts after from that exceeded rate, summed per second.
func (l timeline) above(from moment, rate float64) (above float64) {
	for _, n := range l.seconds(from, second) {
		above += max(n-rate, 0)
	}
	return above
}

// longestAbove returns the longest period after from in which every one-second window exceeded
// rate.
func (l timeline) longestAbove(from moment, rate float64) (longest time.Duration) {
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

// seconds returns the attempts in the one-second windows that start after from, stride steps stride.
func (l timeline) seconds(from moment, stride int) (counts []float64) {
	first := max(int((from-l.Began)/moment(timelineStep))+1, 0)
	for i := first; i+second <= len(l.Attempts); i += stride {
		sum := 0.0
		for _, n := range l.Attempts[i : i+second] {
			sum += float64(n)
		}
		counts = append(counts, sum)
	}
	return counts
}
