package wording

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// jargon also matches inside the names of flags, variables and metrics.
	jargon = regexp.MustCompile(`(?i)(?:^|[^a-z]|\\n)(lanes?|reigns?|young|(?:that|who) leads)(?:[^a-z]|$)`)

	// replaced matches phrases that have a standard word in their place, and no other use.
	replaced = regexp.MustCompile(`(?i)\b(the way back|barred|its maker|shipped log|for good|mend(?:s|ed)?|leaps?|leapt|doubt(?:s|ed)|address guard)\b`)

	// promised matches released names and values of the field error, which keep their words.
	promised = regexp.MustCompile(`"this key is barred from payloads"|clock\.leapt|"leapt"|leap years`)

	// code matches the blocks, spans and link targets of Markdown.
	code = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`|\\]\\([^)\n]*\\)")
)

// Help, errors, log messages and metric names are string literals. The console, the API's
// documents, the deployments and the manual are files of their own.
func TestUsersReadNoJargon(t *testing.T) {
	checked := 0
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "browsertest", "dist", "node_modules", "out", "test", "testdata", "tools"}, d.Name()):
			return filepath.SkipDir
		case d.IsDir() || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		for i, line := range userText(t, path) {
			line = promised.ReplaceAllString(line, "")
			if m := jargon.FindStringSubmatch(line); m != nil {
				t.Errorf("%s:%d: users read %q: say destination, term, in memory or the leader", path, i+1, m[1])
			}
			if phrase := replaced.FindString(line); phrase != "" {
				t.Errorf("%s:%d: users read %q: docs/contributing/manual.md has the standard words", path, i+1, phrase)
			}
			checked++
		}
		return nil
	})
	if err != nil || checked == 0 {
		t.Fatalf("%d lines checked: %v", checked, err)
	}
}

// userText returns, line by line, the part of a file that can reach a user. Of a Go file, this is
// its literals, except in imports. Of a page of the manual, it is the prose.
func userText(t *testing.T, path string) []string {
	isManual := slices.Contains([]string{"../../README.md", "../../CHANGELOG.md"}, path) || filepath.Dir(path) == "../../docs" && filepath.Ext(path) == ".md"
	if !isManual && !slices.Contains([]string{".go", ".html", ".js", ".json", ".service", ".tmpl", ".txt", ".yaml", ".yml"}, filepath.Ext(path)) {
		return nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if isManual {
		text = code.ReplaceAllFunc(text, func(found []byte) []byte {
			return bytes.Repeat([]byte("\n"), bytes.Count(found, []byte("\n"))) // keeps the line numbers
		})
	}
	lines := strings.Split(string(text), "\n")
	if filepath.Ext(path) != ".go" {
		return lines
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	literals := make([]string, len(lines))
	ast.Inspect(file, func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok {
			literals[files.Position(n.Pos()).Line-1] += " " + literal.Value
		}
		_, isImport := n.(*ast.ImportSpec)
		return !isImport
	})
	return literals
}
