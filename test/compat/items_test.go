package compat

import (
	"slices"
	"testing"
)

// breaksOf returns the breaks between two lists, each as "ITEM (CHANGE)".
func breaksOf(released, current string) []string {
	var texts []string
	for _, b := range Breaks(parseItems(released), parseItems(current)) {
		texts = append(texts, b.Item+" ("+b.Change+")")
	}
	return texts
}

func TestBreaks(t *testing.T) {
	f := func(name, released, current string, want ...string) {
		t.Helper()
		if got := breaksOf(released, current); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	const gone, unexpected = "is gone", "is new, and older programs do not expect it"
	const send = "send\nsend --data: $SEND_DATA, -d, value\n"
	f("the same", send, send)
	f("a number that is whole by chance", "GET / 200 .ms: number\n", "GET / 200 .ms: integer|number\n")
	f("an integer that gets a fraction", "GET / 200 .ms: integer\n", "GET / 200 .ms: number\n", "GET / 200 .ms: integer ("+gone+", there is: number)")
	f("additions", send, "list\n"+"send\nsend --data: $SEND_DATA, -d, default 1, value\nsend --label: value\n")
	f("a removed flag", send, "send\n", "send --data ("+gone+")")
	f("a removed command, without its flags", send, "sender\n", "send ("+gone+")")
	f("a renamed variable", send, "send\nsend --data: $SEND_BODY, -d, value\n",
		"send --data: $SEND_DATA (is gone, there is: $SEND_BODY, -d, value)")
	f("a flag that takes a value", "send --sign: no value\n", "send --sign: value\n", "send --sign: no value (is gone, there is: value)")
	f("a new requirement", "send\n", "send: requires --to\n", "send: requires --to ("+unexpected+")")
	f("a requirement of something new", "send\n", "list: requires --to\nsend\n")
	f("a requirement that is dropped", "send: requires --to\n", "send\n")
	f("a field that may be null", "GET / 200 .id: string\n", "GET / 200 .id: may be null, string\n",
		"GET / 200 .id: may be null ("+unexpected+")")
	f("a renamed field with parts", "GET / 200 .a: array\nGET / 200 .a[]: object\nGET / 200 .a[].id: string\nGET / 200 .ab: string\n",
		"GET / 200 .b: array\nGET / 200 .b[]: object\nGET / 200 .b[].id: string\nGET / 200 .ab: string\n", "GET / 200 .a ("+gone+")")
}

func TestItemsAreReadAsWritten(t *testing.T) {
	items := Items{}
	items.Add("serve --listen", "value", `default "127.0.0.1:8080"`, "value")
	items.Add("serve")
	const want = "serve\nserve --listen: default \"127.0.0.1:8080\", value\n"
	if text := items.String(); text != want || parseItems(text).String() != want {
		t.Errorf("%q, read as %q; want %q", text, parseItems(text).String(), want)
	}
}
