package docs_test

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestTroubleshootingQuotesExistingMessages checks that each entry in a column "message" of
// troubleshooting.md is part of a string literal in the product. "..." matches any text.
func TestTroubleshootingQuotesExistingMessages(t *testing.T) {
	literals := productLiterals(t)
	found := 0
	inMessageTable := false
	for line := range strings.Lines(readText(t, manual+"troubleshooting.md")) {
		row, isRow := strings.CutPrefix(line, "| ")
		cell, _, _ := strings.Cut(row, " |")
		inMessageTable = isRow && (inMessageTable || cell == "message")
		if !inMessageTable || cell == "message" || cell == "---" {
			continue
		}
		messages := codeSpans(cell)
		if len(messages) == 0 {
			t.Errorf("the row %q quotes no message", cell)
		}
		for _, m := range messages {
			found++
			want := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(m), `\.\.\.`, ".+"))
			if !slices.ContainsFunc(literals, want.MatchString) {
				t.Errorf("no string in the code contains %q", m)
			}
		}
	}
	if found < 40 {
		t.Errorf("only %d messages found", found)
	}
}

// productLiterals returns the product's string literals, without tests and their helper packages.
func productLiterals(t *testing.T) []string {
	t.Helper()
	var literals []string
	collect := func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && strings.Contains(entry.Name(), "test"):
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			literals = append(literals, stringLiterals(readText(t, path))...)
		}
		return nil
	}
	for _, dir := range []string{"api", "client", "cmd", "engine", "internal", "raftstore", "transport", "wal"} {
		if err := filepath.WalkDir(filepath.Join(root, dir), collect); err != nil {
			t.Fatal(err)
		}
	}
	return literals
}

// stringLiterals returns the values of the string literals in Go source.
func stringLiterals(source string) []string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	var literals []string
	for {
		switch _, kind, text := s.Scan(); kind {
		case token.EOF:
			return literals
		case token.STRING:
			if value, err := strconv.Unquote(text); err == nil {
				literals = append(literals, value)
			}
		}
	}
}
