// Package expected compares an interface of the product with a file beside its test, so that a change
// to the interface shows in the diff. It serves the interfaces that no generated file describes, such
// as /v2, the bodies of callbacks and the output of --json.
//
// A test collects the interface's [Items] from the current code, and passes their text to [File]. Its
// name ends in "AsExpected", by which `make expected` finds it and writes the file again.
//
// Only tests use this package.
package expected

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

var update = flag.Bool("update-expected", false, "write the files in testdata/expected instead of comparing them")

// File fails the test if testdata/expected/NAME has another text.
func File(t testing.TB, name, text string) {
	t.Helper()
	if !strings.HasSuffix(t.Name(), "AsExpected") {
		t.Fatal("make expected would not run this test: end its name with AsExpected")
	}
	path := filepath.Join("testdata", "expected", name)
	if *update {
		must.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		return
	}
	want, err := os.ReadFile(path)
	must.NoError(t, err)
	if text != string(want) {
		t.Errorf("%s differs. If you meant this change, run make expected, and give a removal its upgrade step in the changelog:\n%s%s",
			path, linesOnlyIn(string(want), text, "- "), linesOnlyIn(text, string(want), "+ "))
	}
}

// linesOnlyIn returns the lines of a text that the other text lacks, each after the mark.
func linesOnlyIn(text, other, mark string) string {
	others := slices.Collect(strings.Lines(other))
	var lines strings.Builder
	for line := range strings.Lines(text) {
		if !slices.Contains(others, line) {
			lines.WriteString(mark + line)
		}
	}
	return lines.String()
}
