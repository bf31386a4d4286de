package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/api/apitest"
	"github.com/harepost/harepost/test/harnesstest"
)

// The tests of package api check the document against a real server.
func TestCompatAPIIsKept(t *testing.T) {
	document, err := os.ReadFile(filepath.Join(Root(t), "api", "openapi.json"))
	if err != nil {
		t.Fatal(err)
	}
	items, err := API(document)
	if err != nil {
		t.Fatal(err)
	}
	Keep(t, "api", items)
}

// TestCompatSvixAPIIsKept holds what the server does, also for 0.2.0, which had no document.
func TestCompatSvixDocumentIsKept(t *testing.T) {
	checker, err := apitest.Svix()
	if err != nil {
		t.Fatal(err)
	}
	document, err := checker.Document().MarshalJSON() // each schema has the fields of its bases
	if err != nil {
		t.Fatal(err)
	}
	items, err := API(document)
	if err != nil {
		t.Fatal(err)
	}
	Keep(t, "svix-document", items)
}

// `make compat` builds tools/gochanges, and names the program in HAREPOST_GOCHANGES.
func TestCompatGoNamesAreKept(t *testing.T) {
	program := os.Getenv("HAREPOST_GOCHANGES")
	if program == "" {
		t.Skip("make compat compares the Go names")
	}
	breaks, versions := map[string][]Break{}, releases(t)
	var found map[string][]string // by list, against the last release
	for _, version := range versions {
		cmd := exec.CommandContext(t.Context(), program, harnesstest.ReleasedSource(t, version), Root(t))
		cmd.Stderr = t.Output()
		lines, err := cmd.Output()
		if err != nil {
			t.Fatalf("compare the Go names with release %s: %v", version, err)
		}
		found = map[string][]string{}
		for line := range strings.Lines(string(lines)) {
			list, item, _ := strings.Cut(strings.TrimSpace(line), ": ")
			found[list] = append(found[list], item)
		}
		for _, change := range found["go"] {
			breaks[version] = append(breaks[version], Break{change, "programs that use it may not compile"})
		}
	}
	report(t, "go", breaks)
	for _, name := range found["go-unnameable"] {
		t.Errorf("exported names show the type %s, which other modules cannot name: stop showing it, or add an alias", name)
	}
	for _, use := range found["go-deprecated"] {
		t.Errorf("a deprecated name is used: %s", use)
	}
	listed := newNames(t)
	for _, name := range found["go-new"] {
		if !slices.Contains(listed, name) {
			t.Errorf("%s is a new exported name: unexport it, or list it with its reason in %s", name, newNamesFile)
		}
	}
	for _, name := range listed {
		if !slices.Contains(found["go-new"], name) {
			t.Errorf("%s is not a new name: delete it from %s", name, newNamesFile)
		}
	}
}

const newNamesFile = "test/compat/testdata/new-names.txt"

// newNames returns the names in newNamesFile. Each paragraph there begins with its reason.
func newNames(t *testing.T) (names []string) {
	text, err := os.ReadFile(filepath.Join(Root(t), newNamesFile))
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		if !strings.HasPrefix(paragraph, "# ") {
			t.Errorf("%s has no reason for %q", newNamesFile, paragraph)
		}
		for line := range strings.Lines(paragraph) {
			if !strings.HasPrefix(line, "#") {
				names = append(names, strings.Fields(line)...)
			}
		}
	}
	return names
}

// An exception for an unknown list would be silently ignored.
func TestExceptionsAreOfKnownLists(t *testing.T) {
	for _, e := range readExceptions(t) {
		if files, _ := filepath.Glob(testdata(t, "*", e.list+".txt")); len(files) == 0 && e.list != "go" {
			t.Errorf("%s:%d: there is no list %q", exceptionsFile, e.line, e.list)
		}
	}
}

// The lists of a release that releases.txt lacks would be silently ignored.
func TestListsAreOfKnownReleases(t *testing.T) {
	entries, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if entry.IsDir() && !slices.Contains(releases(t), entry.Name()) {
			t.Errorf("testdata/releases.txt lacks release %s", entry.Name())
		}
	}
}

func TestWrittenListIsNotReplaced(t *testing.T) {
	file := filepath.Join(t.TempDir(), "1.0.0", "commands.txt")
	for _, command := range []string{"send", "post"} {
		if err := writeNewFile(file, command+"\n"); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(file); string(text) != "send\n" {
		t.Errorf("the list is %q, %v; want the first version", text, err)
	}
}
