package fields

import (
	"iter"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
)

// An Object is a JSON object of a request. It aliases the request's bytes.
type Object struct {
	dialect Dialect
	options Options
	of      *Field // whose value it is; nil for the body
	members []Member

	asked    []string  // the names that the handler has asked for, whether or not they are present
	opened   []*Object // the objects and lists in it that the handler has read
	isStrict bool
	inline   [12]string // the first array of asked
}

// Parse reads a body, which must be a JSON object.
func Parse(d Dialect, body []byte, options Options) *Object {
	return newObject(d, options, nil, d.Members(Field{Raw: jsondec.AsObject(body)}))
}

func newObject(d Dialect, options Options, of *Field, members []Member) *Object {
	o := &Object{dialect: d, options: options, of: of, members: members}
	o.asked = o.inline[:0]
	return o
}

// open returns the object for the value of f. It replaces an earlier reading of that value.
func (f Field) open(options Options, members []Member) *Object {
	p := f.parent
	o := newObject(p.dialect, p.options|options, new(f), members)
	if !f.isItem {
		p.opened = slices.DeleteFunc(p.opened, func(earlier *Object) bool { return earlier.of.name == f.name })
	}
	p.opened = append(p.opened, o)
	return o
}

// Field returns a field, which may be absent. If it has several names, the first one with a value
// other than null counts. If the dialect accepts a repeated name, its last value counts.
func (o *Object) Field(names ...string) Field {
	f := Field{parent: o, name: names[0]}
	o.asked = append(o.asked, names[0])
	for _, name := range names {
		found := Field{parent: o, name: name}
		if o.options&AnyCase != 0 {
			o.findAnyCase(name, &found)
		} else {
			o.find(name, &found)
		}
		if !f.Given() && found.Present() {
			f = found
		}
	}
	return f
}

// find sets the value of f, if the object has a member with that name.
func (o *Object) find(name string, f *Field) {
	for i := range o.members {
		if m := &o.members[i]; string(m.Name) == name {
			f.Raw, m.isRead = m.Value, true
		}
	}
}

var withoutDelimiters = strings.NewReplacer("_", "", "-", "")

// findAnyCase is find for the option AnyCase. Errors then name the field as the request spells it.
func (o *Object) findAnyCase(name string, f *Field) {
	name = withoutDelimiters.Replace(name)
	found := false
	for i := range o.members {
		m := &o.members[i]
		if !strings.EqualFold(withoutDelimiters.Replace(string(m.Name)), name) {
			continue
		}
		f.name, f.Raw, m.isRead = string(m.Name), m.Value, true
		if found {
			f.Fail(repeatedRule)
			return
		}
		found = true
	}
}

// Peek returns a field without reading it. The field stays unknown, and is never suggested.
func (o *Object) Peek(name string) Field {
	f := Field{parent: o, name: name}
	for _, m := range o.members {
		if string(m.Name) == name {
			f.Raw = m.Value
		}
	}
	return f
}

// Len returns the number of members.
func (o *Object) Len() int { return len(o.members) }

// Has reports whether any of the names is present, even as null. A patch changes only such fields.
func (o *Object) Has(names ...string) bool { return o.Field(names...).Present() }

// All returns the names and fields in the order of the request. They all count as read.
func (o *Object) All() iter.Seq2[string, Field] {
	o.AcceptIf(func([]byte) bool { return true })
	return func(yield func(string, Field) bool) {
		for _, m := range o.members {
			if name := string(m.Name); !yield(name, Field{Raw: m.Value, parent: o, name: name}) {
				return
			}
		}
	}
}

// Patch sets *field to value if the object has any of the names.
func Patch[T any](o *Object, field *T, value T, names ...string) {
	if o.Has(names...) {
		*field = value
	}
}
