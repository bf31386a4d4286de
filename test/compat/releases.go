package compat

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Released returns the text of a file as each release had it, by version. Only the releases
// before an interface may lack its file. With HAREPOST_COMPAT=write, Released first writes current
// as the last release's text if that is missing.
func Released(t testing.TB, name, current string) map[string]string {
	t.Helper()
	versions := releases(t)
	texts, previous := map[string]string{}, ""
	for i, version := range versions {
		file, isFirst, isLast := testdata(t, version, name), len(texts) == 0, i == len(versions)-1
		if !isFirst {
			file += changesSuffix
		}
		if isLast && os.Getenv("HAREPOST_COMPAT") == "write" {
			if !isFirst {
				current = changesBetween(previous, current)
			}
			if err := writeNewFile(file, current); err != nil {
				t.Fatal(err)
			}
		}
		content, err := os.ReadFile(file)
		switch {
		case errors.Is(err, fs.ErrNotExist) && isFirst && !isLast:
			continue
		case err != nil:
			t.Fatalf("%v (HAREPOST_COMPAT=write makes the last release's files)", err)
		case isFirst:
			texts[version] = string(content)
		default:
			if texts[version], err = applyChanges(previous, string(content)); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
		}
		previous = texts[version]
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
