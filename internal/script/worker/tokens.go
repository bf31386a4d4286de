package worker

import (
	"bytes"
	"encoding/json/jsontext"
	"hash/maphash"
	"math"
	"math/bits"
	"math/rand/v2"
	"strconv"
)

// A token is a JSON value, or the bracket that opens one.
type token struct {
	text  []byte
	start int
	name  uint64 // the hash of its field's name; an element has the hash of its array's name
	path  uint64 // the hash of all names and indexes that lead to it
	rank  int    // its place in its object; 0 for a name that is an index, which JavaScript sorts
}

func (t *token) isNumber() bool { return t.text[0] == '-' || isDigit(t.text[0]) }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// maxDepth is more levels than QuickJS parses.
const maxDepth = 10_000

var seed, saltA, saltB = maphash.MakeSeed(), rand.Uint64(), rand.Uint64()

// combine hashes a pair, as wyhash does. It runs for each token, so it avoids maphash's calls.
func combine(a, b uint64) uint64 {
	high, low := bits.Mul64(a^saltA, b^saltB)
	high, low = bits.Mul64(high^saltA, low^saltB)
	return high ^ low
}

// walk visits the tokens of a JSON text. For any other text the tokens mean nothing. Unlike jsontext
// it is a single pass without validation, since QuickJS decides what is JSON.
func walk(text []byte, visit func(*token)) {
	type level struct {
		name, path uint64
		count      int
		isObject   bool
	}
	open, t, wantsName := make([]level, 1, 8), new(token), false
	for i, end := 0, 0; i < len(text) && len(open) <= maxDepth; i = end {
		in := &open[len(open)-1]
		end = i + 1
		switch text[i] {
		case ' ', '\t', '\r', '\n', ':':
			continue
		case ',':
			wantsName = in.isObject
			continue
		case '}', ']':
			open = open[:max(len(open)-1, 1)]
			continue
		case '{', '[':
		case '"':
			end = endOfString(text, i)
		default:
			for end < len(text) && text[end] > ' ' && text[end] != ',' && text[end] != '}' && text[end] != ']' {
				end++
			}
		}
		t.text, t.start = text[i:end], i
		if wantsName {
			name := unquote(t.text)
			t.name, t.rank, wantsName = maphash.Bytes(seed, name), 0, false
			if !isIndex(name) {
				in.count++
				t.rank = in.count
			}
			t.path = combine(in.path, t.name)
			continue
		}
		if !in.isObject {
			in.count++
			t.name, t.path, t.rank = in.name, combine(in.path, uint64(in.count)), 0
		}
		visit(t)
		if wantsName = text[i] == '{'; wantsName || text[i] == '[' {
			open = append(open, level{name: t.name, path: t.path, isObject: wantsName})
		}
	}
}

func endOfString(text []byte, start int) int {
	for end := start + 1; ; {
		n := bytes.IndexByte(text[end:], '"')
		if n < 0 {
			return len(text)
		}
		before := text[end : end+n]
		end += n + 1
		if (len(before)-len(bytes.TrimRight(before, `\`)))%2 == 0 {
			return end
		}
	}
}

// unquote returns the content of a string. One with half a character keeps its quotes and escapes, so
// that it differs from its repaired form.
func unquote(quoted []byte) []byte {
	if len(quoted) >= 2 && bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	if content, err := jsontext.AppendUnquote(nil, quoted); err == nil {
		return content
	}
	return append([]byte{0xff}, quoted...) // which no content begins with
}

func isIndex(name []byte) bool {
	if len(name) == 0 || !isDigit(name[0]) || name[0] == '0' && len(name) > 1 {
		return false
	}
	n, err := strconv.ParseUint(string(name), 10, 32)
	return err == nil && n < math.MaxUint32
}

// fingerprint is the same for two JSON texts if they differ only in white space, escapes, and the order
// of names that are indexes. Whatever a script cannot see, such as the first of two fields with one
// name, or bytes that are not UTF-8, makes an original differ from all that the script can return.
func fingerprint(text []byte) (sum uint64) {
	walk(text, func(t *token) {
		value := t.text
		if value[0] == '"' {
			value = unquote(value)
		}
		sum += maphash.Comparable(seed, [...]uint64{t.path, uint64(t.rank), uint64(t.text[0]), maphash.Bytes(seed, value)})
	})
	return sum
}
