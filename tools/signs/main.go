package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: signs DIR")
		os.Exit(2)
	}
	findings, err := check(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "signs:", err)
		os.Exit(2)
	}
	for _, f := range findings {
		fmt.Println(f)
	}
	if len(findings) > 0 {
		os.Exit(1)
	}
}

// A checker collects the findings of one tree.
type checker struct {
	root       string
	files      *token.FileSet
	sources    map[string][]string // non-test files by directory
	documented map[string]bool     // directories with a package comment
	findings   []string
}

// check returns the sorted findings below root.
func check(root string) ([]string, error) {
	c := &checker{root: root, files: token.NewFileSet(), sources: map[string][]string{}, documented: map[string]bool{}}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return c.enter(root, path, d.Name())
		}
		if filepath.Ext(path) == ".go" {
			return c.file(path)
		}
		return nil
	})
	for dir, files := range c.sources {
		if !c.documented[dir] {
			c.findings = append(c.findings, files[0]+":1: package without a doc comment directly above package")
		}
	}
	slices.Sort(c.findings)
	return c.findings, err
}

// enter skips directories that are not part of the module.
func (c *checker) enter(root, path, name string) error {
	if path == root {
		return nil
	}
	if name == "testdata" || name == "vendor" || name == "node_modules" || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") {
		return filepath.SkipDir
	}
	if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil {
		return filepath.SkipDir
	}
	return nil
}

func (c *checker) file(path string) error {
	file, err := parser.ParseFile(c.files, path, nil, parser.ParseComments)
	if err != nil {
		return err
	}
	if !strings.HasSuffix(path, "_test.go") {
		dir := filepath.Dir(path)
		c.sources[dir] = append(c.sources[dir], path)
		c.documented[dir] = c.documented[dir] || file.Doc != nil && strings.TrimSpace(file.Doc.Text()) != ""
		c.foldedStatements(file)
	} else if !imports(file, "testing/synctest") {
		c.sleeps(file)
	}
	if strings.HasSuffix(path, "_test.go") {
		c.unseeded(file)
	}
	if !strings.HasPrefix(path, filepath.Join(c.root, "test")+string(filepath.Separator)) {
		c.programRuns(file)
	}
	if filepath.Dir(path) != filepath.Join(c.root, "internal", "timezone") {
		c.zoneLoads(file)
	}
	c.importDirection(path, file)
	c.layerOrder(path, file)
	c.unfinished(file)
	c.vagueWording(file)
	return nil
}

func imports(file *ast.File, path string) bool {
	return slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == `"`+path+`"` })
}

var unfinished = regexp.MustCompile(`\b(TODO|FIXME)\b`)

func (c *checker) unfinished(file *ast.File) {
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if mark := unfinished.FindString(comment.Text); mark != "" {
				c.report(comment.Pos(), "unfinished work: "+mark)
			}
		}
	}
}

// vague matches pronouns and clauses that take the place of a named subject, also across a line
// break. It is case-sensitive after the first letter, so that http.NoBody passes.
var vague = regexp.MustCompile(`\b([Ww]hoever|[Nn]obody|[Ss]omebody|[Ww]ho\s+leads|[Ww]hat\s+waits)\b`)

// quoted matches quoted text, which may be a literal such as a Unix user name.
var quoted = regexp.MustCompile(`"[^"\n]*"`)

func (c *checker) vagueWording(file *ast.File) {
	for _, group := range file.Comments {
		for _, match := range vague.FindAllString(quoted.ReplaceAllString(group.Text(), `""`), -1) {
			phrase := strings.Join(strings.Fields(match), " ")
			c.report(group.Pos(), fmt.Sprintf("vague %q in a comment: name the subject, such as the caller or the leader", phrase))
		}
	}
}

// sleeps reports calls of time.Sleep, and statements that only wait for a new timer.
func (c *checker) sleeps(file *ast.File) {
	timeouts := map[ast.Node]bool{} // the cases of selects that have an alternative
	ast.Inspect(file, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectStmt); ok && len(s.Body.List) > 1 {
			for _, clause := range s.Body.List {
				timeouts[clause.(*ast.CommClause).Comm] = true
			}
		}
		if callsTime(n, "Sleep") || waitsForTimer(n) && !timeouts[n] {
			c.report(n.Pos(), "a test that sleeps: step a clock, use testing/synctest, or wait for a condition")
		}
		return true
	})
}

// waitsForTimer reports whether n is a statement that receives from a timer that it creates.
func waitsForTimer(n ast.Node) bool {
	var value ast.Expr
	switch s := n.(type) {
	case *ast.ExprStmt:
		value = s.X
	case *ast.AssignStmt:
		value = s.Rhs[0]
	}
	receive, ok := ast.Unparen(value).(*ast.UnaryExpr)
	if !ok || receive.Op != token.ARROW {
		return false
	}
	channel := ast.Unparen(receive.X)
	if field, ok := channel.(*ast.SelectorExpr); ok {
		return callsTime(field.X, "NewTimer", "NewTicker")
	}
	return callsTime(channel, "After", "Tick")
}

// callsTime reports whether n calls one of the named functions of package time.
func callsTime(n ast.Node, names ...string) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	function, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := function.X.(*ast.Ident)
	return ok && pkg.Name == "time" && slices.Contains(names, function.Sel.Name)
}

// programRuns reports uses of the harepost program, which would make the quick tests slow.
func (c *checker) programRuns(file *ast.File) {
	for n := range ast.Preorder(file) {
		s, ok := n.(*ast.SelectorExpr)
		if !ok || s.Sel.Name != "Program" && s.Sel.Name != "Released" {
			continue
		}
		if pkg, ok := s.X.(*ast.Ident); ok && pkg.Name == "harnesstest" {
			c.report(s.Pos(), "a test that runs the program: move it to test/e2e")
		}
	}
}

// zoneLoads reports calls of time.LoadLocation, whose rules are the machine's, however old.
func (c *checker) zoneLoads(file *ast.File) {
	for n := range ast.Preorder(file) {
		if callsTime(n, "LoadLocation") {
			c.report(n.Pos(), "a zone from the machine: use timezone.Current().Load")
		}
	}
}

func (c *checker) report(at token.Pos, text string) {
	p := c.files.Position(at)
	c.findings = append(c.findings, fmt.Sprintf("%s:%d: %s", p.Filename, p.Line, text))
}
