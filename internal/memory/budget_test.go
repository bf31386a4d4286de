package memory

import (
	"math"
	"runtime/debug"
	"testing"
)

const none = math.MaxInt64

func softLimit() int64 { return debug.SetMemoryLimit(-1) }

func keepSoftLimit(t *testing.T) {
	before := softLimit()
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
}

func TestDivision(t *testing.T) {
	for _, c := range []struct {
		name                    string
		opts                    Options
		limit, needed, reserved int64
		wantGo, wantScripts     int64
		isShort                 bool
	}{
		{"no budget", Options{}, 0, 100, 500, none, none, false},
		{"no children", Options{}, 1600, 100, 0, 1440, 700, false},
		{"children", Options{}, 1600, 100, 500, 940, 700, false},
		{"a stated budget", Options{StatedBytes: 1600}, 0, 100, 0, 1440, 700, false},
		{"one below the limit", Options{StatedBytes: 1600}, 3200, 100, 0, 1440, 700, false},
		{"one above the limit", Options{StatedBytes: 3200}, 1600, 100, 0, 1440, 700, false},
		{"a large server", Options{OtherChildBytes: 100}, 1600, 1000, 500, 1000, 340, true},
		{"a server above the budget", Options{}, 1600, 2000, 0, 1440, 0, true},
		{"a stated number of processes", Options{FavorScripts: true}, 1600, 100, 0, 1440, 1040, false},
		{"GOMEMLIMIT", Options{MaxGoBytes: 1400}, 1600, 100, 0, 1400, 700, false},
		{"GOMEMLIMIT and children", Options{MaxGoBytes: 1400}, 1600, 100, 500, 940, 700, false},
		{"GOMEMLIMIT above the limit", Options{MaxGoBytes: 2000}, 1600, 100, 0, 1440, 700, false},
		{"GOMEMLIMIT alone", Options{MaxGoBytes: 1400}, 0, 100, 500, 1400, none, false},
		{"GOMEMLIMIT=off", Options{MaxGoBytes: none}, 1600, 100, 500, none, 700, false},
	} {
		d := Division{LimitBytes: c.limit, NeededBytes: c.needed, ReservedBytes: c.reserved}
		if c.opts.divide(&d); d.GoBytes != c.wantGo || d.ScriptBytes != c.wantScripts || d.IsShort() != c.isShort {
			t.Errorf("%s: %+v; want %d for Go and %d for scripts, short: %t", c.name, d, c.wantGo, c.wantScripts, c.isShort)
		}
	}
}

var garbage []byte

func TestReserveReturnsTheServersGarbageBeforeTheChildStarts(t *testing.T) {
	keepSoftLimit(t)
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	b := NewBudget(Options{StatedBytes: 1000 << 20})
	garbage = make([]byte, 300<<20)
	garbage = nil
	release := b.Reserve(700 << 20)
	if _, held := measure(); softLimit() != 200<<20 || held > 200<<20 {
		t.Errorf("beside the child, Go's limit is %d, and it holds %d", softLimit(), held)
	}
	if release(); softLimit() != 900<<20 {
		t.Errorf("after the child, Go's limit is %d", softLimit())
	}
}
