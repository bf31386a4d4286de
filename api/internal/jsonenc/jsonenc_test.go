package jsonenc

import (
	"strings"
	"testing"
	"time"
)

func TestAppend(t *testing.T) {
	f := func(want string, parts ...any) {
		t.Helper()
		if got := string(Append([]byte("[1,"), parts...)); got != "[1,"+want {
			t.Errorf("got %.200s, want [1,%.200s", got, want)
		}
	}
	type object = map[string]any
	f(`"a\"b\\c\n\u0000<é😀`+"\u2028\ufffd\"", "a\"b\\c\n\x00<é😀\u2028\xff")
	f(`"2026-06-10T14:22:10Z"`, TimeOrNull(time.Date(2026, 6, 10, 15, 22, 10, 999_999_999, time.FixedZone("", 3600))))
	f(`{"a":[],"b":null,"c":{}}`, object{"c": object(nil), "b": ListOrNull(nil), "a": []int(nil)})
	f(`{"b":"1","b":"2"}`, Pairs(func(yield func(name, value string) bool) { _ = yield("b", "1") && yield("b", "2") }))

	// Parts are joined, and empty ones left out.
	f(`{}`, struct{}{})
	f(`{"b":1,"a":2}`, nil, object{"b": 1}, object{}, (*struct{})(nil), object{"a": 2}, nil)

	// A Raw keeps its white space, escapes, numbers and repeated names, at any offset and depth.
	const raw = "{ \"a\" :\n1.0, \"a\":\"\\u0041\\ud83d\" }"
	long, deep := strings.Repeat("x", 100_000), strings.Repeat("[", 10_000)+strings.Repeat("]", 10_000)
	f(raw, Raw(raw))
	f(`{"a":`+raw+`,"b":"`+long+`","c":[null,`+deep+`,null,`+raw+`]}`,
		object{"a": Raw(raw)}, object{"b": long, "c": []Raw{nil, Raw(deep), Raw("null"), Raw(raw)}})
}
