package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/must"
)

func TestReleaseScriptChecksItsInputAndPrintsOneSectionOfNotes(t *testing.T) {
	t.Parallel()
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	must.NoError(t, err)
	tag := "v" + string(regexp.MustCompile(`(?m)^## (\S+)`).FindSubmatch(changelog)[1])
	release := func(variable string, args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "../../tools/release.sh", args...)
		cmd.Env = append(harness.Environment(), "IMAGE=", "GITHUB_REPOSITORY=team/fork", variable)
		text, err := cmd.CombinedOutput()
		return string(text), err
	}
	refuses := func(want, variable string, args ...string) {
		t.Helper()
		if text, err := release(variable, args...); err == nil || !strings.Contains(text, want) {
			t.Errorf("%s release.sh %v: %q, %v; want a failure with %q", variable, args, text, err, want)
		}
	}
	refuses("the tag is v0.0.1, but CHANGELOG.md has version "+tag[1:], "IMAGE=", "notes", "v0.0.1")
	refuses("tag "+tag+", or change", "IMAGE=", "notes", tag[1:])
	refuses("without a scheme or a tag", "IMAGE=registry.example.com/harepost:latest", "notes", tag)
	refuses("in lower case", "IMAGE=registry.example.com/Team/harepost", "notes", tag)
	refuses("not a clean checkout of "+tag, "COMMIT="+exampleCommit, "build", tag)

	notes, err := release("IMAGE=registry.example.com:5000/team/harepost", "notes", tag)
	must.NoError(t, err)
	if strings.Contains(notes, "\n## ") || strings.Contains(notes, "](docs/") || !strings.Contains(notes, "](https://github.com/team/fork/blob/"+tag+"/docs/") {
		t.Errorf("want one section with absolute links, got:\n%s", notes)
	}
}
