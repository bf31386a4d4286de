package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/test/cmdtest"
)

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
			server := httptest.NewServer(respond)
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
