package harnesstest

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Released returns the program of a release such as "0.1.0", built from the repository's history.
// It skips the test if the clone lacks that history.
func Released(t testing.TB, version string) string {
	t.Helper()
	const notInClone = 3
	path, err := runReleased(version)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == notInClone {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// LastReleased is [Released] for the newest release.
func LastReleased(t testing.TB) string {
	t.Helper()
	return Released(t, "")
}

// ReleasedSource returns the directory of a release's source. It builds nothing.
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
