package engine

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/must"
)

// Each case gives the origins of the states in a data directory, before and after a start.
func TestStartDeletesOnlyAReplacedState(t *testing.T) {
	t.Parallel()
	type origins = map[string]string
	for _, c := range []struct {
		name          string
		inCluster     bool
		before, after origins
	}{
		{
			name:   "one state",
			before: origins{stateDir: "own"},
			after:  origins{stateDir: "own"},
		},
		{
			name:   "moved aside",
			before: origins{oldStateDir: "own"},
			after:  origins{oldStateDir: "own"},
		},
		{
			name:   "a single server adopts nothing",
			before: origins{stateDir: "own", newStateDir: "copied"},
			after:  origins{stateDir: "own", newStateDir: "copied"},
		},
		{
			name: "replacement beside a copy", inCluster: true,
			before: origins{stateDir: "own", oldStateDir: "copied", newStateDir: "received"},
			after:  origins{stateDir: "received", oldStateDir: "copied"},
		},
		{
			name: "0.8.0 stopped between its renames", inCluster: true,
			before: origins{oldStateDir: "own", newStateDir: "received"},
			after:  origins{oldStateDir: "own", stateDir: "received"},
		},
		{
			name: "0.8.0 stopped after its renames", inCluster: true,
			before: origins{oldStateDir: "own", stateDir: "received"},
			after:  origins{oldStateDir: "own", stateDir: "received"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			fs := vfs.NewMem()
			for dir, origin := range c.before {
				must.NoError(t, fs.MkdirAll(fs.PathJoin("data", dir, origin), 0o700))
			}
			for range 2 {
				log := logOfStart(t, fs, c.inCluster)
				for dir, origin := range c.after {
					_, err := fs.Stat(fs.PathJoin("data", dir, origin))
					must.NoError(t, err)
				}
				for _, dir := range []string{oldStateDir, newStateDir} {
					_, unused := c.after[dir]
					must.Equal(t, "a warning names "+dir, strings.Contains(log, dir), unused)
				}
			}
		})
	}
}

// logOfStart opens and closes an engine, and returns its warnings.
func logOfStart(t *testing.T, fs vfs.FS, inCluster bool) string {
	t.Helper()
	var log bytes.Buffer
	o := testOptions(t, fs)
	o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	if inCluster {
		o.Replica = newSharedLog(1).member()
	}
	must.NoError(t, openEngine(t, o).Close())
	return log.String()
}
