package harnesstest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// enterModuleWithoutHistory changes to a module that names two releases, and has no git repository.
func enterModuleWithoutHistory(t *testing.T) {
	script, err := os.ReadFile("../../tools/released.sh")
	must.NoError(t, err)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":             "module example.com/m\n",
		"tools/released.sh":  string(script),
		"tools/releases.txt": "0.1.0 1111111\n0.2.0 2222222\n",
	} {
		path := filepath.Join(dir, name)
		must.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must.NoError(t, os.WriteFile(path, []byte(text), 0o700))
	}
	t.Setenv("GIT_CEILING_DIRECTORIES", filepath.Dir(dir))
	t.Chdir(dir)
}

// A namedTest is a test with another name.
type namedTest struct {
	testing.TB
	name string
}

func (n namedTest) Name() string { return n.name }

func olderReleaseIn(name string) func(testing.TB) {
	return func(t testing.TB) { Released(namedTest{t, name}, "0.1.0") }
}

func wantResult(t *testing.T, helper func(testing.TB), prefix, text string) {
	t.Helper()
	if got := resultOf(helper); !strings.HasPrefix(got, prefix) || !strings.Contains(got, text) {
		t.Errorf("the result is %q, want %q with %q", got, prefix, text)
	}
}

func TestMissingHistoryFailsOnlyIfStrict(t *testing.T) {
	enterModuleWithoutHistory(t)
	t.Setenv("HAREPOST_RELEASE_CHECK", "true")
	for strict, want := range map[string]string{"": "skipped: ", "true": "ended: "} {
		t.Setenv("HAREPOST_TEST_STRICT", strict)
		wantResult(t, func(t testing.TB) { LastReleased(t) }, want, "commit 2222222 is not in this clone")
		wantResult(t, olderReleaseIn("TestOlderReleaseWorks"), want, "commit 1111111 is not in this clone")
	}
}

func TestReleasedBuildsOnlyForReleaseCheck(t *testing.T) {
	enterModuleWithoutHistory(t)
	t.Setenv("HAREPOST_TEST_STRICT", "true")
	t.Setenv("HAREPOST_RELEASE_CHECK", "")
	wantResult(t, olderReleaseIn("TestOlderReleaseWorks"), "skipped: ", "make release-check runs it")
	wantResult(t, olderReleaseIn("TestUpgradeWorks"), "ended: ", "begin its name with TestOlderRelease")
}
