package docs_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestShippedFilesLinkToPagesOfTheManual(t *testing.T) {
	for link, file := range shippedLinks(t) {
		page, fragment, _ := strings.Cut(link, "#")
		text, err := os.ReadFile(root + "/" + page)
		if err != nil || fragment != "" && !anchors(string(text))[fragment] {
			t.Errorf("%s links to %s, which the manual lacks", file, link)
		}
	}
}

const (
	consoleHelp = root + "/api/internal/console/assets/console/help.js"
	helpLink    = `"([^"]+\.md[^"]*)"`
)

var (
	manualLink   = regexp.MustCompile(`\bdocs/[\w-]+\.md(#[\w-]+)?`)
	namedHeading = regexp.MustCompile(`"([^"\\]+)\\?" in (docs/[\w-]+\.md)`) // as in an error of the chart
)

// shippedLinks returns the links of the console's help, the deployment files, the OpenAPI documents
// and the Go source, each with a file that has it.
func shippedLinks(t *testing.T) map[string]string {
	found := map[string]string{}
	for _, m := range matchesInFile(t, consoleHelp, helpLink) {
		found["docs/"+m[1]] = consoleHelp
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
			found[link] = path
		}
		for _, m := range namedHeading.FindAllStringSubmatch(text, -1) {
			found[m[2]+"#"+anchorOf(m[1])] = path
		}
		return nil
	})
	must.NoError(t, err)
	return found
}

// mayCarryLinks reports whether users get a file of the repository, or its documentation.
func mayCarryLinks(path string) bool {
	isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
	return isSource || strings.HasPrefix(path, "deploy/") || strings.HasSuffix(path, "/openapi.json")
}
