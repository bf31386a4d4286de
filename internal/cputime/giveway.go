package cputime

import "time"

const (
	// The processors are busy for busyTime after a tenth of the goroutines have waited busyWait for one.
	busyWait = 500 * time.Microsecond
	busyTime = 250 * time.Millisecond
)

// A SideJob lets long work give way to the rest of the process. The zero value is ready for use by one goroutine.
type SideJob struct {
	waits  Waits
	busyAt time.Time
}

// GiveWay sleeps for pause if the processors are busy. Go has no priorities, so a side job would take a whole one.
func (j *SideJob) GiveWay(pause time.Duration) {
	if j.waits.Quantile(0.9) >= busyWait {
		j.busyAt = time.Now()
	}
	if time.Since(j.busyAt) < busyTime {
		time.Sleep(pause)
	}
}
