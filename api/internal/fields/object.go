package fields

import (
	"bytes"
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

	// read has the names that have been asked for, each with its Object if it was opened as one.
	// It is nil if nothing is to be reported as unread.
	read map[string]*Object
}

// Parse reads a body, which must be a JSON object.
func Parse(d Dialect, body []byte, options Options) *Object {
	return newObject(d, options, nil, d.Members(Field{Raw: jsondec.AsObject(body)}))
}

func newObject(d Dialect, options Options, of *Field, members []Member) *Object {
	o := &Object{dialect: d, options: options, of: of, members: members}
	if options&TrackUnread != 0 && len(members) > 0 {
		o.read = map[string]*Object{}
	}
	return o
}

// Field returns a field, which may be absent. If it has several names, the first one with a value
// other than null counts. If the dialect accepts a repeated name, its last value counts.
func (o *Object) Field(names ...string) Field {
	f := Field{parent: o, name: names[0]}
	for _, name := range names {
		if o.options&AnyCase != 0 {
			o.findAnyCase(name, &f)
		} else {
			o.find(name, &f)
		}
		if o.read != nil && o.read[f.name] == nil {
			o.read[f.name] = nil
		}
		if f.Given() {
			break
		}
	}
	return f
}

// find sets the name and the value of f, if the object has a member with that name.
func (o *Object) find(name string, f *Field) {
	for _, m := range slices.Backward(o.members) {
		if string(m.Name) == name {
			f.name, f.Raw = name, m.Value
			return
		}
	}
}

var withoutDelimiters = strings.NewReplacer("_", "", "-", "")

// findAnyCase is find for the option AnyCase. Errors then name the field as the request spells it.
func (o *Object) findAnyCase(name string, f *Field) {
	name = withoutDelimiters.Replace(name)
	found := false
	for _, m := range o.members {
		if !strings.EqualFold(withoutDelimiters.Replace(string(m.Name)), name) {
			continue
		}
		f.name, f.Raw = string(m.Name), m.Value
		if found {
			f.Fail(repeatedRule)
			return
		}
		found = true
	}
}

// IgnoredTwin returns a warning if the object has both names of a field, with different values, so that Field
// ignores one. A client that writes back what it has read may have changed just that one.
func (o *Object) IgnoredTwin(name, twin string) (warning string) {
	used, ignored := o.Field(name), o.Field(twin)
	if !used.Given() {
		used, ignored = ignored, used
	}
	withoutSpace := func(f Field) []byte { return bytes.Join(bytes.Fields(f.Raw), nil) }
	if !used.Given() || !ignored.Present() || bytes.Equal(withoutSpace(used), withoutSpace(ignored)) {
		return ""
	}
	return ignored.name + " is ignored, because " + used.name + " has another value: change both, or leave one out"
}

// Has reports whether any of the names is present, even as null. A patch changes only such fields.
func (o *Object) Has(names ...string) bool { return o.Field(names...).Present() }

// All returns the names and fields in the order of the request. They all count as read.
func (o *Object) All() iter.Seq2[string, Field] {
	o.read = nil
	return func(yield func(string, Field) bool) {
		for _, m := range o.members {
			if name := string(m.Name); !yield(name, Field{Raw: m.Value, parent: o, name: name}) {
				return
			}
		}
	}
}

// Unread returns the names of the fields that have not been asked for, in the order of the request. It
// includes the fields of nested objects that were opened, as in "oauth.scope", except for objects in
// lists. It needs the option TrackUnread.
func (o *Object) Unread() (names []string) {
	if o.read == nil {
		return nil
	}
	for _, m := range o.members {
		switch inner, isRead := o.read[string(m.Name)]; {
		case !isRead:
			names = append(names, string(m.Name))
		case inner != nil:
			for _, name := range inner.Unread() {
				names = append(names, string(m.Name)+"."+name)
			}
		}
	}
	return names
}

// Patch sets *field to value if the object has any of the names.
func Patch[T any](o *Object, field *T, value T, names ...string) {
	if o.Has(names...) {
		*field = value
	}
}
