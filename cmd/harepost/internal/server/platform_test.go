package server

import (
	"log/slog"
	"strings"
	"testing"
)

func TestOnlyWindowsWarnsOfDurability(t *testing.T) {
	for system, want := range map[string]bool{"windows": true, "linux": false, "darwin": false} {
		var out strings.Builder
		warnOfPlatform(slog.New(slog.NewTextHandler(&out, nil)), system)
		if got := strings.Contains(out.String(), `WARN msg="durability is untested`); got != want {
			t.Errorf("%s: logged %q", system, out.String())
		}
	}
}
