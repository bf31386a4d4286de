package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

// A directory is refused as the output file before any request is made, even with --force.
func TestBackupRefusesDirectoryBeforeDownload(t *testing.T) {
	asked := 0
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked++ }))
	defer server.Close()
	t.Setenv("HAREPOST_URL", server.URL)
	t.Setenv("HAREPOST_ADMIN_TOKEN", testAdminToken)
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
