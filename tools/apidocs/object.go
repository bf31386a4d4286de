package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// An object is a JSON object that preserves the order of its members.
type object struct {
	names  []string
	values map[string]json.RawMessage
	// parsed has the members that get has read. Without it, each $ref would parse most of the file.
	parsed map[string]*object
}

// UnmarshalJSON reads the members in order.
func (o *object) UnmarshalJSON(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return fmt.Errorf("%.40s is not an object", text)
	}
	o.values = map[string]json.RawMessage{}
	o.parsed = map[string]*object{}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return err
		}
		o.names = append(o.names, name.(string))
		o.values[name.(string)] = value
	}
	return nil
}

// get returns the object at a path of names, or an empty object.
func (o *object) get(path ...string) *object {
	for _, name := range path {
		if o.parsed[name] == nil {
			var next object
			if o.values[name] == nil || json.Unmarshal(o.values[name], &next) != nil {
				return &object{}
			}
			o.parsed[name] = &next
		}
		o = o.parsed[name]
	}
	return o
}

// list returns the objects of an array member.
func (o *object) list(name string) []*object {
	var found []*object
	if o.values[name] != nil {
		_ = json.Unmarshal(o.values[name], &found) // ignore other types
	}
	return found
}

// text returns a string member's value, another member's JSON, or "" if it is absent.
func (o *object) text(name string) string {
	raw := o.values[name]
	var s string
	if raw == nil || json.Unmarshal(raw, &s) == nil {
		return s
	}
	return string(raw)
}

// has reports whether an array of strings contains word.
func (o *object) has(name, word string) bool {
	var words []string
	return o.values[name] != nil && json.Unmarshal(o.values[name], &words) == nil && contains(words, word)
}

func contains(words []string, word string) bool {
	for _, w := range words {
		if w == word {
			return true
		}
	}
	return false
}

// target resolves a $ref and returns its target with the target's name.
func (d *document) target(o *object) (*object, string) {
	ref := o.text("$ref")
	if ref == "" {
		return o, ""
	}
	path := strings.Split(strings.TrimPrefix(ref, "#/"), "/")
	return d.root.get(path...), path[len(path)-1]
}
