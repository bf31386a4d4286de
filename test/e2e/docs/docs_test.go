// Package docs_test checks the documentation by running it. The fenced blocks of README.md and
// the pages in docs run in order, each document in its own directory, with a program built from this work
// tree.
//
// The info string after the opening backticks determines how a block is treated:
//
//	sh                    run by bash; it must exit with status 0
//	sh exit=5             it must exit with this status
//	sh needs=node         skipped if node is not installed; with HAREPOST_TEST_STRICT=true that fails the test
//	sh library=node       skipped unless $DOCS_NODE_MODULES names a folder with its packages
//	sh library=python     skipped unless $DOCS_PYTHONPATH lists its libraries; see make docs-libraries
//	sh server             runs in its own terminal until the document ends
//	sh norun: reason      not run, for the given reason
//	text, json            directly after sh: its expected output
//	text from=serve       eventual output of the terminal whose command line has this word
//	go file=a.go          written to that file; so are js, python, json, toml with file=
//	go                    a whole file that must compile
//
// A page that links to the quickstart's section "Set up" begins with that section's blocks.
// A page that uses $DATABASE_URL gets a new PostgreSQL database.
// The comment <!-- stop --> stops the document's terminals as Ctrl-C would.
//
// Exported variables persist between blocks. A key, secret or id that ends in "..." (hp_live_...,
// whsec_..., hr_..., job_...) is replaced by the last such value printed. Ports 8080 and 9000 to
// 9009 are replaced by free ports. Output may differ in white space, ids and times. In expected
// output, "..." matches any text within a line, or any lines if it is on a line by itself.
package docs_test

import (
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// waitTimeout bounds every wait. It is long because test machines are busy.
const waitTimeout = 60 * time.Second

const (
	root   = "../../.."      // of the repository
	manual = root + "/docs/" // the folder of the documents
)

func TestMain(m *testing.M) {
	// Background jobs of a shell ignore SIGINT, which these tests use to stop programs. Installing
	// a handler restores the default for this process's children.
	if signal.Ignored(os.Interrupt) {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}
	cmdtest.MainLong(m)
}

// documents returns the paths of the manual's pages and of the README.
func documents(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(manual + "*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("no documents (%v)", err)
	}
	more, _ := filepath.Glob(manual + "*/*.md") // the pattern is valid
	return append(slices.Concat(files, more), filepath.Join(root, "README.md"))
}

func readBlocks(t *testing.T, file string) []block {
	t.Helper()
	blocks, err := parse(readText(t, file))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return blocks
}

// TestCommands runs every document.
func TestCommands(t *testing.T) {
	t.Parallel()
	harnesstest.Need(t, "bash")
	setUp := sectionBlocks(t, manual+"quickstart.md", "Set up")
	for _, file := range documents(t) {
		blocks := readBlocks(t, file)
		if !runnable(blocks) {
			continue
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			if slices.ContainsFunc(blocks, func(b block) bool { return b.server && strings.HasPrefix(b.text, "nats-server") }) {
				harnesstest.Need(t, "nats-server")
			}
			r := newReader(t)
			if strings.Contains(readText(t, file), "$DATABASE_URL") {
				r.env = append(r.env, "DATABASE_URL="+harnesstest.Postgres(t).URL())
			}
			if slices.Contains(links(readText(t, file)), "quickstart.md#set-up") {
				r.follow("quickstart.md", setUp)
			}
			r.follow(filepath.Base(file), blocks)
		})
	}
}

// sectionBlocks returns the blocks between a second-level heading and the next.
func sectionBlocks(t *testing.T, file, heading string) []block {
	t.Helper()
	before, rest, _ := strings.Cut(readText(t, file), "\n## "+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	blocks, err := parse(strings.Repeat("\n", strings.Count(before, "\n")+2) + section) // keeps the line numbers
	if err != nil || len(blocks) == 0 {
		t.Fatalf("%s: no blocks under %q (%v)", file, heading, err)
	}
	return blocks
}

func runnable(blocks []block) bool {
	for _, b := range blocks {
		if b.lang == "sh" && !b.norun {
			return true
		}
	}
	return false
}

// TestGoCompiles vets every Go block, including those that no command runs.
func TestGoCompiles(t *testing.T) {
	t.Parallel()
	n := 0
	for _, file := range documents(t) {
		for _, b := range readBlocks(t, file) {
			if b.lang != "go" {
				continue
			}
			n++
			source := filepath.Join(t.TempDir(), "snippet.go")
			if err := os.WriteFile(source, []byte(b.text), 0o600); err != nil {
				t.Fatal(err)
			}
			vet := exec.CommandContext(t.Context(), "go", "vet", source) // minutes with an empty build cache
			vet.Dir = root
			text, err := vet.CombinedOutput()
			if err != nil {
				t.Errorf("%s:%d: %v\n%s", file, b.line, err, text)
			}
		}
	}
	if n == 0 {
		t.Error("no Go blocks in the documents")
	}
}

// TestLinks checks that relative links point to existing files and headings.
func TestLinks(t *testing.T) {
	anchorsOf := map[string]map[string]bool{} // by file: many links lead to one long page
	files := documents(t)
	for _, name := range []string{"ARCHITECTURE", "CHANGELOG", "CONTRIBUTING", "INVARIANTS", "SECURITY"} {
		files = append(files, filepath.Join(root, name+".md"))
	}
	for _, file := range files {
		for _, link := range links(readText(t, file)) {
			path, fragment, _ := strings.Cut(link, "#")
			target := file
			if path != "" {
				target = filepath.Join(filepath.Dir(file), path)
			}
			targetText, err := os.ReadFile(target)
			if info, statErr := os.Stat(target); statErr == nil && info.IsDir() {
				continue
			}
			if err != nil {
				t.Errorf("%s: link to %s: %v", file, link, err)
				continue
			}
			if anchorsOf[target] == nil {
				anchorsOf[target] = anchors(string(targetText))
			}
			if fragment != "" && !anchorsOf[target][fragment] {
				t.Errorf("%s: link to %s: there is no such heading", file, link)
			}
		}
	}
}
