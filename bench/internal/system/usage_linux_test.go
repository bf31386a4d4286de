package system

import (
	"math"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestUsageOfThisProcess(t *testing.T) {
	before, err := readUsage(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	// getrusage is the independent reference.
	const work = 100 * time.Millisecond
	for start, sum := ownCPU(t), 0.0; ownCPU(t)-start < work; {
		for range 1000 {
			sum += math.Sqrt(sum + 2)
		}
	}
	after, err := readUsage(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if spent := after.CPU - before.CPU; spent < work-2*clockTick || spent > work+time.Second {
		t.Errorf("%s of work cost %s", work, spent)
	}
	if after.RSSBytes < 1<<20 || after.PeakRSSBytes < after.RSSBytes/2 {
		t.Errorf("RSS %d, peak %d", after.RSSBytes, after.PeakRSSBytes)
	}
}

func ownCPU(t *testing.T) time.Duration {
	t.Helper()
	var r unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &r); err != nil {
		t.Fatal(err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
