package docs_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/compat"
	"github.com/harepost/harepost/test/must"
)

// Installed alerts, consoles and charts keep their links into the manual. So each page and heading
// that a release links to must stay, even if the work tree links to another.
//
//	docs/alerts.md#harepostnoleader
func TestCompatManualKeepsReleasedLinks(t *testing.T) {
	carried, targets := carriedLinks(t), manualTargets(t)
	for _, link := range slices.Sorted(maps.Keys(carried)) {
		if targets[link] == nil {
			t.Errorf("a file that is released links to %s, which the manual lacks", link)
		}
	}
	// A new release's list has only its links. Keep would write all targets into it.
	compat.Released(t, "manual-links.txt", carried.String())
	compat.Keep(t, "manual-links", targets)
}

// manualTargets returns every page of the manual, alone and with each of its anchors.
func manualTargets(t *testing.T) compat.Items {
	pages, err := filepath.Glob(manual + "*.md")
	must.NoError(t, err)
	targets := compat.Items{}
	for _, page := range pages {
		name := "docs/" + filepath.Base(page)
		targets.Add(name)
		for fragment := range anchors(readText(t, page)) {
			targets.Add(name + "#" + fragment)
		}
	}
	return targets
}

var (
	manualLink   = regexp.MustCompile(`\bdocs/[\w-]+\.md(#[\w-]+)?`)
	namedHeading = regexp.MustCompile(`"([^"\\]+)\\?" in (docs/[\w-]+\.md)`) // as in an error of the chart
)

// carriedLinks returns the links of the console's help, the deployment files, the OpenAPI documents
// and the Go source.
func carriedLinks(t *testing.T) compat.Items {
	carried := compat.Items{}
	for _, m := range matchesInFile(t, consoleHelp, helpLink) {
		carried.Add("docs/" + m[1])
	}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "node_modules", "out", "test", "testdata", "tools"}, entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || !mayCarryLinks(path):
			return nil
		}
		text := readText(t, root+"/"+path)
		for _, link := range manualLink.FindAllString(text, -1) {
			carried.Add(link)
		}
		for _, m := range namedHeading.FindAllStringSubmatch(text, -1) {
			carried.Add(m[2] + "#" + anchorOf(m[1]))
		}
		return nil
	})
	must.NoError(t, err)
	return carried
}

// mayCarryLinks reports whether users get a file of the repository, or its documentation.
func mayCarryLinks(path string) bool {
	isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
	return isSource || strings.HasPrefix(path, "deploy/") || strings.HasSuffix(path, "/openapi.json")
}
