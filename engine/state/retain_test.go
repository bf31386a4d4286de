package state

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/test/harnesstest"
)

// Retention writes only a command and a few range tombstones, and rewrites no rows.
// HAREPOST_RETAIN_N sets the number of deliveries (default 50,000). The test logs their size, the
// bytes written to drop them, and the time until Pebble is idle.
func TestRetentionWritesNextToNothing(t *testing.T) {
	harnesstest.Long(t)
	n := 50_000
	if v := os.Getenv("HAREPOST_RETAIN_N"); v != "" {
		var err error
		if n, err = strconv.Atoi(v); err != nil || n < 1000 {
			t.Fatalf("HAREPOST_RETAIN_N=%q is not a number from 1,000", v)
		}
	}
	t.Chdir(t.TempDir())
	s := openState(t, osfile.FS, Options{CacheBytes: 64 << 20, MemTableBytes: 8 << 20})
	fillFinished(t, s, n)
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	written := func() int64 { // to tables, by flushes and compactions
		s.waitQuiet(t)
		m := s.Metrics()
		total := int64(0)
		for i := range m.Levels {
			total += int64(m.Levels[i].TableBytesFlushed + m.Levels[i].TableBytesCompacted)
		}
		return total
	}
	before, held := written(), s.DiskBytes()
	begin := time.Now()
	bound := epoch.Add(48 * time.Hour).UnixMilli()
	cmd := command.AppendRetain(nil, &command.Retain{Last: 1<<64 - 1, Finished: bound, Dead: bound, Idempotency: bound})
	if err := s.Apply([]Entry{{Index: s.Applied() + 1, Command: cmd}}); err != nil {
		t.Fatal(err)
	}
	applied := time.Since(begin)
	// Without further writes, Pebble leaves level 0 as it is. A server's next scrub frees that space.
	if err := s.Scrub(t.Context()); err != nil {
		t.Fatal(err)
	}
	extra := written() - before + int64(len(cmd))
	limit := held / 4
	var left int64
	eventually(func() bool { // Pebble deletes obsolete files asynchronously
		left = s.DiskBytes()
		return left <= limit
	})
	t.Logf("%d finished deliveries, %d bytes on disk: dropped in %s (%s until idle), %d bytes written (%.4f %%), %d bytes left on disk",
		n, held, applied, time.Since(begin), extra, 100*float64(extra)/float64(held), left)
	if extra > held/100 {
		t.Errorf("%d bytes written to drop %d: more than 1 %%", extra, held)
	}
	if left > limit {
		t.Errorf("%d of %d bytes are still on disk", left, held)
	}
	if names, err := filepath.Glob("state/*.sst"); err != nil || len(names) > 20 {
		t.Errorf("%d tables are left, %v", len(names), err)
	}
}

// waitQuiet waits until Pebble has been idle for a while. Some tables may remain in level 0.
func (s *State) waitQuiet(t *testing.T) {
	t.Helper()
	quiet := 0
	idle := eventually(func() bool {
		m := s.Metrics()
		if quiet++; m.Compact.NumInProgress > 0 || m.Flush.NumInProgress > 0 || m.Table.ZombieCount > 0 {
			quiet = 0
		}
		return quiet == 100
	})
	if !idle {
		t.Fatal("Pebble did not become idle")
	}
}
