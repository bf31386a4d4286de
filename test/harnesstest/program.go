package harnesstest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// programVariable names a program that has been built already. `make test` sets it, so
// that the packages do not each link their own.
const programVariable = "HAREPOST_TEST_PROGRAM"

// Program returns the path of the harepost program as it is in this work tree. It is
// built at most once in a process.
func Program(t testing.TB) string {
	t.Helper()
	path, err := program()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// ScriptProgram is [Program] for a server in the test's process that runs scripts. Quick tests may use
// it, because such a child starts within milliseconds.
func ScriptProgram(t testing.TB) string {
	t.Helper()
	return Program(t)
}

// program builds the program once, unless programVariable names it.
var program = sync.OnceValues(func() (string, error) {
	path := os.Getenv(programVariable)
	if path == "" {
		var err error
		if path, err = build(); err != nil {
			return "", fmt.Errorf("harnesstest: build the program: %w", err)
		}
	}
	// Stat also registers the file as a test input, so that `go test` does not reuse a cached
	// result after the program has changed.
	_, err := os.Stat(path)
	return path, err
})

// build builds bin/test/harepost. It leaves an identical file untouched, and otherwise renames over
// it, because the old file may be running.
func build() (path string, err error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(root, "bin", "test")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	temporary, err := os.MkdirTemp(dir, "building-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temporary)) }()
	fresh := filepath.Join(temporary, "harepost")
	cmd := exec.Command(filepath.Join(root, "tools", "build.sh"), fresh)
	cmd.Env = append(os.Environ(), "PGO=off", "COMMIT=test") // as in `make program`
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, text)
	}
	path = filepath.Join(dir, "harepost")
	if exec.Command("cmp", "-s", fresh, path).Run() == nil {
		return path, nil
	}
	return path, os.Rename(fresh, path)
}

// moduleRoot returns the directory of go.mod: tests run in the directory of their
// package.
func moduleRoot() (string, error) {
	dir, err := os.Getwd()
	for err == nil {
		if _, missing := os.Stat(filepath.Join(dir, "go.mod")); missing == nil {
			return dir, nil
		}
		if filepath.Dir(dir) == dir {
			return "", errors.New("no go.mod above the working directory")
		}
		dir = filepath.Dir(dir)
	}
	return "", err
}
