package main

import (
	"fmt"
	"go/ast"
	"path/filepath"
	"slices"
	"strings"
)

const engineInternal = "engine/internal/"

// layers lists the folders of engine/internal. Each may import only those before it.
var layers = []string{
	"stored", "clock", "meter", "core", "runner", "limits", "objects", "intake", "views", "delivery",
	"upkeep", "operations", "monitoring", "services", "coretest",
}

// layerOrder reports imports within engine/internal that run against layers. Tests may import any layer.
func (c *checker) layerOrder(path string, file *ast.File) {
	relative, _ := filepath.Rel(c.root, path) // path is below the root
	inside, isInternal := strings.CutPrefix(filepath.ToSlash(relative), engineInternal)
	from, _, isInFolder := strings.Cut(inside, "/")
	if !isInternal || !isInFolder || strings.HasSuffix(path, "_test.go") {
		return
	}
	if !slices.Contains(layers, from) {
		c.report(file.Package, from+" is no layer of engine/internal: add it to tools/signs and ARCHITECTURE.md")
		return
	}
	for _, i := range file.Imports {
		imported, isInternal := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), module+engineInternal)
		to, _, _ := strings.Cut(imported, "/")
		if isInternal && slices.Index(layers, to) > slices.Index(layers, from) {
			c.report(i.Pos(), fmt.Sprintf("the layer %s must not import the higher layer %s: see ARCHITECTURE.md", from, to))
		}
	}
}
