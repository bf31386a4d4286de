package apispec

import (
	"cmp"
	"encoding/json/jsontext"
	"regexp"
	"strconv"
	"strings"

	"github.com/harepost/harepost/api/internal/svix/metaschema"
)

// A role says what a value is. Only a schema can refer to another: "$ref" may also be the name of a
// property, or a part of an example.
type role uint8

const (
	data      role = iota
	schema         // or a list of schemas
	schemaMap      // an object of schemas
	reference
	discriminator
	referenceMap // an object of references or names
	dropped
)

// roles has the keywords whose values are not data.
var roles = map[string]role{"$ref": reference, "discriminator": discriminator}

func init() {
	for r, names := range map[role]string{
		schema: "additionalItems additionalProperties allOf anyOf contains contentSchema else if items not oneOf " +
			"prefixItems propertyNames then unevaluatedItems unevaluatedProperties",
		schemaMap: "dependencies dependentSchemas patternProperties properties",
		// The copy has definitions of its own, and an id would change what its references mean.
		dropped: "$anchor $defs $id $schema definitions",
	} {
		for name := range strings.FieldsSeq(names) {
			roles[name] = r
		}
	}
}

// roleOf returns the role of a member of an object.
func (r role) roleOf(name string) role {
	switch {
	case r == schema:
		return roles[name]
	case r == schemaMap:
		return schema
	case r == discriminator && name == "mapping":
		return referenceMap
	}
	return data
}

// A bundler copies a schema, with each schema that it refers to once under "definitions". So
// recursion needs no special case, and no reference multiplies the size.
type bundler struct {
	*reader
	out   []byte
	root  *value
	refs  map[*value]string // the new reference of each schema so far
	taken map[string]bool   // the names of definitions
	queue []definition
}

type definition struct {
	name         string
	schema, base *value
}

// bundle returns the schemas of an event type, in which root is version 1.
func (r *reader) bundle(root *value, examples []*value) (_ []byte, err error) {
	base := root
	for hops := 0; root.get("$ref") != nil && len(root.members) == 1; hops++ {
		if hops == maxRefChain {
			return nil, root.errorf("is in a circle of references, or a chain of more than %d", maxRefChain)
		}
		if root, base, err = r.lookUp(root.get("$ref"), base); err != nil {
			return nil, err
		}
	}
	b := bundler{reader: r, out: []byte(`{"1":`), root: root, refs: map[*value]string{root: "#"}, taken: make(map[string]bool)}
	if root.is('{') {
		root = withExamples(root, examples)
	}
	if err := b.writeChecked(root, base, 1); err != nil || len(b.queue) == 0 {
		return append(b.out, '}'), err
	}
	b.out = append(b.out[:len(b.out)-1], `,"definitions":{`...)
	for i := 0; i < len(b.queue); i++ { // writing adds to the queue
		d := b.queue[i]
		b.writeName(d.name)
		if err := b.writeChecked(d.schema, d.base, 3); err != nil {
			return nil, err
		}
	}
	return append(b.out, "}}}"...), nil
}

// withExamples returns a copy of a schema whose "examples" are the given ones, and then its own.
func withExamples(s *value, examples []*value) *value {
	own := s.given("examples")
	if own != nil && !own.is('[') {
		return s // the check reports it
	}
	all := &value{kind: '[', line: s.line, parent: s}
	for _, example := range examples {
		all.add("", example)
	}
	if own != nil {
		all.members = append(all.members, own.members...)
	} else if example := s.given("example"); example != nil {
		all.add("", example)
	}
	if len(all.members) == 0 {
		return s
	}
	copied := &value{kind: '{', line: s.line, parent: s} // s lacks it as a member, so errors name the place of s
	for _, m := range s.members {
		if m.name != "examples" {
			copied.add(m.name, m.value)
		}
	}
	copied.add("examples", all)
	return copied
}

// writeChecked writes a schema and checks it by itself, so that an error has its place in the document.
func (b *bundler) writeChecked(s, base *value, depth int) error {
	start := len(b.out)
	if err := b.write(s, base, schema, depth); err != nil {
		return err
	}
	if err := metaschema.Check(b.out[start:]); err != nil {
		return s.errorf("is not a valid JSON Schema: %s", clip(err.Error()))
	}
	return nil
}

// write appends v as JSON. depth is the number of objects and lists around it.
func (b *bundler) write(v, base *value, r role, depth int) (err error) {
	switch {
	case r == reference:
		err = b.writeReference(v, base)
	case v.kind == '"':
		b.out, _ = jsontext.AppendQuote(b.out, v.text) // it replaces invalid UTF-8
	case v.kind != '{' && v.kind != '[':
		b.out = append(b.out, v.text...)
	case depth == metaschema.MaxDepth:
		err = v.errorf("is more than %d levels deep in its schema", metaschema.MaxDepth)
	case v.kind == '[':
		err = b.writeList(v, base, r, depth+1)
	default:
		err = b.writeObject(v, base, r, depth+1)
	}
	if err == nil && len(b.out)+len("}}}") > metaschema.MaxBytes {
		err = b.root.errorf("has more than %d bytes with its examples, aliases and references", metaschema.MaxBytes)
	}
	return err
}

func (b *bundler) writeList(v, base *value, r role, depth int) error {
	b.out = append(b.out, '[')
	for i, item := range v.members {
		if i > 0 {
			b.out = append(b.out, ',')
		}
		if err := b.write(item.value, base, r, depth); err != nil {
			return err
		}
	}
	b.out = append(b.out, ']')
	return nil
}

func (b *bundler) writeObject(v, base *value, r role, depth int) error {
	if r == schema && isBase(v) && (v.get("$id") != nil || !isBase(base)) {
		base = v
	}
	b.out = append(b.out, '{')
	for _, m := range v.members {
		inner := r.roleOf(m.name)
		if r == referenceMap && strings.HasPrefix(m.value.text, "#") {
			if _, _, err := b.lookUp(m.value, base); err == nil { // a mapping is only a hint
				inner = reference
			}
		}
		if inner == dropped {
			continue
		}
		b.writeName(m.name)
		if err := b.write(m.value, base, inner, depth); err != nil {
			return err
		}
	}
	b.out = append(b.out, '}')
	return nil
}

// writeName begins a member of the open object.
func (b *bundler) writeName(name string) {
	if b.out[len(b.out)-1] != '{' {
		b.out = append(b.out, ',')
	}
	b.out, _ = jsontext.AppendQuote(b.out, name)
	b.out = append(b.out, ':')
}

// needsEscape matches what a reference could not have as it is.
var needsEscape = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

func (b *bundler) writeReference(ref, base *value) error {
	target, base, err := b.lookUp(ref, base)
	if err != nil {
		return err
	}
	if b.refs[target] == "" {
		name := cmp.Or(needsEscape.ReplaceAllString(ref.text[strings.LastIndexAny(ref.text, "/#")+1:], "_"), "schema")
		for b.taken[name] {
			name += "_" + strconv.Itoa(len(b.queue)+1)
		}
		b.refs[target], b.taken[name] = "#/definitions/"+name, true
		b.queue = append(b.queue, definition{name, target, base})
	}
	b.out, _ = jsontext.AppendQuote(b.out, b.refs[target])
	return nil
}
