package compat

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Keep fails the test if items lacks an item of any release, unless exceptions.txt allows that.
// list names the file in each release's folder, without its extension.
func Keep(t testing.TB, list string, items Items) {
	t.Helper()
	breaks := map[string][]Break{}
	for version, text := range Released(t, list+".txt", items.String()) {
		breaks[version] = Breaks(parseItems(text), items)
	}
	report(t, list, breaks)
}

// report fails the test if there are breaks that exceptions.txt does not accept, or
// exceptions of this list that accept nothing. The keys of breaks are the versions of releases.
func report(t testing.TB, list string, breaks map[string][]Break) {
	t.Helper()
	if message := judge(list, breaks, readExceptions(t)); message != "" {
		t.Error(message)
	}
}

// judge returns a message about unaccepted breaks or unused exceptions, or "".
func judge(list string, breaks map[string][]Break, exceptions []exception) string {
	accepted := map[string]bool{} // false: the exception was not needed yet
	for _, e := range exceptions {
		if e.list == list {
			accepted[e.item] = false
		}
	}
	var message strings.Builder
	for _, version := range slices.Sorted(maps.Keys(breaks)) {
		heading := "this breaks programs and scripts written for release " + version + ":\n"
		for _, b := range breaks[version] {
			if _, found := accepted[b.Item]; found {
				accepted[b.Item] = true
				continue
			}
			fmt.Fprintf(&message, "%s  %s: %s\n      %s\n", heading, list, b.Item, b.Change)
			heading = ""
		}
	}
	if message.Len() > 0 {
		return message.String() + advice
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
