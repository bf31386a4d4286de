package harnesstest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// olderReleaseTests begins the name of each test that `make release-check` selects.
const olderReleaseTests = "TestOlderRelease"

// Released is [LastReleased] for an older release, such as "0.1.0". Each program takes minutes to
// compile, so the test is skipped unless HAREPOST_RELEASE_CHECK is true.
func Released(t testing.TB, version string) string {
	t.Helper()
	if !strings.HasPrefix(t.Name(), olderReleaseTests) {
		t.Fatal("make release-check would not run this test: begin its name with " + olderReleaseTests + ", or use LastReleased")
	}
	if os.Getenv("HAREPOST_RELEASE_CHECK") != "true" {
		t.Skip("make release-check runs it")
	}
	return buildRelease(t, version)
}

// LastReleased returns the program of the newest release, built from the repository's history.
// It calls [Missing] if the clone lacks that history.
func LastReleased(t testing.TB) string {
	t.Helper()
	return buildRelease(t, "")
}

// buildRelease returns the program of a release; "" is the newest.
func buildRelease(t testing.TB, version string) string {
	t.Helper()
	const notInClone = 3
	path, err := runReleased(version)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == notInClone {
		Missing(t, "%v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// ReleasedSource returns the directory of a release's source; "" is the newest. It builds nothing.
func ReleasedSource(t testing.TB, version string) string {
	t.Helper()
	dir, err := runReleased("--source", version)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// runReleased runs tools/released.sh and returns the path that it prints.
func runReleased(args ...string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	var stderr strings.Builder
	cmd := exec.Command(filepath.Join(root, "tools", "released.sh"), args...)
	cmd.Stderr = &stderr
	path, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("harnesstest: %s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(path)), nil
}
