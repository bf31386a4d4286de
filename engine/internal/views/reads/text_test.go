package reads

import (
	"bytes"
	"encoding/json"
	"testing"
	"unicode/utf8"
)

func TestTextFinderIgnoresCaseAndEscapesButNotTheEndOfANumber(t *testing.T) {
	for _, c := range []struct {
		payload, text string
		want          bool
	}{
		{`{"id":"ORD_123"}`, "ord_123", true},
		{`{"id":"ord_123"}`, `"ID":"Ord_1`, true},
		{`{"id":"ord_123"}`, "ord_124", false},
		{`"a@b"`, "a`b", false}, // they differ by the bit of the case
		{`"Ü"`, "ü", true},
		{`{"name":"J\u00fcrgen"}`, "JÜRGEN", true},
		{`"ΟΔΟΣ"`, "οδος", true},
		{`"Jurgen"`, "Jürgen", false},
		{`{"customer_id":42}`, `"customer_id": 42`, true},
		{`{"customer_id":421}`, `"customer_id": 42`, false},
		{`{"customer_id": 4207}`, `"customer_id": 42`, false},
		{`{"customer_id":42.5}`, `customer_id":42`, false},
		{`{"customer_id":42E3}`, `"customer_id":42`, false},
		{`[{"customer_id":421},{"customer_id":42}]`, `"customer_id":42`, true},
		{`{"inner":"{\"id\":421}"}`, `"id":42`, false},
		{`{"ids":[7,421]}`, `"ids": [7, 42`, false},
		{`{"id":"421"}`, `"id":"42`, true},
		{`{"at":"12:305"}`, `"at":"12:30`, true},
		{`{"id":421}`, "42", true},
		{`"M\u00FCller \u0026 \u0043o"`, "müller & co", true},
		{`"M\u00fcller"`, `m\u00fc`, true},
		{`"\ud83d\ude00"`, "😀", true},
		{`"\ud83d\u0041"`, "a", true},
		{`"{\"a\":\"x\/y\"}\n"`, "\"a\":\"x/y\"}\n", true},
		{`"C:\\new"`, `c:\new`, true},
		{`"C:\\new"`, "\n", false},
		{`\x\u12\u00e9\`, `\x\u12é\`, true},
		{"", "a", false},
		{`{"email":"jane@example.com"}`, `  "email": "jane@example.com"`, true},
		{`{"email":"jane@example.com"}`, `mail": "jane`, true},
		{"{\n  \"a\" : [ 1 , 2 ]\n}", `"a":[1,2]`, true},
		{`{"a":"x \"y","b":"M\u00fcller"}`, `"b": "müller`, true},
		{`{"name":"janedoe"}`, "jane doe", false},
		{`{"name":"jane doe"}`, `"name": "janedoe"`, false},
		{`{"list":"a,b"}`, "a, b", false},
		{`{"list":"a, b"}`, "a,b", false},
		{`[12]`, "[1 2]", false},
		{`a, b`, "a,b", false},
	} {
		f, payload := NewTextFinder(c.text), []byte(c.payload)
		if got := f.IsIn(payload); got != c.want || string(payload) != c.payload {
			t.Errorf("%q in %s: %v, want %v; the payload is now %s", c.text, c.payload, got, c.want, payload)
		}
	}
}

func FuzzTextFinderFindsWhatJSONEncodes(f *testing.F) {
	f.Add("<a href=\"/\">\\u0041\u2028\x00😀")
	f.Fuzz(func(t *testing.T, text string) {
		finder := NewTextFinder(text)
		payload, _ := json.Marshal(text)
		if !finder.IsIn([]byte(text)) || utf8.ValidString(text) && !finder.IsIn(payload) {
			t.Errorf("%q is not found in itself or in %s", text, payload)
		}
	})
}

func TestToLowerChangesOnlyASCIILetters(t *testing.T) {
	for i := range 256 {
		c, want := byte(i), byte(i)
		if 'A' <= c && c <= 'Z' {
			want += 'a' - 'A'
		}
		got := bytes.Repeat([]byte{c}, 9)
		if toLower(got); !bytes.Equal(got, bytes.Repeat([]byte{want}, 9)) {
			t.Errorf("%#x becomes %x", c, got)
		}
	}
}
