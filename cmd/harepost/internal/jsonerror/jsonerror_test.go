package jsonerror

import (
	"strings"
	"testing"
)

func TestErrorHasPlaceAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"{\r\n  \"é\": 1,\r\n}": "line 2, column 9: a trailing comma",
		"[1,\r2,]":              "line 2, column 2: a trailing comma",
		"{“a”: 1}":              "line 1, column 2: a curly quote (U+201C): JSON needs straight double quotes",
		`{"a”: 1}`:              "a curly quote before it does not end a string",
		`{"a”: "b"}`:            "a curly quote before it does not end a string",
		"{'a': 1}":              "column 2: a single quote",
		"{name: 1}":             "a name without double quotes",
		"```json\n{}\n```":      "column 1: a code fence",
		"{a: 1}":                "column 2: a name without double quotes",
		"{\n// why\n}":          "line 2, column 1: a comment",
		`{"a": None}`:           "column 7: None is not JSON",
		`{"a": nil}`:            "nil is not JSON",
		`{"a": -Infinity}`:      "-Infinity is not JSON",
		"{\"a\":\u00a01}":       "column 6: a no-break space (U+00A0)",
		`{"a": "C:\Users"}`:     "column 10: a backslash that begins no escape",
		"{\"a\": \"b\nc\"}":     "line 1, column 9: a line break in a string",
		"{\"a\": 1\n":           "line 1, column 8: it ends too early",
		"":                      "line 1, column 1: it ends too early",
		"{}\n{}":                "line 2, column 1: '{' follows the end of the value",
		`{"a": 1 "b": 2}`:       "column 9: invalid character",
		"{\n\"a\": \"b\"}":      "line 2, column 8: a JSON string is not allowed here",
	} {
		if err := Unmarshal([]byte(text), new(map[string]int)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}
