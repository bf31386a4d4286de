package compat

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Released returns the text of a file in the folder of each release, by version. Only the releases
// before an interface may lack its file. With HAREPOST_COMPAT=write, Released first writes current
// as the last release's file if that is missing.
func Released(t testing.TB, name, current string) map[string]string {
	t.Helper()
	versions := releases(t)
	if os.Getenv("HAREPOST_COMPAT") == "write" {
		if err := writeNewFile(testdata(t, versions[len(versions)-1], name), current); err != nil {
			t.Fatal(err)
		}
	}
	texts := map[string]string{}
	for i, version := range versions {
		text, err := os.ReadFile(testdata(t, version, name))
		if errors.Is(err, fs.ErrNotExist) && len(texts) == 0 && i < len(versions)-1 {
			continue
		}
		if err != nil {
			t.Fatalf("%v (HAREPOST_COMPAT=write makes the last release's files)", err)
		}
		texts[version] = string(text)
	}
	return texts
}

// writeNewFile writes a file unless it exists: later code must not change what a release promised.
func writeNewFile(file, text string) error {
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o644)
}

// testdata returns the path of a file in this package's testdata, for tests of any package.
func testdata(t testing.TB, elements ...string) string {
	t.Helper()
	return filepath.Join(Root(t), "test", "compat", "testdata", filepath.Join(elements...))
}

// releases returns the versions in testdata/releases.txt, oldest first.
func releases(t testing.TB) (versions []string) {
	t.Helper()
	text, err := os.ReadFile(testdata(t, "releases.txt"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 0 && !strings.HasPrefix(line, "#") {
			versions = append(versions, fields[0])
		}
	}
	if len(versions) == 0 {
		t.Fatal("releases.txt names no release")
	}
	return versions
}
