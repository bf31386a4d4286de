package docs_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const testNamePattern = `(?:Test|Benchmark|Fuzz)[A-Z0-9_]\w*`

var (
	testName        = regexp.MustCompile(`\b` + testNamePattern)
	testDeclaration = regexp.MustCompile(`(?m)^func (` + testNamePattern + `)\(`)
	testCitation    = regexp.MustCompile("`([\\w/]+): (" + testNamePattern + "[^`]*)`")
)

// TestCitedTestsExist checks that each test on the design pages exists in the package named.
// A page cites tests as `folder: TestA, TestB`, and may repeat a cited name without its folder.
func TestCitedTestsExist(t *testing.T) {
	declared := map[string]map[string]bool{} // by folder
	for _, file := range []string{
		"ARCHITECTURE.md", "CONTRIBUTING.md", "INVARIANTS.md",
		"docs/contributing/checks.md", "docs/contributing/recipes.md",
	} {
		text := readText(t, root+"/"+file)
		cited := map[string]bool{}
		for _, citation := range testCitation.FindAllStringSubmatch(text, -1) {
			folder := citation[1]
			if declared[folder] == nil {
				declared[folder] = declaredTests(t, folder)
			}
			for name := range strings.SplitSeq(citation[2], ", ") {
				cited[name] = true
				if !declared[folder][name] {
					t.Errorf("%s: package %s has no %s", file, folder, name)
				}
			}
		}
		if len(cited) == 0 {
			t.Errorf("%s cites no tests", file)
		}
		for _, name := range testName.FindAllString(text, -1) {
			if !cited[name] {
				t.Errorf("%s: %s has no package: write `folder: %[2]s`", file, name)
			}
		}
	}
}

// declaredTests returns the tests, benchmarks and fuzz targets in a folder of the repository.
// It reads the source, so it also finds those for other systems.
func declaredTests(t *testing.T, folder string) map[string]bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, folder, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, file := range files {
		for _, declaration := range testDeclaration.FindAllStringSubmatch(readText(t, file), -1) {
			names[declaration[1]] = true
		}
	}
	return names
}
