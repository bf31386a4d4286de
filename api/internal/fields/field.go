package fields

import (
	"math"
	"strconv"

	"github.com/harepost/harepost/api/internal/jsondec"
)

// A Field is one value of a request. Its readers return the zero value if it is absent, null or
// invalid.
type Field struct {
	Raw    []byte  // valid JSON as it was sent, or nil; aliases the request
	parent *Object // nil for the body
	name   string
	isItem bool // of a list; name is its index
}

// A Step leads from an object to a member, or from a list to an item.
type Step struct {
	Name   string // of an item, its index
	IsItem bool
}

// Path returns the steps from the body to the field.
func (f Field) Path() (path []Step) {
	if f.parent == nil {
		return nil
	}
	if f.parent.of != nil {
		path = f.parent.of.Path()
	}
	return append(path, Step{f.name, f.isItem})
}

// Present reports whether the request has the field, even as null.
func (f Field) Present() bool { return f.Raw != nil }

// Given reports whether the field has a value other than null.
func (f Field) Given() bool { return f.Raw != nil && f.Raw[0] != 'n' }

// IsNull reports whether the field is present as null.
func (f Field) IsNull() bool { return f.Present() && !f.Given() }

// IsAlone reports whether the field is the only member of its object.
func (f Field) IsAlone() bool { return f.Present() && len(f.parent.members) == 1 }

// Fail records that the field is invalid. rule follows its name in the message: "must be ...".
func (f Field) Fail(rule string) { f.parent.dialect.Fail(f, rule) }

// WrongType records that the value, which must be present, is not what is allowed, such as "a string".
func (f Field) WrongType(allowed string) { f.parent.dialect.WrongType(f, allowed) }

// Required records an error if the field is absent or null.
func (f Field) Required() Field {
	if !f.Given() {
		f.Fail(RequiredRule)
	}
	return f
}

// NotNull records an error if the field is null. It is for values that a patch cannot clear.
func (f Field) NotNull() Field {
	if f.IsNull() {
		f.Fail("must not be null")
	}
	return f
}

// is reports whether the value starts with first, and records an error if it has another type.
func (f Field) is(first byte, allowed string) bool {
	if !f.Given() {
		return false
	}
	if f.Raw[0] != first {
		f.WrongType(allowed)
	}
	return f.Raw[0] == first
}

// Text reads a string.
func (f Field) Text() string {
	text, _ := f.LookupText()
	return text
}

// LookupText is like Text, and reports whether the field has a string.
func (f Field) LookupText() (text string, ok bool) {
	if !f.is('"', "a string") {
		return "", false
	}
	return string(jsondec.Unquote(f.Raw)), true
}

// TextIfAny is like Text, but a value of another type is no error.
func (f Field) TextIfAny() string {
	if !f.Given() || f.Raw[0] != '"' {
		return ""
	}
	return f.Text()
}

// OptText is like Text, but returns nil unless the field has a string.
func (f Field) OptText() *string {
	if text, ok := f.LookupText(); ok {
		return new(text)
	}
	return nil
}

// Bool reads a boolean.
func (f Field) Bool() bool { return string(f.Raw) != "false" && f.is('t', "true or false") }

// OptBool is like Bool, but returns nil if the field is absent or null.
func (f Field) OptBool() *bool {
	if !f.Given() {
		return nil
	}
	return new(f.Bool())
}

// Int reads an integer within inclusive bounds.
func (f Field) Int(low, high int) int {
	if !f.Given() {
		return 0
	}
	return f.parent.dialect.Int(f, low, high)
}

// AnyInt reads an integer, for a caller that words the error of its range.
func (f Field) AnyInt() int { return f.Int(math.MinInt, math.MaxInt) }

// RawObject returns the unchanged bytes of an object, or {} for an empty array. They alias the request.
func (f Field) RawObject() []byte {
	f.Raw = jsondec.AsObject(f.Raw)
	if !f.is('{', "an object") {
		return nil
	}
	return f.Raw
}

// Object reads a nested object. The result is never nil.
func (f Field) Object() *Object { return f.ObjectWith(0) }

// ObjectWith is like Object, but adds options to the options of the enclosing object.
func (f Field) ObjectWith(options Options) *Object {
	var members []Member
	if f.Raw = f.RawObject(); f.Raw != nil {
		members = f.parent.dialect.Members(f)
	}
	return f.open(options, members)
}

// Each calls read for each item of a list, and reports whether the field has a list. allowed
// describes the list in an error, such as "a list of strings".
func (f Field) Each(allowed string, read func(item Field)) bool {
	if !f.is('[', allowed) {
		return false
	}
	list, index := f.open(0, nil), 0
	r := jsondec.NewReader(f.Raw)
	_ = r.Elements(func() error { // Raw is valid
		raw, err := r.Value()
		read(Field{Raw: raw, parent: list, name: strconv.Itoa(index), isItem: true})
		index++
		return err
	})
	return true
}

// A SplitItem is an item of a list, with the members that its dialect has found if it is an object.
type SplitItem struct {
	Raw     []byte
	Members []Member
}

// EachObject is Each and Object for a list whose items the dialect has split. It scans nothing again.
func (f Field) EachObject(allowed string, items []SplitItem, read func(item Field, o *Object)) {
	if !f.is('[', allowed) {
		return
	}
	list := f.open(0, nil)
	for i, split := range items {
		item := Field{Raw: split.Raw, parent: list, name: strconv.Itoa(i), isItem: true}
		if item.NotNull().RawObject() != nil {
			read(item, item.open(0, split.Members))
		}
	}
}

// Texts reads a list of strings, in which null is "". An empty list is not nil.
func (f Field) Texts() []string {
	texts := []string{}
	if !f.Each("a list of strings", func(item Field) { texts = append(texts, item.Text()) }) {
		return nil
	}
	return texts
}

// TextMap reads an object of strings, in which null is "". An empty object is not nil.
func (f Field) TextMap() map[string]string {
	if !f.Given() {
		return nil
	}
	texts := map[string]string{}
	for name, value := range f.Object().All() {
		texts[name] = value.Text()
	}
	return texts
}
