package offline

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/engine/seal"
)

// Keys without a given id get different ids on the same day, so that a file may have both.
func TestKeysOfOneDayHaveDifferentIDs(t *testing.T) {
	t.Parallel()
	newKey := func() string {
		t.Helper()
		status, line, stderr := runHere(t, "encryption-key")
		if status != exit.OK || !strings.HasPrefix(line, "k20") {
			t.Fatalf("status %d: %s%s", status, line, stderr)
		}
		return line
	}
	older, newer := newKey(), newKey()
	name, _, _ := strings.Cut(newer, ":")
	if k, err := seal.ParseKeyring([]byte(newer + older)); err != nil || k.Active() != name {
		t.Errorf("%v; want %s to be the active one", err, name)
	}
}
