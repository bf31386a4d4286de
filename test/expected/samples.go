package expected

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Samples collects JSON values that a server has returned, for an API without a document. A field
// "may be null" or "may be absent" if it was so in any sample.
type Samples struct {
	Opaque []string // fields whose content is the user's, such as a payload
	Enums  []string // fields whose values are facts too

	values map[string][]any
}

// Add adds a value that encoding/json has decoded. Values with the same name describe one item.
func (s *Samples) Add(name string, value any) {
	if s.values == nil {
		s.values = map[string][]any{}
	}
	s.values[name] = append(s.values[name], value)
}

// AddSamples adds the fields of the samples.
//
//	GET /app 200 .data[].uid: may be null, string
func (items Items) AddSamples(s *Samples) {
	for name, values := range s.values {
		s.describe(items, name+" ", "", values)
	}
}

// describe adds the item for all values of one field, and the items of their parts.
func (s *Samples) describe(items Items, name, field string, values []any) {
	at := strings.TrimSpace(name)
	types := map[string]bool{}
	members := map[string][]any{}
	var elements []any
	objects := 0
	for _, value := range values {
		if value == nil {
			items.Add(at, "may be null")
			continue
		}
		types[TypeOf(value)] = true
		switch value := value.(type) {
		case map[string]any:
			objects++
			for key, member := range value {
				members[key] = append(members[key], member)
			}
		case []any:
			elements = append(elements, value...)
		default:
			if slices.Contains(s.Enums, field) {
				items.Add(at, fmt.Sprintf("%#v", value))
			}
		}
	}
	if len(types) > 0 {
		items.Add(at, strings.Join(slices.Sorted(maps.Keys(types)), "|"))
	}
	if slices.Contains(s.Opaque, field) {
		return
	}
	for key, values := range members {
		if len(values) < objects {
			items.Add(name+"."+key, "may be absent")
		}
		s.describe(items, name+"."+key, key, values)
	}
	if len(elements) > 0 {
		s.describe(items, name+"[]", field, elements)
	}
}

// TypeOf returns the type of a value that encoding/json has decoded. It knows no
// integers, because a sample of a number, such as a duration, may be whole by chance.
func TypeOf(value any) string {
	switch value.(type) {
	case map[string]any:
		return "object"
	case []any:
		return "array"
	case string:
		return "string"
	case bool:
		return "boolean"
	case float64:
		return "number"
	}
	return "null"
}
