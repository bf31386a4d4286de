package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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

// `make compat` lists the incompatible changes with tools/gochanges, which needs the
// source of the last release, and names the file in HAREPOST_GO_CHANGES.
func TestCompatGoNamesAreKept(t *testing.T) {
	file := os.Getenv("HAREPOST_GO_CHANGES")
	if file == "" {
		t.Skip("make compat compares the Go names")
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var breaks []Break
	for change := range strings.Lines(string(text)) {
		breaks = append(breaks, Break{strings.TrimSpace(change), "programs that use it may not compile"})
	}
	Report(t, "go", breaks)
}

// An exception for an unknown list would be silently ignored.
func TestExceptionsAreOfKnownLists(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(Root(t), exceptionsFile))
	if err != nil {
		t.Fatal(err)
	}
	exceptions, err := parseExceptions(string(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range exceptions {
		if _, err := os.Stat(filepath.Join("testdata", e.list+".txt")); err != nil && e.list != "go" {
			t.Errorf("%s:%d: there is no list %q", exceptionsFile, e.line, e.list)
		}
	}
}
