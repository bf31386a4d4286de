package wal

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/randtest"
)

// countIntact counts the entries that ReadIntact returns, and checks their content and order.
func countIntact(t *testing.T, m image, appended []Entry) (n int, end End) {
	t.Helper()
	var last Index
	end, err := ReadIntact(m.disk(t), testDir, 0, func(e Entry) error {
		if e.Index <= last || int(e.Index) > len(appended) || !sameEntry(e, appended[e.Index-1]) {
			t.Fatalf("entry %d, after %d, is not the one that was appended", e.Index, last)
		}
		n, last = n+1, e.Index
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n, end
}

func TestReadIntactLosesOnlyTheDamagedFrame(t *testing.T) {
	rng := randtest.Source(t)
	built, appended, _ := builtLog(t, rng)
	for range times(t, 300) {
		m := built.clone()
		name, at, _ := m.flip(t, rng)
		want := len(appended)
		if name != metaName {
			for _, f := range built.frames(t, name) {
				if f.off <= int64(at) && int64(at) < f.end() {
					want -= int(f.count)
				}
			}
		}
		if n, end := countIntact(t, m, appended); n < want || end != (End{Next: Index(len(appended) + 1)}) {
			t.Fatalf("%s at %d: %d of %d entries, want at least %d; end %+v", name, at, n, len(appended), want, end)
		}
	}
}

func TestReadIntactReportsUnknownEnd(t *testing.T) {
	built, appended, _ := builtLog(t, randtest.Source(t))
	m := built.clone()
	delete(m, metaName)
	if n, end := countIntact(t, m, appended); n != len(appended) || !end.Unknown {
		t.Errorf("without meta: %d of %d entries, end %+v", n, len(appended), end)
	}
	report, err := Verify(built.disk(t), testDir)
	if err != nil {
		t.Fatal(err)
	}
	newest := report.Segments[len(report.Segments)-1]
	delete(built, newest.Name)
	if n, end := countIntact(t, built, appended); Index(n) != newest.First-1 || !end.Unknown {
		t.Errorf("without %s: %d entries, end %+v", newest.Name, n, end)
	}
}

func TestCreateAtContinuesAfterAppliedIndex(t *testing.T) {
	fs := vfs.NewCrashableMem()
	if err := CreateAt(fs, testDir, 42); err != nil {
		t.Fatal(err)
	}
	mustClose(t, mustOpen(t, Options{FS: fs.CrashClone(vfs.CrashCloneCfg{}), AppliedIndex: 41}))
	if err := CreateAt(fs, testDir, 7); err == nil {
		t.Error("an existing log was replaced")
	}
}
