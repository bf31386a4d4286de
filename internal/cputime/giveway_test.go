package cputime

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pauses reports whether the job gives way. It needs a synctest bubble.
func (j *SideJob) pauses() bool {
	began := time.Now()
	j.GiveWay(time.Millisecond)
	return time.Since(began) > 0
}

func TestSideJobPausesOnBusyProcessors(t *testing.T) {
	var isDone atomic.Bool
	var others sync.WaitGroup
	defer others.Wait()
	defer isDone.Store(true)
	for range 4 * runtime.GOMAXPROCS(0) {
		others.Go(func() {
			for !isDone.Load() { // until the runtime preempts it
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		var job SideJob
		for range 1000 { // the runtime measures only some waits
			if job.pauses() {
				return
			}
			runtime.Gosched()
		}
		t.Error("the job has not paused")
	})
}

func TestSideJobStopsPausingWhenNothingWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job := SideJob{busyAt: time.Now()}
		if !job.pauses() {
			t.Error("no pause just after the processors were busy")
		}
		for range 100 { // other programs may cause a wait
			time.Sleep(busyTime)
			if !job.pauses() {
				return
			}
		}
		t.Error("the job still pauses")
	})
}
