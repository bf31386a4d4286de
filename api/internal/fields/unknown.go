package fields

import (
	"iter"
	"reflect"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
)

// Accept lets the object have members that ask for nothing, such as those that the server has shown.
// Unlike the names that Field has read, these are never suggested.
func (o *Object) Accept(names ...string) {
	o.AcceptIf(func(name []byte) bool { return slices.Contains(names, string(name)) })
}

// AcceptIf is Accept for the names that match.
func (o *Object) AcceptIf(match func(name []byte) bool) {
	for i := range o.members {
		m := &o.members[i]
		m.isRead = m.isRead || match(m.Name)
	}
}

// Shown is like Field, for a member that only the server writes. It is never suggested.
func (o *Object) Shown(name string) Field {
	defer func() { o.asked = o.asked[:len(o.asked)-1] }()
	return o.Field(name)
}

// Suggest adds the paths of fields that another decoder reads, for the advice about an unknown one.
func (o *Object) Suggest(paths ...string) { o.asked = append(o.asked, paths...) }

// NamesOf returns the names in the JSON of a struct, for [Object.Accept]. Call it once for each type.
func NamesOf[T any]() (names []string) {
	names = []string{"warnings"} // which may follow any response
	for _, field := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}

// Strict makes unknown members count although they ask for nothing. It is for a body in which a
// misspelled null may be meant to narrow what the request does.
func (o *Object) Strict() { o.isStrict = true }

// Unknown returns the members that the handler has neither read nor accepted, and that ask for something.
// It includes those of the nested objects and lists that the handler has opened.
func (o *Object) Unknown() iter.Seq[Field] {
	return func(yield func(Field) bool) { o.eachUnknown(o.isStrict, yield) }
}

func (o *Object) eachUnknown(isStrict bool, yield func(Field) bool) bool {
	for _, m := range o.members {
		isUnknown := !m.isRead && (isStrict && !jsondec.IsMark(string(m.Name)) || !jsondec.AsksNothing(m.Name, m.Value))
		if isUnknown && !yield(Field{Raw: m.Value, parent: o, name: string(m.Name)}) {
			return false
		}
	}
	for _, inner := range o.opened {
		if !inner.eachUnknown(isStrict, yield) {
			return false
		}
	}
	return true
}

// Names returns the names of the members for which match is true, in the order of the request.
func (o *Object) Names(match func(name []byte) bool) (names []string) {
	for _, m := range o.members {
		if match(m.Name) {
			names = append(names, string(m.Name))
		}
	}
	return names
}

// Advice says what to write in place of an unknown field.
func (f Field) Advice() string { return jsondec.AdviseOnUnknown(nameOf(f), f.knownPaths()) }

// knownPaths returns the paths of the fields that the handler has asked for in the whole body. Of a
// list, it has only the item that contains f.
func (f Field) knownPaths() (paths []string) {
	var enclosing []*Object
	for o := f.parent; ; o = o.of.parent {
		enclosing = append(enclosing, o)
		if o.of == nil {
			break
		}
	}
	var add func(o *Object)
	add = func(o *Object) {
		for _, name := range o.asked {
			paths = append(paths, nameOf(Field{parent: o, name: name}))
		}
		for _, inner := range o.opened {
			if !inner.of.isItem || slices.Contains(enclosing, inner) {
				add(inner)
			}
		}
	}
	add(enclosing[len(enclosing)-1])
	return paths
}
