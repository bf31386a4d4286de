package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// writeModule writes a module of files, each after a line "== NAME", and returns its directory.
func writeModule(t *testing.T, files string) string {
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
	return dir
}

// expect checks the lines whose list has the prefix.
func expect(t *testing.T, name, released, current, prefix string, want ...string) {
	t.Helper()
	lines, err := check(writeModule(t, released), writeModule(t, current))
	var got []string
	for _, line := range lines {
		if item, ok := strings.CutPrefix(line, prefix); ok {
			got = append(got, item)
		}
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s: %q, %v; want %q", name, got, err, want)
	}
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
	f := func(name, current string, want ...string) {
		t.Helper()
		expect(t, name, released, current, "go: ", want...)
	}
	edit := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(released) }
	f("the same", released)
	expect(t, "additions", released, edit("Name string", "Name, Label string", "func Open", "func (Item) Close() {}\n\nfunc Open")+"== r/r.go\npackage r\n",
		"go", "-new: p.Item.Close", "-new: p.Item.Label", "-new: r")
	f("a changed signature", edit("Open(name string)", "Open(name string, size int)"),
		"p.Open: changed from func(string) (Item, error) to func(string, int) (Item, error)")
	f("a method added to an interface", edit("Get(string) string", "Get(string) string; Put(string)"), "p.Store.Put: added")
	f("a removed function", edit("func List", "func list"), "q.List: removed")
	f("a removed package", released[:strings.Index(released, "== q")], "package q: removed")

	// The item gets another name, in its package or in another one.
	f("a type with a new name", edit("type Item ", "type Item = Entry\n\ntype Entry ", "func (Item)", "func (Entry)", "[]p.Item", "[]p.Entry"))
	expect(t, "the new name", released, edit("type Item ", "type Item = Entry\n\ntype Entry ", "func (Item)", "func (Entry)"), "go-new: ", "p.Entry")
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
	expect(t, "removed", hidden+"== p/p.go\npackage p\n\nfunc F() {}\n", "== p/p.go\npackage p\n", "", "go: p.F: removed")
}

func TestMembersOfAliasedInternalTypesAreCompared(t *testing.T) {
	const files = "== p/p.go\npackage p\n\nimport \"example.com/m/internal/in\"\n\ntype T = in.T\n" +
		"== internal/in/in.go\npackage in\n\ntype T struct{ A int }\n\nfunc (*T) F(a int) {}\n\nfunc (T) G(b int) {}\n"
	expect(t, "members", files, strings.NewReplacer("A int", "B int", "a int", "a bool", "b int", "c int").Replace(files), "",
		"go-new: p.T.B", "go: p.T.A: removed", "go: p.T.F: changed from func(int) to func(bool)")
}

func TestAliasedInternalTypeMayMoveOrBeReplaced(t *testing.T) {
	const in = "== internal/in/in.go\npackage in\n\ntype Service struct{}\n\nfunc (*Service) F(func(n []int)) {}\n"
	const files = "== p/p.go\npackage p\n\nimport \"example.com/m/internal/in\"\n\ntype T = in.Service\n\nfunc New() *T { return nil }\n" + in
	expect(t, "moved", files, strings.ReplaceAll(files, "internal/in", "internal/group/in"), "")
	const door = "== p/p.go\npackage p\n\ntype T struct{ methods }\n\ntype methods interface{ F(func([]number)) }\n\ntype number = int\n\nfunc New() *T { return nil }\n"
	expect(t, "replaced", files, door, "")
	expect(t, "replaced without a method", files, strings.Replace(door, "F(func([]number))", "", 1), "", "go: p.T.F: removed")
}

func TestPrivateFunctionsMayShowAnyType(t *testing.T) {
	const files = "== internal/private/p.go\npackage private\n\ntype (\n\tKey int\n\tA int\n\tB int\n)\n" +
		"== p/p.go\npackage p\n\nimport \"example.com/m/internal/private\"\n\nfunc F(private.Key) (a private.A) { return }\n\nfunc G() (b private.B) { return }\n"
	expect(t, "private", files, files, "go-unnameable: ", "internal/private.B")
}

func TestUnnameableTypesAreFound(t *testing.T) {
	const files = `== internal/in/in.go
package in

type (
	Aliased struct {
		Field   []*Field
		private Private
		embedded
	}
	embedded struct{}
	Field    int
	Private  int
	Key      int
	Promoted int
)

func (*embedded) Get(func(map[Key]error)) Promoted { return 0 }
== p/p.go
package p

import "example.com/m/internal/in"

type Aliased = in.Aliased

type option int

type Store interface{ Set(...option) Aliased }
`
	expect(t, "unnameable", files, files, "go-unnameable: ", "internal/in.Field", "internal/in.Key", "internal/in.Promoted", "p.option")
}

func TestUsesOfDeprecatedNamesAreFound(t *testing.T) {
	const files = released + "== p/deprecated.go\npackage p\n\nconst Most = 1\n\nfunc (Item) Len() int { return Most }\n" +
		"== p/use.go\npackage p\n\nvar _ = Item{}.Len() + Item{}.Size()\n== q/use.go\npackage q\n\nimport \"example.com/m/p\"\n\nvar _ = p.Most\n"
	expect(t, "uses", files, files, "go-deprecated: ", "p.Len in p/use.go", "p.Most in q/use.go")
}

func TestLoadRejectsCompileErrors(t *testing.T) {
	if m, _, err := load(writeModule(t, "== p/p.go\npackage p\n\nfunc F() int {}\n")); err == nil {
		t.Errorf("loaded %v, want an error", m.Packages)
	}
}

// A compiler would refuse the first function's body.
func TestReleaseIsCheckedOnlyInItsDeclarations(t *testing.T) {
	const current = "== p/p.go\npackage p\n\nfunc F() int { return 0 }\n"
	expect(t, "a wrong body", "== p/p.go\npackage p\n\nfunc F() int {}\n", current, "")
	if m, err := loadDeclarations(writeModule(t, "== p/p.go\npackage p\n\nfunc F() Unknown\n")); err == nil {
		t.Errorf("loaded %v, want an error", m.Packages)
	}
}
