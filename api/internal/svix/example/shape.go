package example

import "slices"

// A shape is all the schemas that apply to one value: those behind $ref and allOf, and one
// alternative of each anyOf and oneOf.
type shape struct {
	parts   []*node // an outer schema comes before its inner ones
	example *node
	objects int // how many parts have properties
}

// combine returns the shape of a value that matches all of schemas. It fails if there is no such
// value, or if the value would have to contain itself.
func (b *builder) combine(schemas []*node, depth int) (s shape, ok bool) {
	exampleObjects := 0
	for _, schema := range schemas {
		inner, ok := b.expand(schema, depth)
		if !ok {
			return s, false
		}
		s.parts, s.objects = append(s.parts, inner.parts...), s.objects+inner.objects
		if inner.example != nil && (s.example == nil || inner.objects > exampleObjects) {
			s.example, exampleObjects = inner.example, inner.objects
		}
	}
	if exampleObjects < s.objects {
		s.example = nil // it lacks the properties that the other schemas add
	}
	return s, true
}

// expand returns the shape of one schema.
func (b *builder) expand(schema *node, depth int) (s shape, ok bool) {
	if !b.spend(1) || depth > maxDepth || schema.is('f') || b.open[schema] {
		return s, false
	}
	var inner []*node
	if target := b.target(b.get(schema, "$ref")); target != nil {
		inner = append(inner, target)
	}
	for _, item := range b.list(schema, "allOf") {
		inner = append(inner, item.value)
	}
	b.open[schema] = true
	for _, keyword := range []string{"oneOf", "anyOf"} {
		if options := b.list(schema, keyword); len(options) > 0 {
			inner = append(inner, b.choose(options, depth+1))
		}
	}
	delete(b.open, schema)
	if s, ok = b.combine(inner, depth+1); !ok {
		return s, false
	}
	if b.get(schema, "properties") != nil {
		s.objects, s.example = s.objects+1, nil
	}
	if examples := b.items(b.get(schema, "examples")); len(examples) > 0 {
		s.example = examples[0].value
	} else if example := b.get(schema, "example"); example != nil {
		s.example = example
	}
	s.parts = slices.Insert(s.parts, 0, schema)
	return s, true
}

// choose returns the first alternative that can have a value other than null, or else the last
// one that can be null.
func (b *builder) choose(options []member, depth int) *node {
	chosen := options[0].value
	for _, option := range options {
		if s, ok := b.expand(option.value, depth); ok {
			chosen = option.value
			if b.typeOf(s) != "null" {
				break
			}
		}
	}
	return chosen
}

// keyword returns the first value that a part of s has for a keyword, or nil.
func (b *builder) keyword(s shape, name string) *node {
	for _, part := range s.parts {
		if v := b.get(part, name); v != nil {
			return v
		}
	}
	return nil
}

// typeOf returns a type that s allows, "null" only if there is no other, and "" if s does not tell.
func (b *builder) typeOf(s shape) string {
	declared := b.keyword(s, "type")
	for _, item := range b.items(declared) {
		if declared = item.value; string(declared.raw) != `"null"` || !b.spend(1) {
			break
		}
	}
	switch {
	case declared.is('"') && b.spend(len(declared.raw)/16):
		return declared.text()
	case s.objects > 0 || b.keyword(s, "additionalProperties") != nil:
		return "object"
	case b.keyword(s, "items") != nil || b.keyword(s, "prefixItems") != nil:
		return "array"
	}
	return ""
}
