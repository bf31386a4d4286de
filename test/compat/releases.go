package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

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
