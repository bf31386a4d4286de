package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The marker is split, so that a search for unfinished work does not find this file.
const todo = "TO" + "DO"

func TestFindings(t *testing.T) {
	check := func(name, source string, want ...string) {
		t.Helper()
		dir := t.TempDir()
		for part := range strings.SplitSeq(source, "== ") {
			if file, text, ok := strings.Cut(part, "\n"); ok {
				path := filepath.Join(dir, file)
				if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		}
		findings, err := checkTree(dir)
		if err != nil || !slices.Equal(findings, want) {
			t.Errorf("%s: %q, %v; want %q", name, findings, err, want)
		}
	}
	const doc = "== doc.go\n// Package p is documented.\npackage p\n"
	const noDoc = ":1: package without a doc comment directly above package"
	check("documented", doc+"== a.go\npackage p\n")
	check("undocumented", "== a.go\npackage p\n", "a.go"+noDoc)
	check("lost to a blank line", "== a.go\n// Package p is lost.\n\npackage p\n", "a.go"+noDoc)
	check("only a directive", "== a.go\n//go:build linux\npackage p\n", "a.go"+noDoc)
	check("a directory without a doc comment", doc+"== sub/b.go\npackage b\n", "sub/b.go"+noDoc)
	check("only tests", "== a_test.go\npackage p\n")
	check("files outside the module",
		doc+"== testdata/b.go\npackage b\n== vendor/b.go\npackage b\n== .x/b.go\npackage b\n== other/go.mod\nmodule other\n== other/b.go\npackage b\n")
	check("unfinished", doc+"== a.go\npackage p\n\n// "+todo+": more\nvar x = 1\n", "a.go:3: unfinished work: "+todo)
	check("a word that only looks like it", doc+"== a.go\npackage p\n\nvar x = \""+todo+"\" // mastodons\n")
	importing := func(file, imported string) string {
		return "== " + file + "\n// Package p is documented.\npackage p\n\nimport _ \"" + module + imported + "\"\n"
	}
	for _, pair := range [][2]string{{"api/a.go", "engine/state"}, {"wal/a.go", "internal/osfile"}, {"wal/a_test.go", "test/marker"}, {"test/live/a.go", "api"}} {
		check("an import along the direction", importing(pair[0], pair[1]))
	}
	for _, pair := range [][2]string{{"engine/a.go", "api"}, {"internal/x/a.go", "engine"}, {"internal/x/a_test.go", "wal"}, {"cmd/a.go", "test/marker"}, {"new/a.go", "engine"}} {
		from, _, _ := strings.Cut(pair[0], "/")
		check("an import against the direction", importing(pair[0], pair[1]),
			pair[0]+":4: "+from+" must not import "+pair[1]+": imports between top-level folders run one way")
	}
	check("a lower layer", importing("engine/internal/intake/x/a.go", "engine/internal/objects/y"))
	check("a higher layer", importing("engine/internal/objects/x/a.go", "engine/internal/intake/y"),
		"engine/internal/objects/x/a.go:4: the layer objects must not import the higher layer intake: see ARCHITECTURE.md")
	check("a folder that is no layer", importing("engine/internal/new/a.go", "engine/internal/core"),
		"engine/internal/new/a.go:2: new is no layer of engine/internal: add it to tools/signs and ARCHITECTURE.md")

	inFunction := func(statement string) string { return doc + "== a.go\npackage p\n\nfunc f() { " + statement + " }\n" }
	for _, statement := range []string{"if g(); ok {}", "if n++; n > 1 {}", "if a.x = 1; a.y {}", "switch x := g(); { case y: }", "if ok {} else if g(); ok {}"} {
		check(statement, inFunction(statement), "a.go:3: a statement that the condition does not use: put it on a line of its own")
	}
	for _, statement := range []string{"if _, err := g(); err != nil {}", "if a.x = g(); a.x.y {}", "switch x := g(); { case x > 1: }", "if x := g(); ok {} else if x {}"} {
		check(statement, inFunction(statement))
	}

	const load = "// Package p is documented.\npackage p\n\nimport \"time\"\n\nvar z, _ = time.LoadLocation(\"CET\")\n"
	check("a zone from the machine", "== a.go\n"+load+"== internal/timezone/a.go\n"+load, "a.go:6: a zone from the machine: use timezone.Current().Load")
	const sleep = "package p\n\nimport \"time\"\n\nfunc f() { time.Sleep(1) }\n"
	check("a test that sleeps", doc+"== a_test.go\n"+sleep,
		"a_test.go:5: a test that sleeps: step a clock, use testing/synctest, or wait for a condition")
	check("code may sleep", doc+"== a.go\n"+sleep)
	check("a test in a bubble", doc+"== a_test.go\n"+strings.Replace(sleep, "\"time\"", "(\n\"testing/synctest\"\n\"time\"\n)", 1))
	for _, wait := range []string{
		"<-time.After(1)",
		"<-time.Tick(1)",
		"<-time.NewTimer(1).C",
		"<-time.NewTicker(1).C",
		"_ = <-time.After(1)",
		"for ; !done(); <-time.After(1) {}",
		"select { case <-time.After(1): }",
		"select { case <-stop: <-time.After(1); default: }",
	} {
		source := strings.Replace(sleep, "time.Sleep(1)", wait, 1)
		check(wait, doc+"== a_test.go\n"+source,
			"a_test.go:5: a test that sleeps: step a clock, use testing/synctest, or wait for a condition")
		check(wait+" in code", doc+"== a.go\n"+source)
		check(wait+" in a bubble", doc+"== a_test.go\n"+strings.Replace(source, "import", "import \"testing/synctest\"\nimport", 1))
	}
	for _, wait := range []string{
		"select { case <-stop: case <-time.After(1): }",
		"select { case now := <-time.After(1): use(now); case <-stop: }",
		"timeout := time.After(1)",
		"<-clock.After(1)",
	} {
		check(wait, doc+"== a_test.go\n"+strings.Replace(sleep, "time.Sleep(1)", wait, 1))
	}

	calling := func(imported, function, call string) string {
		return "== a_test.go\npackage p\n\nimport " + imported + "\n\nfunc " + function + "() { " + call + " }\n"
	}
	for imported, call := range map[string]string{
		`"math/rand"`:          "rand.Int63n(2)",
		`"math/rand/v2"`:       "rand.NewPCG(rand.Uint64(), 0)",
		`other "math/rand/v2"`: "other.N(2)",
		`"pgregory.net/rapid"`: "rapid.Check(t, f)",
		`"testing/quick"`:      "quick.Check(f, nil)",
	} {
		check(call, calling(imported, "TestA", call), "a_test.go:5: a test with a new seed in every run: use test/randtest")
		check(call+" in a benchmark", calling(imported, "BenchmarkA", call))
	}
	check("a seeded source", calling(`"math/rand/v2"`, "TestA", "rand.New(rand.NewPCG(1, 0)).IntN(2)"))
	check("a reason", calling(`"math/rand/v2"`, "TestA", "rand.N(2) // unseeded: a unique name\n"))
	check("a key", calling(`"crypto/rand"`, "TestA", "rand.Read(key)"))

	const runs = "package p\n\nvar program = harnesstest.Program(nil)\n"
	check("a quick test that runs the program", "== testing/a_test.go\n"+runs, "testing/a_test.go:3: a test that runs the program: move it to test/e2e")
	check("a test below test that runs it", "== test/e2e/a_test.go\n"+runs)

	vagueAt := func(place, phrase string) string {
		return fmt.Sprintf("%s: vague %q in a comment: name the subject, such as the caller or the leader", place, phrase)
	}
	for _, phrase := range []string{"whoever", "nobody", "Somebody", "who leads", "What waits"} {
		check(phrase, doc+"== a.go\npackage p\n\nvar x = 1 // "+phrase+" reads x\n", vagueAt("a.go:3", phrase))
	}
	check("a wrapped phrase in a test", "== a_test.go\npackage p\n\n// x is who\n// leads.\nvar x = 1\n", vagueAt("a_test.go:3", "who leads"))
	check("literals and identifiers", doc+"== a.go\npackage p\n\nvar x = \"nobody\" // user \"nobody\" sends http.NoBody\n")
}

// checkTree is check with the names relative to the tree.
func checkTree(dir string) ([]string, error) {
	findings, err := check(dir)
	for i := range findings {
		findings[i] = strings.TrimPrefix(findings[i], dir+string(filepath.Separator))
	}
	return findings, err
}

func TestBrokenFileIsAnError(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.go"), []byte("pack"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := check(dir); err == nil {
		t.Error("a file that does not parse passes")
	}
}
