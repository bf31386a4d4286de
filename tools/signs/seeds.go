package main

import (
	"go/ast"
	"path"
	"regexp"
	"strings"
)

// globalDraw matches the functions of math/rand and math/rand/v2 that use the global source.
var globalDraw = regexp.MustCompile(`^(N|Perm|Shuffle|Read|(Int|Uint|Float|NormFloat|ExpFloat)\d*[Nn]?)$`)

// unseededNames matches, for each package, the functions that choose their own seed.
var unseededNames = map[string]*regexp.Regexp{
	"math/rand":          globalDraw,
	"math/rand/v2":       globalDraw,
	"pgregory.net/rapid": regexp.MustCompile(`^(Make)?Check$`),
	"testing/quick":      regexp.MustCompile(`^Check`),
}

// unseeded reports randomness that would differ between two runs of a test.
func (c *checker) unseeded(file *ast.File) {
	byPackage := map[string]*regexp.Regexp{}
	for _, i := range file.Imports {
		imported := strings.Trim(i.Path.Value, `"`)
		name := path.Base(strings.TrimSuffix(imported, "/v2"))
		if i.Name != nil {
			name = i.Name.Name
		}
		byPackage[name] = unseededNames[imported]
	}
	exempt := map[int]bool{} // by line
	for _, group := range file.Comments {
		exempt[c.files.Position(group.Pos()).Line] = strings.HasPrefix(group.Text(), "unseeded: ")
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return !strings.HasPrefix(n.Name.Name, "Benchmark")
		case *ast.SelectorExpr:
			pkg, ok := n.X.(*ast.Ident)
			if !ok || byPackage[pkg.Name] == nil || exempt[c.files.Position(n.Pos()).Line] {
				return true
			}
			if byPackage[pkg.Name].MatchString(n.Sel.Name) {
				c.report(n.Pos(), "a test with a new seed in every run: use test/randtest")
			}
		}
		return true
	})
}
