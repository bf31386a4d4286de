package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/test/cmdtest"
)

// emptyBackupCmd returns a command whose server calls first and then sends a valid, empty backup.
func emptyBackupCmd(t *testing.T, first func() error) *BackupCmd {
	t.Helper()
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		err := first()
		b, writeErr := backup.NewWriter(w, backup.Manifest{})
		if writeErr == nil {
			writeErr = b.Close()
		}
		if err := errors.Join(err, writeErr); err != nil {
			t.Error(err)
		}
	})))
	t.Cleanup(server.Close)
	return &BackupCmd{AdminFlags: remote.AdminFlags{Flags: remote.Flags{URL: server.URL, Timeout: time.Minute}, AdminToken: "token"}}
}

// If the output name is taken during the download, the command reports only that error.
func TestBackupReportsNameTakenDuringDownload(t *testing.T) {
	file := filepath.Join(t.TempDir(), "x.tar")
	c := emptyBackupCmd(t, func() error { return os.Mkdir(file, 0o700) })
	c.File = file
	err := c.Run(&terminal.Shell{Ctx: t.Context(), Out: io.Discard})
	if exit.StatusOf(err) != exit.Failed || strings.Contains(err.Error(), "already closed") || !strings.Contains(err.Error(), "file exists") {
		t.Errorf("status %d: %v", exit.StatusOf(err), err)
	}
}

// A killed backup leaves a temporary file, which may be large and contain secrets. The next backup
// to the same name removes it, but keeps the files of running backups and files with similar names.
func TestBackupRemovesLeftoversOfKilledBackup(t *testing.T) {
	c := emptyBackupCmd(t, func() error { return nil })
	dir := t.TempDir()
	file := filepath.Join(dir, "x.tar")
	// Closing the file releases its lock, as killing the process would.
	left, err := createUnfinished(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := left.Close(); err != nil {
		t.Fatal(err)
	}
	busy, err := createUnfinished(file)
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	if _, err := os.Stat(left.Name()); err == nil {
		t.Errorf("%s was not removed", left.Name())
	}
	keep := map[string]bool{"x.tar": true, filepath.Base(busy.Name()): true}
	for _, name := range []string{".x.tar.1", ".x.tar.unfinished-", ".x.tar.unfinished-1a", ".y.tar.unfinished-1", "x.tar.unfinished-1", ".ax.tar.unfinished-1"} {
		cmdtest.WriteFile(t, filepath.Join(dir, name), nil)
		keep[name] = true
	}
	if err := os.Mkdir(filepath.Join(dir, ".x.tar.unfinished-2"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(busy.Name(), filepath.Join(dir, ".x.tar.unfinished-3")); err != nil {
		t.Fatal(err)
	}
	keep[".x.tar.unfinished-2"], keep[".x.tar.unfinished-3"] = true, true
	cmdtest.WriteFile(t, filepath.Join(dir, ".x.tar.unfinished-4"), []byte("left"))

	c.File, c.Force = file, true
	for range 2 {
		if err := c.Run(&terminal.Shell{Ctx: t.Context(), Out: io.Discard}); err != nil {
			t.Fatal(err)
		}
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	if want := slices.Sorted(maps.Keys(keep)); !slices.Equal(names, want) {
		t.Errorf("files are %q, want %q", names, want)
	}
}

// A directory is refused as the output file before any request is made, even with --force.
func TestBackupRefusesDirectoryBeforeDownload(t *testing.T) {
	asked := 0
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked++ }))
	defer server.Close()
	t.Setenv("HAREPOST_URL", server.URL)
	t.Setenv("HAREPOST_ADMIN_TOKEN", "test-token")
	dir := t.TempDir()
	for _, args := range [][]string{{"backup", dir}, {"backup", "--force", dir}, {"backup", "--force", filepath.Join(dir, "absent", "x.tar")}} {
		status, _, stderr := runHere(t, args...)
		if status == exit.OK || asked != 0 || strings.Count(stderr, "\n") > 2 || strings.Contains(stderr, "already closed") {
			t.Errorf("%q: status %d after %d requests\n%s", args, status, asked, stderr)
		}
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 0 {
		t.Errorf("leftover files: %v, %v", entries, err)
	}
}

// An incomplete download leaves no file and does not change the previous backup.
func TestIncompleteBackupLeavesNoFile(t *testing.T) {
	var whole bytes.Buffer
	w, err := backup.NewWriter(&whole, backup.Manifest{Index: 7})
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Repeat("x", 100_000)
	if err := errors.Join(w.Add("state/a", int64(len(text)), strings.NewReader(text)), w.Close()); err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(whole.Bytes())
	flipped[50_000] ^= 4
	responses := map[string]http.HandlerFunc{
		"cut off, as if it were complete": func(w http.ResponseWriter, _ *http.Request) { w.Write(whole.Bytes()[:50_000]) },
		"broken off": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", fmt.Sprint(whole.Len()))
			w.Write(whole.Bytes()[:50_000])
		},
		"flipped": func(w http.ResponseWriter, _ *http.Request) { w.Write(flipped) },
		"refused": func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusConflict)
			io.WriteString(w, `{"error":"a backup is already running"}`)
		},
	}
	for name, respond := range responses {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(cmdtest.AsHarepost(respond))
			defer server.Close()
			dir := t.TempDir()
			old := filepath.Join(dir, "old.tar")
			cmdtest.WriteFile(t, old, []byte("the old one"))
			for _, args := range [][]string{{"backup", filepath.Join(dir, "new.tar")}, {"backup", "--force", old}} {
				var out, errOut bytes.Buffer
				sh := &terminal.Shell{Ctx: context.Background(), In: strings.NewReader(""), Out: &out, Err: &errOut}
				t.Setenv("HAREPOST_URL", server.URL)
				t.Setenv("HAREPOST_ADMIN_TOKEN", "test-token")
				if status := run(sh, args); status == exit.OK {
					t.Errorf("%q: status 0\n%s", args, out.String())
				}
				t.Log(strings.TrimSpace(errOut.String()))
			}
			entries, err := os.ReadDir(dir)
			if err != nil || len(entries) != 1 {
				t.Errorf("leftover files: %v, %v", entries, err)
			}
			if b, _ := os.ReadFile(old); string(b) != "the old one" {
				t.Errorf("the old backup is now %d bytes", len(b))
			}
		})
	}
}
