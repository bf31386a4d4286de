package commands

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

// The body is sent unchanged, from an argument, a file or standard input.
func TestSendKeepsBodyUnchanged(t *testing.T) {
	text := func(s string) *string { return &s }
	f := func(name string, c SendCmd, stdin string, want any, contentType string) {
		t.Helper()
		got, err := c.build(strings.NewReader(stdin), time.Now())
		if err != nil || got.Body != want || got.Headers["Content-Type"] != contentType {
			t.Errorf("%s: %+v, %v; want body %q and Content-Type %q", name, got, err, want, contentType)
		}
	}
	f("none", SendCmd{}, "unread", nil, "")
	f("empty", SendCmd{Data: text("")}, "", "", "")
	f("JSON with its blanks", SendCmd{Data: text(" {\"a\": 1}\n")}, "", " {\"a\": 1}\n", "application/json")
	f("no JSON", SendCmd{Data: text("a=1")}, "", "a=1", "")
	f("the caller's type", SendCmd{Data: text("{}"), Headers: []string{"content-type: text/x"}}, "", "{}", "")
	file := filepath.Join(t.TempDir(), "body")
	cmdtest.WriteFile(t, file, []byte("[2]\n"))
	f("a file", SendCmd{Data: text("@" + file)}, "", "[2]\n", "application/json")
	f("standard input as data", SendCmd{Data: text("-")}, "[1]\n", "[1]\n", "application/json")
	f("standard input with an @", SendCmd{Data: text("@-")}, "[1]\n", "[1]\n", "application/json")
	f("standard input", SendCmd{DataFile: "-"}, "[1]\n", "[1]\n", "application/json")

	f("bytes that are not text", SendCmd{DataFile: "-"}, "\x89PNG\r\n\x00\xff", "\x89PNG\r\n\x00\xff", "")
	if _, err := (&SendCmd{DataFile: filepath.Join(t.TempDir(), "absent")}).build(nil, time.Now()); err == nil {
		t.Error("a file that does not exist was accepted")
	}
}

func TestNumbersTextCombinesRanges(t *testing.T) {
	t.Parallel()
	f := func(want string, numbers ...int) {
		t.Helper()
		if got := numbersText(numbers); got != want {
			t.Errorf("%v: %q, want %q", numbers, got, want)
		}
	}
	f("7", 7)
	f("1 to 3, 5, 7 to 8", 1, 2, 3, 5, 7, 8)
	var odd []int
	for i := range 30 {
		odd = append(odd, 2*i+1)
	}
	f("1, 3, 5, 7, 9, 11, 13, 15, 17, 19, 21, 23, 25, 27, 29, 31, 33, 35, 37, 39 and 10 more, which --json lists", odd...)
}
