package openapi

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/harepost/harepost/api/internal/jsonenc"
)

// An object is a JSON object that keeps the order of its members. A value is an *object, []any,
// string, json.Number, bool or nil.
type object struct {
	names  []string
	values map[string]any
}

// newObject returns an object with the given pairs of a name and a value.
func newObject(pairs ...any) *object {
	o := &object{values: map[string]any{}}
	for pair := range slices.Chunk(pairs, 2) {
		o.set(pair[0].(string), pair[1])
	}
	return o
}

func (o *object) has(name string) bool {
	_, ok := o.values[name]
	return ok
}

func (o *object) set(name string, value any) {
	if !o.has(name) {
		o.names = append(o.names, name)
	}
	o.values[name] = value
}

// take removes a member and returns its value, or nil.
func (o *object) take(name string) any {
	value := o.values[name]
	delete(o.values, name)
	o.names = slices.DeleteFunc(o.names, func(other string) bool { return other == name })
	return value
}

// child returns a member that is an object, or else a new, empty object.
func (o *object) child(name string) *object {
	if child, ok := o.values[name].(*object); ok {
		return child
	}
	return newObject()
}

// children returns the members as child does.
func (o *object) children() iter.Seq2[string, *object] {
	return func(yield func(string, *object) bool) {
		for _, name := range o.names {
			if !yield(name, o.child(name)) {
				return
			}
		}
	}
}

// with returns a copy of o with the members of other. Members that are objects in both are merged.
func (o *object) with(other *object) *object {
	merged := newObject()
	for _, from := range []*object{o, other} {
		for _, name := range from.names {
			value := from.values[name]
			if child, ok := value.(*object); ok {
				value = merged.child(name).with(child)
			}
			merged.set(name, value)
		}
	}
	return merged
}

// asList returns a list as it is, and any other value but nil as a list of one.
func asList(value any) []any {
	if list, ok := value.([]any); ok || value == nil {
		return list
	}
	return []any{value}
}

// parseYAML reads a mapping.
func parseYAML(text []byte) (*object, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	if len(document.Content) != 1 || document.Content[0].Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%.40q is not a mapping", text)
	}
	value, err := fromYAML(document.Content[0])
	if err != nil {
		return nil, err
	}
	return value.(*object), nil
}

func fromYAML(n *yaml.Node) (any, error) {
	items := make([]any, len(n.Content))
	for i, child := range n.Content {
		var err error
		if items[i], err = fromYAML(child); err != nil {
			return nil, err
		}
	}
	switch tag := n.ShortTag(); {
	case n.Kind == yaml.SequenceNode:
		return items, nil
	case n.Kind == yaml.MappingNode:
		o := newObject()
		for i := 0; i < len(items); i += 2 {
			name := n.Content[i].Value
			if o.has(name) || n.Content[i+1].Value == "" && items[i+1] == nil {
				return nil, fmt.Errorf("line %d: %q is repeated or has no value; a text with a comma needs quotes", n.Content[i].Line, name)
			}
			o.set(name, items[i+1])
		}
		return o, nil
	case n.Kind != yaml.ScalarNode:
	case tag == "!!str" || tag == "!!timestamp":
		return n.Value, nil
	case tag == "!!null":
		return nil, nil
	case tag == "!!bool":
		return strings.EqualFold(n.Value, "true"), nil
	case json.Valid([]byte(n.Value)):
		return json.Number(n.Value), nil
	}
	return nil, fmt.Errorf("line %d: %q has no form in JSON", n.Line, n.Value)
}

// expandedLevels is the depth to which the members of objects have lines of their own. That is
// one line for each property of a schema, and each response of an operation.
const expandedLevels = 5

// appendJSON appends a value that is depth levels below the document.
func appendJSON(b []byte, value any, depth int) []byte {
	switch v := value.(type) {
	case *object:
		inner, outer, separator := "", "", ", "
		if depth < expandedLevels && len(v.names) > 1 || depth < 3 {
			outer = "\n" + strings.Repeat("  ", depth)
			inner, separator = outer+"  ", ","
		} else {
			depth = expandedLevels
		}
		b = append(b, '{')
		for i, name := range v.names {
			if i > 0 {
				b = append(b, separator...)
			}
			b = append(jsonenc.AppendString(append(b, inner...), name), ": "...)
			b = appendJSON(b, v.values[name], depth+1)
		}
		return append(append(b, outer...), '}')
	case []any:
		b = append(b, '[')
		for i, item := range v {
			if i > 0 {
				b = append(b, ", "...)
			}
			b = appendJSON(b, item, expandedLevels)
		}
		return append(b, ']')
	case string:
		return jsonenc.AppendString(b, v)
	case nil:
		return append(b, "null"...)
	}
	return fmt.Append(b, value)
}
