package example

import (
	"cmp"
	"encoding/json/jsontext"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Limits on one built payload.
const (
	maxBytes = 64 << 10
	maxSteps = 100_000 // a step is a look at a schema or at an item of one
	maxDepth = 32      // of values, and of the references for one value
	maxItems = 10      // for minItems
	maxChars = 1000    // for minLength
)

// formats has a text for each format of a string.
var formats = map[string]string{
	"date-time": "2025-01-15T09:30:00Z", "date": "2025-01-15", "time": "09:30:00Z", "duration": "P1D",
	"email": "user@example.com", "hostname": "example.com", "ipv4": "192.0.2.1", "ipv6": "2001:db8::1",
	"uri": "https://example.com/", "url": "https://example.com/", "uri-reference": "https://example.com/",
	"uuid": uuid, "uuid4": uuid, "byte": "ZXhhbXBsZQ==",
}

const uuid = "3fa85f64-5717-4562-b3fc-2c963f66afa6"

// A builder writes a payload from the examples, defaults, enums and types of a schema's properties.
type builder struct {
	*document
	eventType    string
	onlyRequired bool
	open         map[*node]bool // the schemas that declare the values around the current one
	out          []byte
	steps        int
}

// spend counts steps, and reports whether the builder is within its limits.
func (b *builder) spend(steps int) bool {
	b.steps += steps
	return b.steps <= maxSteps && len(b.out) <= maxBytes
}

// list returns the items of a schema's keyword, and counts them as steps.
func (b *builder) list(schema *node, keyword string) []member {
	if items := b.items(b.get(schema, keyword)); b.spend(len(items)) {
		return items
	}
	return nil
}

// writeRoot writes the whole payload, unless it returns Placeholder.
func (b *builder) writeRoot() Source {
	if examples := b.items(b.get(b.root, "examples")); len(examples) > 0 {
		b.out = examples[0].value.raw // whatever else the schema has
		return Given
	}
	root := []*node{b.root}
	switch s, ok := b.combine(root, 0); {
	case ok && s.example != nil:
		b.out = s.example.raw
		return Given
	case b.write(root, 0) && b.spend(0) && string(b.out) != "{}" && string(b.out) != "null":
		return Fields
	}
	return Placeholder
}

// write appends a value that matches all of schemas. It appends nothing if it returns false.
func (b *builder) write(schemas []*node, depth int) bool {
	s, ok := b.combine(schemas, 0)
	if !ok || depth > maxDepth || b.keyword(s, "writeOnly").is('t') {
		return false
	}
	v, kind := b.stated(s), b.typeOf(s)
	if v != nil {
		if kind == "array" && !v.is('[') && !v.is('n') { // some documents list examples of the items
			b.out = append(append(append(b.out, '['), v.raw...), ']')
		} else {
			b.out = append(b.out, v.raw...)
		}
		return true
	}
	switch kind {
	case "object":
		b.writeObject(s, depth+1)
	case "array":
		b.writeArray(s, depth+1)
	case "string":
		b.out, _ = jsontext.AppendQuote(b.out, b.text(s))
	case "integer":
		b.out = strconv.AppendFloat(b.out, math.Ceil(b.number(s, 1)), 'f', -1, 64)
	case "number":
		b.out = strconv.AppendFloat(b.out, b.number(s, 0.01), 'f', -1, 64)
	case "boolean":
		b.out = append(b.out, "true"...)
	default:
		b.out = append(b.out, "null"...)
	}
	return true
}

// stated returns a value that the schemas spell out, or nil.
func (b *builder) stated(s shape) *node {
	if constant := b.keyword(s, "const"); constant != nil {
		return constant
	}
	var enum []member // the shortest, because a part may narrow another's
	for _, part := range s.parts {
		if values := b.list(part, "enum"); len(values) > 0 && (enum == nil || len(values) < len(enum)) {
			enum = values
		}
	}
	var first *node
	for _, m := range enum {
		if len(enum) == 1 || string(m.value.raw) == `"`+b.eventType+`"` {
			return m.value
		}
		if first == nil && !m.value.is('n') {
			first = m.value
		}
	}
	if given := b.keyword(s, "default"); !given.is('n') {
		first = cmp.Or(given, first)
	}
	return cmp.Or(s.example, first)
}

// writeInner is write for a property or an item. owners are the parts that declare it, and it fails
// if the value would have one of them again.
func (b *builder) writeInner(owners, schemas []*node, depth int) bool {
	for _, owner := range owners {
		b.open[owner] = true
	}
	ok := b.write(schemas, depth)
	for _, owner := range owners {
		delete(b.open, owner)
	}
	return ok
}

// writeObject leaves out a property that would repeat an object around it.
func (b *builder) writeObject(s shape, depth int) {
	var names []string
	owners, schemas, required := make(map[string][]*node), make(map[string][]*node), make(map[string]bool)
	for _, part := range s.parts {
		for _, name := range b.list(part, "required") {
			if b.spend(len(name.value.raw) / 16) {
				required[name.value.text()] = true
			}
		}
		for _, p := range b.members(b.get(part, "properties")) {
			if !b.spend(1 + len(p.name)/16) {
				break
			}
			if schemas[p.name] == nil {
				names = append(names, p.name)
			}
			owners[p.name], schemas[p.name] = append(owners[p.name], part), append(schemas[p.name], p.value)
		}
	}
	if values := b.keyword(s, "additionalProperties"); names == nil && values.is('{') {
		names, owners["key"], schemas["key"] = []string{"key"}, s.parts, []*node{values}
	}
	if b.onlyRequired {
		names = slices.DeleteFunc(names, func(name string) bool { return !required[name] })
	}
	b.out = append(b.out, '{')
	for _, name := range names {
		start := b.separate()
		b.out, _ = jsontext.AppendQuote(b.out, name) // it replaces invalid UTF-8
		b.out = append(b.out, ':')
		if !b.writeInner(owners[name], schemas[name], depth) {
			b.out = b.out[:start]
		}
	}
	b.out = append(b.out, '}')
}

// writeArray writes each item of a tuple, and else one item or minItems.
func (b *builder) writeArray(s shape, depth int) {
	items := b.keyword(s, "items")
	tuple := b.items(cmp.Or(b.keyword(s, "prefixItems"), items))
	if tuple == nil && items.is('{') {
		count := min(max(b.bound(s, "minItems", 1), 1), b.bound(s, "maxItems", maxItems), maxItems)
		tuple = slices.Repeat([]member{{value: items}}, int(max(count, 0)))
	}
	b.out = append(b.out, '[')
	for _, item := range tuple {
		start := b.separate()
		if !b.spend(len(s.parts)) || !b.writeInner(s.parts, []*node{item.value}, depth) {
			b.out = b.out[:start]
			break
		}
	}
	b.out = append(b.out, ']')
}

// separate appends a comma unless an object or a list has just begun. It returns the length before.
func (b *builder) separate() int {
	n := len(b.out)
	if last := b.out[n-1]; last != '{' && last != '[' {
		b.out = append(b.out, ',')
	}
	return n
}

func (b *builder) text(s shape) string {
	if format := b.keyword(s, "format"); format != nil && b.spend(len(format.raw)/16) && formats[format.text()] != "" {
		return formats[format.text()]
	}
	const word = "string"
	length := min(max(b.bound(s, "minLength", 0), float64(len(word))), b.bound(s, "maxLength", maxChars), maxChars)
	n := int(max(length, 0))
	return strings.Repeat(word, n/len(word)+1)[:n]
}

// number returns the allowed number that is nearest to 1. step is its distance from an exclusive bound.
func (b *builder) number(s shape, step float64) float64 {
	low, high := b.bound(s, "minimum", math.Inf(-1)), b.bound(s, "maximum", math.Inf(1))
	if b.keyword(s, "exclusiveMinimum").is('t') { // as in OpenAPI 3.0
		low += step
	}
	if b.keyword(s, "exclusiveMaximum").is('t') {
		high -= step
	}
	low, high = max(low, b.bound(s, "exclusiveMinimum", math.Inf(-1))+step), min(high, b.bound(s, "exclusiveMaximum", math.Inf(1))-step)
	return min(max(1, low), high)
}

// bound returns the number of a keyword, or else the fallback.
func (b *builder) bound(s shape, keyword string, fallback float64) float64 {
	if v := b.keyword(s, keyword); v.is('0') && len(v.raw) <= 32 {
		if f, err := strconv.ParseFloat(string(v.raw), 64); err == nil {
			return f
		}
	}
	return fallback
}
