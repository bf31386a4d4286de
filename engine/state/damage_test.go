package state

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// flushTable writes a table that overlaps all its earlier tables in the given key space.
func flushTable(t *testing.T, s *State, space byte) {
	t.Helper()
	for i := range byte(10) {
		if err := s.db.Update(func(b *pebble.Batch) error { return b.Set([]byte{space, i}, []byte("value"), nil) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
}

// damagedState returns a state with one table of idempotency keys, in which a bit is flipped
// at the given percentage of the file's length. An intact table of bodies is below level 0.
func damagedState(t *testing.T, percent uint64) (fs vfs.FS, file string) {
	t.Helper()
	fs = vfs.NewMem()
	s := openState(t, fs, Options{NoCompactions: true})
	flushTable(t, s, keys.SpaceBody)
	if err := s.db.Compact(t.Context(), []byte{keys.SpaceBody}, []byte{keys.SpaceBody + 1}); err != nil {
		t.Fatal(err)
	}
	flushTable(t, s, keys.SpaceIdempotency)
	levels, err := s.db.SSTables()
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
	file = levels[0][0].BackingSSTNum.String() + ".sst"
	f, err := fs.OpenReadWrite("state/"+file, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, at := []byte{0}, int64(levels[0][0].Size*percent/100)
	if _, err := f.ReadAt(b, at); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{b[0] ^ 1}, at); err != nil {
		t.Fatal(err)
	}
	return fs, file
}

func TestVerifyFilesNamesDamageInAnyBlock(t *testing.T) {
	for percent := uint64(0); percent < 100; percent += 5 {
		fs, file := damagedState(t, percent)
		s := openState(t, fs, Options{NoCompactions: true})
		if findings := fmt.Sprint(s.VerifyFiles()); !strings.Contains(findings, file) {
			t.Errorf("damage at %d%% of %s: %s", percent, file, findings)
		}
	}
}

// Background work that reads a damaged block neither stops the state nor runs in a loop, which
// would keep the test's clock from advancing. Tables of other keys are compacted after a pause.
func TestCompactionPausesAtDamage(t *testing.T) {
	for _, percent := range []uint64{1, 20, 60, 99} { // from the data to the footer
		synctest.Test(t, func(t *testing.T) {
			fs, _ := damagedState(t, percent)
			s := openState(t, fs, Options{Failed: func(err error) { t.Errorf("damage at %d%%: %v", percent, err) }})
			const rounds = 2 * pebbledb.MaxBackgroundErrors
			for range rounds {
				flushTable(t, s, keys.SpaceIdempotency)
				flushTable(t, s, keys.SpaceBody)
				synctest.Wait()
			}
			time.Sleep(3 * pebbledb.DamagePause) // the bubble's clock
			if n := s.Metrics().Levels[0].TablesCount; n >= rounds+rounds/2 {
				t.Errorf("damage at %d%%: %d tables in level 0 are not compacted", percent, n)
			}
			time.Sleep(rounds * pebbledb.DamagePause) // the bubble's clock
			flushTable(t, s, keys.SpaceBody)
			if n := s.Metrics().Compact.FailedCount; n > 2*rounds {
				t.Errorf("damage at %d%%: %d compactions failed in %d pauses", percent, n, rounds)
			}
			if percent == 1 && s.DamagedFiles() != 1 {
				t.Errorf("%d damaged files are known, want 1", s.DamagedFiles())
			}
		})
	}
}
