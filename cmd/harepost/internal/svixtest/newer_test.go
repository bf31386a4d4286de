package svixtest

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/offline"
	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/wal"
)

// A later release has put its protocol into effect, and written a command of its own.
func TestNewerDataNamesTheReleaseThatItNeeds(t *testing.T) {
	s, _ := serve(t)
	s.stop()
	appendToLog(t, filepath.Join(s.dir, "wal"), command.AppendUseProtocol(nil, engine.Protocol+1, "9.1.0"), []byte{1, 250})
	file := backupOf(t, s.dir)

	var out harness.Output
	sh := &terminal.Shell{Ctx: t.Context(), Out: &out, Err: &out}
	cmd, err := server.ParseFlags("--listen", s.address, "--data-dir", s.dir)
	must.NoError(t, err)
	cfg, err := cmd.Load(&out)
	must.NoError(t, err)
	_, started := server.Open(t.Context(), cfg)
	for name, err := range map[string]error{
		"serve":   started,
		"check":   (&offline.CheckCmd{Path: s.dir}).Run(sh),
		"salvage": (&offline.SalvageCmd{Dir: s.dir, NewDir: filepath.Join(t.TempDir(), "new")}).Run(sh),

		"check of a backup": (&offline.CheckCmd{Path: file}).Run(sh),
		"restore":           (&offline.RestoreCmd{File: file, Dir: filepath.Join(t.TempDir(), "new")}).Run(sh),
	} {
		if err == nil || !strings.Contains(err.Error(), "needs harepost 9.1.0 or later") || strings.Contains(err.Error(), "harepost check") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if strings.Contains(out.String(), "damaged") {
		t.Errorf("the output speaks of damage:\n%s", out.String())
	}
}

// backupOf writes the log and the state of a stopped server to a backup, and returns its path.
func backupOf(t *testing.T, dir string) string {
	t.Helper()
	var archive bytes.Buffer
	w, err := backup.NewWriter(&archive, backup.Manifest{})
	must.NoError(t, err)
	for _, part := range []string{"state", "wal"} {
		files, err := os.ReadDir(filepath.Join(dir, part))
		must.NoError(t, err)
		for _, f := range files {
			content, err := os.ReadFile(filepath.Join(dir, part, f.Name()))
			must.NoError(t, err)
			must.NoError(t, w.Add(part+"/"+f.Name(), int64(len(content)), bytes.NewReader(content)))
		}
	}
	must.NoError(t, w.Close())
	path := filepath.Join(t.TempDir(), "backup.tar")
	must.NoError(t, os.WriteFile(path, archive.Bytes(), 0o600))
	return path
}

func appendToLog(t *testing.T, dir string, commands ...[]byte) {
	t.Helper()
	log, err := wal.Open(dir, wal.Options{Committed: func([]wal.Entry) {}, Logger: slog.New(slog.DiscardHandler)})
	must.NoError(t, err)
	for _, cmd := range commands {
		must.NoError(t, log.Append(wal.Entry{Term: 1, Data: cmd}))
	}
	must.NoError(t, log.Close())
}
