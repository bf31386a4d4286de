package provider

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"
	"strings"
)

// The functions of this file find values in JSON without validating or decoding the rest. They do
// not recurse, and treat malformed text as the end.

// asJSON returns body from its first bracket, or nil if it is no object or array.
func asJSON(body []byte) []byte {
	body = skipDividers(bytes.TrimPrefix(body, []byte("\ufeff")))
	if len(body) == 0 || body[0] != '{' && body[0] != '[' {
		return nil
	}
	return body
}

func isDivider(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

func skipDividers(text []byte) []byte {
	for len(text) > 0 && isDivider(text[0]) {
		text = text[1:]
	}
	return text
}

// valueBytes returns the length of the value with which text begins, or 0.
func valueBytes(text []byte) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
			if depth == 0 && i < len(text) {
				return i + 1
			}
		case c == '{' || c == '[':
			depth++
		case depth == 0 && (c == '}' || c == ']' || isDivider(c)):
			return i
		case c == '}' || c == ']':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}

// items yields the values in an array, or the names and values in an object.
func items(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := skipDividers(text[1:]); ; {
			n := valueBytes(rest)
			if n == 0 || !yield(rest[:n]) {
				return
			}
			rest = skipDividers(rest[n:])
		}
	}
}

// members yields the names, as they are written, and the values of an object.
func members(text []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		if len(text) == 0 || text[0] != '{' {
			return
		}
		var name []byte
		for item := range items(text) {
			if name == nil {
				name = item
			} else if len(name) < 2 || name[0] != '"' || !yield(name[1:len(name)-1], item) {
				return
			} else {
				name = nil
			}
		}
	}
}

// lookup returns an object's text, number or boolean at a path, or "".
func lookup(text []byte, path string) string {
	for want := range strings.SplitSeq(path, ".") {
		if !bytes.Contains(text, []byte(want)) { // much faster than the scan
			return ""
		}
		object := text
		text = nil
		for name, value := range members(object) {
			if string(name) == want {
				text = value
				break
			}
		}
	}
	switch {
	case len(text) == 0 || text[0] == '{' || text[0] == '[' || string(text) == "null":
		return ""
	case text[0] != '"':
		return string(text)
	case bytes.IndexByte(text, '\\') >= 0:
		if unquoted, err := jsontext.AppendUnquote(nil, text); err == nil {
			return string(unquoted)
		}
	}
	return string(text[1 : len(text)-1])
}
