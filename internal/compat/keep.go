package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Keep fails the test if items lacks an item of the last release, unless exceptions.txt allows
// that. list names the release's file in testdata, without its extension. With
// HAREPOST_COMPAT=write, Keep writes the file instead.
func Keep(t testing.TB, list string, items Items) {
	t.Helper()
	file := filepath.Join(Root(t), "internal", "compat", "testdata", list+".txt")
	if os.Getenv("HAREPOST_COMPAT") == "write" {
		if err := os.WriteFile(file, []byte(items.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v (HAREPOST_COMPAT=write makes the list)", err)
	}
	Report(t, list, Breaks(parseItems(string(text)), items))
}

// Report fails the test if there are breaks that exceptions.txt does not accept, or
// exceptions of this list that accept nothing.
func Report(t testing.TB, list string, breaks []Break) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(Root(t), exceptionsFile))
	if err != nil {
		t.Fatal(err)
	}
	exceptions, err := parseExceptions(string(text))
	if err != nil {
		t.Fatal(err)
	}
	if message := judge(list, breaks, exceptions); message != "" {
		t.Error(message)
	}
}

// judge returns a message about unaccepted breaks or unused exceptions, or "".
func judge(list string, breaks []Break, exceptions []exception) string {
	accepted := map[string]bool{} // false: the exception was not needed yet
	for _, e := range exceptions {
		if e.list == list {
			accepted[e.item] = false
		}
	}
	var message strings.Builder
	for _, b := range breaks {
		if _, found := accepted[b.Item]; found {
			accepted[b.Item] = true
			continue
		}
		fmt.Fprintf(&message, "\n  %s: %s\n      %s", list, b.Item, b.Change)
	}
	if message.Len() > 0 {
		return "this breaks programs and scripts written for the last release:" + message.String() + "\n" + advice
	}
	for _, e := range exceptions {
		if e.list == list && !accepted[e.item] {
			fmt.Fprintf(&message, "%s:%d accepts a break that is not there, delete the line: %s: %s\n", exceptionsFile, e.line, e.list, e.item)
		}
	}
	return message.String()
}

const advice = "Keep the old name working beside the new one, as a deprecated alias; put new methods into an interface of their own.\n" +
	"If the old result was wrong, accept the break in " + exceptionsFile + ", with the reason: LIST: ITEM # REASON"

// Root returns the directory of the module that the test belongs to.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			t.Fatal("there is no go.mod above the directory of the test")
		}
		dir = filepath.Dir(dir)
	}
}
