package bench

import (
	"crypto/rand"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/harness/harnesstest"
)

func TestCPUOfStat(t *testing.T) {
	check := func(stat string, want time.Duration) {
		t.Helper()
		if got, err := cpuOfStat([]byte(stat)); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", stat, got, err, want)
		}
	}
	check("7 (a) S 1 7 7 0 -1 4 100 0 0 0 150 50 0 0 20", 2*time.Second)
	check("7 (a ) S 9 (b) S 1 7 7 0 -1 4 100 0 0 0 1 2 0 0 20", 30*time.Millisecond)
	for _, bad := range []string{"", "7 (a) S 1", "7 (a) S 1 7 7 0 -1 4 100 0 0 0 x 50 0 0"} {
		if got, err := cpuOfStat([]byte(bad)); err == nil {
			t.Errorf("%q: %s", bad, got)
		}
	}
}

func TestWrittenOfStat(t *testing.T) {
	got, err := writtenOfStat([]byte("  120 3 4096 50   80 20 2048 70 0 90 120 0 0 0 0 10 5\n"))
	if err != nil || got != 2048*512 {
		t.Errorf("%d, %v; want %d", got, err, 2048*512)
	}
	for _, bad := range []string{"", "1 2 3 4 5 6", "1 2 3 4 5 6 x"} {
		if got, err := writtenOfStat([]byte(bad)); err == nil {
			t.Errorf("%q: %d", bad, got)
		}
	}
}

// Other processes may write too, so the test checks only a lower bound.
func TestDiskCountsWhatIsFlushed(t *testing.T) {
	d := findDisk(t.TempDir())
	if d.name == "" {
		harnesstest.Missing(t, "set TMPDIR to a directory on a disk: no block device is known of %s", d.dir)
	}
	before, err := d.writtenBytes()
	if err != nil {
		t.Fatal(err)
	}
	const size = 4 << 20
	noise := make([]byte, size)
	if _, err := rand.Read(noise); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(d.dir, "noise"), noise, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := d.flush(); err != nil {
		t.Fatal(err)
	}
	after, err := d.writtenBytes()
	if err != nil || after < before+size {
		t.Errorf("the disk wrote %d bytes more after %d were flushed, %v", after-before, size, err)
	}
}

func TestMedian(t *testing.T) {
	check := func(want float64, values ...float64) {
		t.Helper()
		if got := median(values); got != want {
			t.Errorf("median of %v is %g, want %g", values, got, want)
		}
	}
	check(0)
	check(2, 3, 1, 2)
	check(2.5, 4, 1)
}

func TestLatencyHistogram(t *testing.T) {
	r := newLatencyRecorder()
	for ms := range 1000 {
		r.record(uint32(ms), time.Duration(ms+1)*time.Millisecond)
	}
	r.record(0, 0)
	r.record(0, 100*longestLatency) // clamped, not dropped
	s := r.distribution()
	near := func(name string, got, want float64) {
		if math.Abs(got-want) > want/100 {
			t.Errorf("%s is %.3f ms, want %.3f", name, got, want)
		}
	}
	near("p50", quantile(s, 50), 500)
	near("p99", quantile(s, 99), 990)
	near("max", s.MaxMS, float64(longestLatency.Milliseconds()))
	if s.Count != 1002 {
		t.Errorf("%d recorded, want 1,002", s.Count)
	}
}
