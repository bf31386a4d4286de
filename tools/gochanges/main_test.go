package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

// loadText loads a module of files, each after a line "== NAME".
func loadText(t *testing.T, files string) (*apidiff.Module, error) {
	t.Helper()
	dir := t.TempDir()
	for part := range strings.SplitSeq("go.mod\nmodule example.com/m\n\ngo 1.26\n"+files, "== ") {
		name, text, _ := strings.Cut(part, "\n")
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return load(dir)
}

func mustLoad(t *testing.T, files string) *apidiff.Module {
	t.Helper()
	m, err := loadText(t, files)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

const released = `== p/p.go
package p

type Store interface{ Get(string) string }

type Item struct{ Name string }

func (Item) Size() int { return 0 }

func Open(name string) (Item, error) { return Item{}, nil }
== q/q.go
package q

import "example.com/m/p"

func List() []p.Item { return nil }
`

func TestCompare(t *testing.T) {
	old := mustLoad(t, released)
	f := func(name, current string, want ...string) {
		t.Helper()
		if changes := compare(old, mustLoad(t, current)); !slices.Equal(changes, want) {
			t.Errorf("%s: %q, want %q", name, changes, want)
		}
	}
	edit := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(released) }
	f("the same", released)
	f("additions", edit("Name string", "Name, Label string", "func Open", "func Close() {}\n\nfunc Open")+"== r/r.go\npackage r\n")
	f("a changed signature", edit("Open(name string)", "Open(name string, size int)"),
		"p.Open: changed from func(string) (Item, error) to func(string, int) (Item, error)")
	f("a method added to an interface", edit("Get(string) string", "Get(string) string; Put(string)"), "p.Store.Put: added")
	f("a removed function", edit("func List", "func list"), "q.List: removed")
	f("a removed package", released[:strings.Index(released, "== q")], "package q: removed")

	// The item gets another name, in its package or in another one.
	f("a type with a new name", edit("type Item ", "type Item = Entry\n\ntype Entry ", "func (Item)", "func (Entry)", "[]p.Item", "[]p.Entry"))
	const entry = "== entry/entry.go\npackage entry\n\ntype Entry struct{ Name string }\n\nfunc (Entry) Size() int { return 0 }\n"
	moved := edit("type Item struct{ Name string }", "type Item = entry.Entry", "func (Item) Size() int { return 0 }\n", "",
		"package p\n", "package p\n\nimport \"example.com/m/entry\"\n", "m/p\"", "m/entry\"", "[]p.Item", "[]entry.Entry")
	f("a moved type", moved+entry)
	f("a moved type that lost a method", moved+strings.Replace(entry, "Size", "Bytes", 1), "p.Item.Size: removed")
	f("a type of another package without an alias", edit("[]p.Item", "[]p.Entry", "type Item ", "type Entry struct{}\n\ntype Item "),
		"q.List: changed from func() []p.Item to func() []p.Entry")
}

func TestCompareSkipsUnimportablePackages(t *testing.T) {
	const hidden = "== internal/a.go\npackage a\n\nfunc F() {}\n== p/internal/q/b.go\npackage q\n\nfunc F() {}\n== cmd/c.go\npackage main\n\nfunc F() {}\n\nfunc main() {}\n" +
		"== bench/d.go\npackage bench\n\nfunc F() {}\n== bench/report/e.go\npackage report\n\nfunc F() {}\n== api/apitest/f.go\npackage apitest\n\nfunc F() {}\n== docs/g_test.go\npackage docs\n"
	changes := compare(mustLoad(t, hidden+"== p/p.go\npackage p\n\nfunc F() {}\n"), mustLoad(t, "== p/p.go\npackage p\n"))
	if want := []string{"p.F: removed"}; !slices.Equal(changes, want) {
		t.Errorf("%q, want %q", changes, want)
	}
}

func TestLoadRejectsCompileErrors(t *testing.T) {
	if m, err := loadText(t, "== p/p.go\npackage p\n\nfunc F() int {}\n"); err == nil {
		t.Errorf("loaded %v, want an error", m.Packages)
	}
}
