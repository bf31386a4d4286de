package jsonerror

import (
	"strings"
	"testing"
)

func TestErrorHasPlaceAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"{\r\n  \"é\": 1,\r\n}": "line 2, column 9: invalid character ','",
		"[1,\r2,]":              "line 2, column 2: invalid character ','",
		"{“a”: 1}":              "line 1, column 2: invalid character '“'",
		"{\"a\":\u00a01}":       `column 6: invalid character '\u00a0'`,
		`{"a": "C:\Users"}`:     "column 10: invalid escape sequence",
		"{\"a\": 1\n":           "line 1, column 8: it ends too early",
		"":                      "line 1, column 1: it ends too early",
		"{}\n{}":                "line 2, column 1: more text follows the end of the value",
		`{"a": 1 "b": 2}`:       "column 9: invalid character",
		"{\n\"a\": \"b\"}":      "line 2, column 8: a JSON string is not allowed here",
	} {
		if err := Unmarshal([]byte(text), new(map[string]int)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}
