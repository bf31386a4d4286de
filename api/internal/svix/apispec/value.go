package apispec

import (
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A value is a part of a document. It keeps the order of members and the digits of numbers.
//
// A YAML alias shares its anchor's value, so values form a graph without cycles that can be far
// smaller than its JSON. The readers treat a nil value as an absent one.
type value struct {
	kind    jsontext.Kind // '{', '[', '"', '0', 't', 'f' or 'n'
	line    int32         // 0 if the document has only one
	text    string        // of a string, or the JSON of another scalar
	members []member      // of an object, or without names of a list
	index   map[string]*value
	parent  *value // where it is written
}

type member struct {
	name  string
	value *value
}

// indexFrom is the number of members from which an object has an index.
const indexFrom = 16

func (v *value) is(kind jsontext.Kind) bool { return v != nil && v.kind == kind }

// get returns a member of an object, or nil.
func (v *value) get(name string) *value {
	if !v.is('{') {
		return nil
	}
	if v.index != nil {
		return v.index[name]
	}
	for _, m := range v.members {
		if m.name == name {
			return m.value
		}
	}
	return nil
}

// given is like get, but treats null as absent.
func (v *value) given(name string) *value {
	if found := v.get(name); !found.is('n') {
		return found
	}
	return nil
}

// add appends a member that v does not have yet.
func (v *value) add(name string, child *value) {
	v.members = append(v.members, member{name, child})
	if v.kind == '{' && len(v.members) >= indexFrom {
		if v.index == nil {
			v.index = make(map[string]*value)
		}
		for _, m := range v.members[len(v.index):] {
			v.index[m.name] = m.value
		}
	}
}

var (
	escapeToken   = strings.NewReplacer("~", "~0", "/", "~1")
	unescapeToken = strings.NewReplacer("~1", "/", "~0", "~")
)

// find returns the value at a JSON Pointer below v, or nil.
func (v *value) find(pointer string) *value {
	for _, token := range strings.Split(pointer, "/")[1:] {
		if i, err := strconv.Atoi(token); err == nil && v.is('[') && i >= 0 && i < len(v.members) {
			v = v.members[i].value
		} else {
			v = v.get(unescapeToken.Replace(token))
		}
	}
	return v
}

// errorf returns an error that begins with the place of v. The text continues it: "must be ...".
func (v *value) errorf(format string, args ...any) error {
	return placeError{v, fmt.Sprintf(format, args...)}
}

// A placeError finds its place only when it is shown, because that searches the values around it.
type placeError struct {
	value *value
	text  string
}

func (e placeError) Error() string {
	v, place := e.value, ""
	for at := v; at.parent != nil; at = at.parent {
		i := slices.IndexFunc(at.parent.members, func(m member) bool { return m.value == at })
		if i >= 0 && at.parent.kind == '{' {
			place = "/" + escapeToken.Replace(clip(at.parent.members[i].name)) + place
		} else if i >= 0 {
			place = "/" + strconv.Itoa(i) + place
		}
	}
	place = cmp.Or(clip(place), "the document")
	if v.line > 0 && v.parent != nil {
		place = fmt.Sprintf("line %d: %s", v.line, place)
	}
	return place + " " + e.text
}

// clip shortens a text of the document for an error.
func clip(text string) string {
	const maxBytes = 300
	if len(text) <= maxBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxBytes], "") + "…"
}
