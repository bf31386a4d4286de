package e2e

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
)

func TestDistArchiveIsCompleteAndReportsVersion(t *testing.T) {
	harnesstest.Need(t, "sh", "tar", "sha256sum")
	out := t.TempDir()
	run := func(dir, script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = append(harness.Environment(), "LC_ALL=C", "OUT="+out,
			"PLATFORMS=linux/"+runtime.GOARCH, "VERSION=v1.2.0", "COMMIT="+exampleCommit)
		text, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, text)
		}
		return strings.Join(strings.Fields(string(text)), " ")
	}
	run(out, "touch harepost_1.1.0_linux_amd64.tar.gz") // an earlier run's archive must not be listed
	// With the tests' settings for cgo and PGO, the packages are in the build cache.
	run("../..", `CGO_ENABLED=$(go env CGO_ENABLED) PGO=off tools/dist.sh "$OUT"`)

	name := "harepost_1.2.0_linux_" + runtime.GOARCH
	if got := run(out, "sha256sum -c SHA256SUMS"); got != name+".tar.gz: OK" {
		t.Errorf("checksums: %s", got)
	}
	run(out, "tar -xzf "+name+".tar.gz")
	dir := filepath.Join(out, name)
	const files = "CHANGELOG.md LICENSE README.md completions/harepost.bash completions/harepost.fish " +
		"completions/harepost.zsh harepost harepost.service"
	if got := run(dir, "find * -type f -size +0 | sort"); got != files {
		t.Errorf("the archive has %s, want %s", got, files)
	}
	if got := run(dir, "./harepost version"); !strings.HasPrefix(got, "harepost 1.2.0 0123456789ab (") {
		t.Errorf("version: %s", got)
	}

	s := newServer(t)
	s.Program = []string{filepath.Join(dir, "harepost")}
	s.start()
	const health = `{"status":"ok","version":"1.2.0","revision":"` + exampleCommit + `"}`
	if _, got := s.request(http.MethodGet, "/healthz", "", ""); strings.TrimSpace(got) != health {
		t.Errorf("/healthz: %s, want %s", got, health)
	}
}
