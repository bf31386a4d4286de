package main

import (
	"fmt"
	"go/ast"
	"path/filepath"
	"slices"
	"strings"
)

const module = "github.com/harepost/harepost/"

// mayImport lists the other top-level folders that each one may import. A folder that is missing
// imports none. Every folder may import internal.
var mayImport = map[string][]string{
	"engine":    {"wal", "scheduler", "transport"},
	"api":       {"engine"},
	"raftstore": {"engine", "wal"},
	"bench":     {"client"},
	"cmd":       {"api", "bench", "client", "engine", "raftstore", "transport", "wal"},
}

// importDirection reports imports between top-level folders that mayImport does not list.
//
// The folder test may import anything. So may tests outside internal, because they run real parts.
// All tests may import test/must, which imports nothing of ours.
func (c *checker) importDirection(path string, file *ast.File) {
	relative, _ := filepath.Rel(c.root, path) // path is below the root
	from, _, _ := strings.Cut(filepath.ToSlash(relative), "/")
	if from == "test" || from != "internal" && strings.HasSuffix(path, "_test.go") {
		return
	}
	allowed := append([]string{from, "internal"}, mayImport[from]...)
	for _, i := range file.Imports {
		if i.Path.Value == `"`+module+`test/must"` && strings.HasSuffix(path, "_test.go") {
			continue
		}
		imported, ours := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), module)
		if to, _, _ := strings.Cut(imported, "/"); ours && !slices.Contains(allowed, to) {
			c.report(i.Pos(), fmt.Sprintf("%s must not import %s: imports between top-level folders run one way", from, imported))
		}
	}
}
