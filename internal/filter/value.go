package filter

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"strconv"
	"sync"
)

// A value is a JSON value that is decoded on demand. A nil value is a missing member.
type value struct {
	name, raw []byte // name is unescaped, and set for a member of an object

	decoded bool
	items   []value        // of an array or an object
	byName  map[string]int // of items, for a large object
	text    []byte         // of a string, or the significant digits of a number

	// A number is sign × 0.text × 10^exponent.
	sign     int
	exponent int64
}

// maxListedMembers is the size above which an object gets an index.
const maxListedMembers = 64

func (v *value) kind() jsontext.Kind {
	if v == nil {
		return 0
	}
	return jsontext.Value(v.raw).Kind()
}

func (v *value) isContainer() bool { return v.kind() == '{' || v.kind() == '[' }

var (
	decoders = sync.Pool{New: func() any { return new(jsontext.Decoder) }}
	lenient  = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}
)

// open returns the elements or members. For malformed JSON it returns nil.
func (v *value) open() []value {
	if v.decoded || !v.isContainer() {
		return v.items
	}
	d := decoders.Get().(*jsontext.Decoder)
	defer decoders.Put(d)
	defer d.Reset(new(bytes.Buffer)) // or the pool would keep the payload
	d.Reset(bytes.NewBuffer(v.raw), lenient...)
	v.items = make([]value, 0, min(1+len(v.raw)/32, 16))
	if all := v.raw; v.readItems(d, all) != nil || len(v.raw) != len(all) {
		v.items = nil
	}
	return v.items
}

// readItems decodes the container that comes next in d, whose input is all. It also opens arrays
// within arrays, since a search enters those at any depth and would read each level again.
func (v *value) readItems(d *jsontext.Decoder, all []byte) error {
	v.decoded = true
	next := func() ([]byte, error) {
		raw, err := d.ReadValue()
		return all[int(d.InputOffset())-len(raw) : d.InputOffset()], err
	}
	token, err := d.ReadToken()
	start := d.InputOffset() - 1
	for isObject := token.Kind() == '{'; err == nil && d.PeekKind() != '}' && d.PeekKind() != ']'; {
		v.items = append(v.items, value{})
		item := &v.items[len(v.items)-1]
		if isObject {
			if item.name, err = next(); err != nil {
				break
			}
			item.name = unquote(item.name)
		}
		if !isObject && d.PeekKind() == '[' {
			err = item.readItems(d, all)
		} else {
			item.raw, err = next()
		}
	}
	if err != nil {
		return err
	}
	if _, err = d.ReadToken(); err == nil {
		v.raw = all[start:d.InputOffset()]
	}
	return err
}

// member returns the last member with a name, as JavaScript does, or nil.
func (v *value) member(name string) *value {
	items := v.open()
	if len(items) <= maxListedMembers {
		for i := len(items) - 1; i >= 0; i-- {
			if string(items[i].name) == name {
				return &items[i]
			}
		}
		return nil
	}
	if v.byName == nil {
		v.byName = make(map[string]int, len(items))
		for i := range items {
			v.byName[string(items[i].name)] = i
		}
	}
	if i, ok := v.byName[name]; ok {
		return &items[i]
	}
	return nil
}

func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted) // it replaces what is not UTF-8
	return text
}

// scalar decodes a string or a number, and returns v.
func (v *value) scalar() *value {
	if !v.decoded {
		v.decoded = true
		if v.kind() == '"' {
			v.text = unquote(v.raw)
		} else if v.kind() == '0' {
			v.decodeNumber()
		}
	}
	return v
}

func (v *value) decodeNumber() {
	digits, negative := bytes.CutPrefix(v.raw, []byte("-"))
	if i := bytes.IndexAny(digits, "eE"); i >= 0 {
		v.exponent, _ = strconv.ParseInt(string(digits[i+1:]), 10, 62) // saturates
		digits = digits[:i]
	}
	whole, fraction, hasPoint := bytes.Cut(digits, []byte("."))
	if hasPoint {
		digits = append(whole[:len(whole):len(whole)], fraction...)
	}
	significant := bytes.TrimLeft(digits, "0")
	v.exponent += int64(len(whole) - (len(digits) - len(significant)))
	switch v.text = bytes.TrimRight(significant, "0"); {
	case len(v.text) == 0:
	case negative:
		v.sign = -1
	default:
		v.sign = 1
	}
}

// prepare decodes all of an operand, so that matching only reads it. It returns its depth.
func (v *value) prepare() (depth int) {
	if !v.isContainer() {
		v.scalar()
		return 0
	}
	for i := range v.open() {
		depth = max(depth, v.items[i].prepare())
	}
	v.member("") // builds the index
	return depth + 1
}

// memoryBytes estimates the memory of a decoded value.
func (v *value) memoryBytes() int {
	const valueBytes = 128
	n := valueBytes * cap(v.items)
	for i := range v.items {
		n += v.items[i].memoryBytes()
	}
	return n
}

// compare orders two strings or two numbers. ok is false for any other pair.
func compare(a, b *value) (order int, ok bool) {
	switch kind := a.kind(); {
	case kind != b.kind():
	case kind == '"':
		return bytes.Compare(a.scalar().text, b.scalar().text), true
	case kind == '0':
		if a.scalar().sign != b.scalar().sign {
			return cmp.Compare(a.sign, b.sign), true
		}
		return a.sign * cmp.Or(cmp.Compare(a.exponent, b.exponent), bytes.Compare(a.text, b.text)), true
	}
	return 0, false
}

// equal reports whether a value equals an operand, whose size bounds the work.
func equal(v, operand *value) bool {
	if order, ok := compare(v, operand); ok || v.kind() != operand.kind() || !v.isContainer() {
		return order == 0 && v.kind() == operand.kind()
	}
	if len(v.open()) != len(operand.items) {
		return false
	}
	for i := range operand.items {
		want, got := &operand.items[i], &v.items[i]
		if v.kind() == '{' {
			got = v.member(string(want.name))
		}
		if !equal(got, want) {
			return false
		}
	}
	return true
}

func isValid(raw []byte) bool { return jsontext.Value(raw).IsValid(lenient...) }
