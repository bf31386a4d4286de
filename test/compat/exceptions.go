package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const exceptionsFile = "test/compat/testdata/exceptions.txt"

// An exception accepts one break.
type exception struct {
	line int    // in the file, from 1
	list string // the break's list; "go" for Go names
	item string // as the failed test names it
}

func readExceptions(t testing.TB) []exception {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(Root(t), exceptionsFile))
	if err != nil {
		t.Fatal(err)
	}
	exceptions, err := parseExceptions(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return exceptions
}

// parseExceptions reads lines like "metrics: harepost_lanes # REASON". Empty lines,
// and those that begin with #, are skipped.
func parseExceptions(text string) ([]exception, error) {
	var exceptions []exception
	line := 0
	for entry := range strings.Lines(text) {
		line++
		entry = strings.TrimSpace(entry)
		if entry == "" || strings.HasPrefix(entry, "#") {
			continue
		}
		entry, reason, _ := strings.Cut(entry, " # ")
		list, item, found := strings.Cut(entry, ": ")
		if !found || strings.TrimSpace(reason) == "" {
			return nil, fmt.Errorf("%s:%d is not LIST: ITEM # REASON", exceptionsFile, line)
		}
		exceptions = append(exceptions, exception{line, list, strings.TrimSpace(item)})
	}
	return exceptions, nil
}
