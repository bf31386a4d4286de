package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/wal"
)

// The data directory holds payloads and key hashes, so only its owner may access it, even if it was
// created with wider permissions.
func TestDataDirIsAccessibleToOwnerOnly(t *testing.T) {
	fresh := filepath.Join(t.TempDir(), "a", "b")
	open := t.TempDir()
	if err := os.Chmod(open, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{fresh, open} {
		for range 2 { // the second call finds existing directories
			if err := Prepare(dir); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range []string{WAL, State} {
			info, err := os.Stat(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if mode := info.Mode().Perm(); mode != 0o700 {
				t.Errorf("%s/%s has mode %v, want access for the owner only", dir, name, mode)
			}
		}
	}
}

func TestAdviceQuotesAPathThatAShellWouldSplit(t *testing.T) {
	for dir, word := range map[string]string{"/srv/new data": "'/srv/new data'", "/srv/data": "/srv/data"} {
		for _, cause := range []error{errors.New("unknown"), &wal.CorruptionError{}, pebble.ErrCorruption} {
			if advice := ExplainOpen(dir, cause).Error(); !strings.Contains(advice, "`harepost check --data-dir "+word+"`") {
				t.Errorf("the advice for %T: %s", cause, advice)
			}
		}
		if advice := DamageAdvice(dir, true); !strings.Contains(advice, "`harepost salvage "+word+" NEW_DIR`") {
			t.Errorf("the advice for damage: %s", advice)
		}
	}
}
