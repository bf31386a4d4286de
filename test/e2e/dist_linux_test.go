package e2e

import (
	"debug/buildinfo"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

func TestDistArchiveIsCompleteAndHasTheProgramOfImageAndTests(t *testing.T) {
	t.Parallel()
	harnesstest.Need(t, "sh", "tar", "sha256sum")
	out := t.TempDir()
	run := func(dir, script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = append(harness.Environment(), "LC_ALL=C", "OUT="+out, pgoOfTestedProgram(t),
			"PLATFORMS=linux/"+runtime.GOARCH, "VERSION=v1.2.0", "COMMIT="+exampleCommit)
		text, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, text)
		}
		return strings.Join(strings.Fields(string(text)), " ")
	}
	run(out, "touch harepost_1.1.0_linux_amd64.tar.gz") // an earlier run's archive must not be listed
	run("../..", `tools/dist.sh "$OUT"`)

	name := "harepost_1.2.0_linux_" + runtime.GOARCH
	if got := run(out, "sha256sum -c SHA256SUMS"); got != name+".tar.gz: OK" {
		t.Errorf("checksums: %s", got)
	}
	run(out, "tar -xzf "+name+".tar.gz")
	dir := filepath.Join(out, name)
	const files = "CHANGELOG.md LICENSE LICENSE-CLDR README.md THIRD-PARTY-LICENSES completions/harepost.bash completions/harepost.fish " +
		"completions/harepost.zsh harepost harepost.service harepost.socket"
	if got := run(dir, "find * -type f -size +0 | sort"); got != files {
		t.Errorf("the archive has %s, want %s", got, files)
	}
	if got := run(dir, "./harepost version"); !strings.HasPrefix(got, "harepost 1.2.0 0123456789ab (") {
		t.Errorf("version: %s", got)
	}

	shipped := filepath.Join(dir, "harepost")
	licenses, err := os.ReadFile(filepath.Join(dir, "THIRD-PARTY-LICENSES"))
	must.NoError(t, err)
	info, err := buildinfo.ReadFile(shipped)
	must.NoError(t, err)
	wanted := []string{"The Go Authors", "Fabrice Bellard", "Mozilla Public License", "UNICODE LICENSE", ": NOTICE\n"}
	for _, module := range info.Deps {
		wanted = append(wanted, "== "+module.Path+"@"+module.Version+": ")
	}
	for _, text := range wanted {
		if !strings.Contains(string(licenses), text) {
			t.Errorf("THIRD-PARTY-LICENSES lacks %q", text)
		}
	}
	settings := buildSettings(t, shipped)
	must.Equal(t, "CGO_ENABLED of the archive's program", settings["CGO_ENABLED"], "0")
	must.Equal(t, "build settings of the tested program", buildSettings(t, harnesstest.Program(t)), settings)
	inImage, output := buildAsInImage(t, map[string]string{"VERSION": "v1.2.0", "COMMIT": exampleCommit})
	if err := exec.CommandContext(t.Context(), "cmp", shipped, inImage).Run(); err != nil {
		t.Errorf("the image and the archive have different programs: %v\n%s", err, output)
	}

	s := newServer(t)
	s.Program = []string{shipped}
	s.start()
	const health = `{"status":"ok","version":"1.2.0","revision":"` + exampleCommit + `","zone_rules":"`
	if _, got := s.request(http.MethodGet, "/healthz", "", ""); !strings.HasPrefix(got, health) {
		t.Errorf("/healthz: %s, want %s", got, health)
	}
}
