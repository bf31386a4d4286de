package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
)

const exampleCommit = "0123456789abcdef0123456789abcdef01234567"

// The test runs the Dockerfile's build command, with the arguments that it declares.
func TestImageBuildReportsVersionAndCommit(t *testing.T) {
	harnesstest.Need(t, "sh", "git")
	dockerfile, err := os.ReadFile("../../deploy/Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^RUN (.*go build .*) \\$`).FindSubmatch(dockerfile)
	if command == nil {
		t.Fatal("the Dockerfile has no line with go build")
	}
	// With the tests' settings for cgo and PGO, the packages are in the build cache.
	script := strings.NewReplacer("CGO_ENABLED=0 go build", "go build -pgo=off", "/out/harepost", `"$0"`).Replace(string(command[1]))
	f := func(want string, arguments map[string]string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-c", script+` && "$0" version`, filepath.Join(t.TempDir(), "harepost"))
		cmd.Dir, cmd.Env = "../..", append(harness.Environment(), "VERSION=", "COMMIT=")
		for name, value := range arguments {
			if bytes.Contains(dockerfile, []byte("\nARG "+name+"\n")) {
				cmd.Env = append(cmd.Env, name+"="+value)
			}
		}
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Errorf("arguments %v: %q, %v; want %q", arguments, out, err, want)
		}
	}
	f("harepost 1.2.0 0123456789ab (", map[string]string{"VERSION": "v1.2.0", "COMMIT": exampleCommit})
	f("may contain only", map[string]string{"VERSION": "1.2 beta"})
	if head, err := exec.Command("git", "--git-dir=../../.git", "rev-parse", "HEAD").Output(); err == nil {
		f(string(head[:12]), nil)
	}
	if ignored, err := os.ReadFile("../../.dockerignore"); err != nil || slices.Contains(strings.Fields(string(ignored)), ".git") {
		t.Errorf(".dockerignore must keep .git for builds without arguments: %q, %v", ignored, err)
	}
}
