package e2e

import (
	"bytes"
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

const exampleCommit = "0123456789abcdef0123456789abcdef01234567"

// buildSettings returns the flags and variables with which a program was built.
func buildSettings(t *testing.T, program string) map[string]string {
	t.Helper()
	info, err := buildinfo.ReadFile(program)
	must.NoError(t, err)
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	return settings
}

// pgoOfTestedProgram returns the variable with which a build finds its packages in the cache.
// `make release-check` tests a program with PGO, and `make test-e2e` one without.
func pgoOfTestedProgram(t *testing.T) string {
	t.Helper()
	if buildSettings(t, harnesstest.Program(t))["-pgo"] == "" {
		return "PGO=off"
	}
	return "PGO="
}

// buildAsInImage runs the Dockerfile's build command, with those arguments that it declares. The
// output is that of a failed build, or else of `harepost version`.
func buildAsInImage(t *testing.T, arguments map[string]string) (program, output string) {
	t.Helper()
	harnesstest.Need(t, "sh", "git")
	dockerfile, err := os.ReadFile("../../deploy/Dockerfile")
	must.NoError(t, err)
	command := regexp.MustCompile(`(?m)^RUN (.*) /out/harepost$`).FindSubmatch(dockerfile)
	if command == nil {
		t.Fatal("the Dockerfile has no line that builds /out/harepost")
	}
	program = filepath.Join(t.TempDir(), "harepost")
	cmd := exec.CommandContext(t.Context(), "sh", "-c", string(command[1])+` "$0" && "$0" version`, program)
	cmd.Dir, cmd.Env = "../..", append(harness.Environment(), "VERSION=", "COMMIT=", "TARGETARCH=", "CGO_ENABLED=1", pgoOfTestedProgram(t))
	for name, value := range arguments {
		if bytes.Contains(dockerfile, []byte("\nARG "+name+"\n")) {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	text, _ := cmd.CombinedOutput() // callers check the text
	return program, string(text)
}

func TestImageBuildReportsCommitAndRefusesBadVersion(t *testing.T) {
	t.Parallel()
	f := func(want string, arguments map[string]string) {
		t.Helper()
		if _, output := buildAsInImage(t, arguments); !strings.Contains(output, want) {
			t.Errorf("arguments %v: %q; want %q", arguments, output, want)
		}
	}
	f("may contain only", map[string]string{"VERSION": "1.2 beta"})
	if head, err := exec.Command("git", "--git-dir=../../.git", "rev-parse", "HEAD").Output(); err == nil {
		f(string(head[:12]), nil)
	}
	if ignored, err := os.ReadFile("../../.dockerignore"); err != nil || slices.Contains(strings.Fields(string(ignored)), ".git") {
		t.Errorf(".dockerignore must keep .git for builds without arguments: %q, %v", ignored, err)
	}
}

// Up to BuildKit 0.16, such a line before the first stage replaces the builder's value with an empty one.
func TestDockerfileHidesNoAutomaticArgument(t *testing.T) {
	dockerfile, err := os.ReadFile("../../deploy/Dockerfile")
	must.NoError(t, err)
	global, _, _ := bytes.Cut(dockerfile, []byte("\nFROM "))
	if line := regexp.MustCompile(`(?m)^ARG (BUILD|TARGET)(PLATFORM|OS|ARCH|VARIANT)\b.*`).Find(global); line != nil {
		t.Errorf("delete %q: the builder declares that argument itself", line)
	}
}
