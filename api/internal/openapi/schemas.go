package openapi

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
)

// tagKeywords are the keywords that the tag schema may have.
var tagKeywords = strings.Fields(`$ref type anyOf oneOf const enum format pattern minimum exclusiveMinimum maximum
	minLength maxLength items minItems maxItems uniqueItems additionalProperties propertyNames maxProperties
	default deprecated examples optional`)

// basicTypes maps the Go types that need no declaration to the types of JSON Schema.
var basicTypes = map[string]string{
	"string": "string", "bool": "boolean", "float64": "number", "time.Time": "string",
	"int": "integer", "int8": "integer", "int16": "integer", "int32": "integer", "int64": "integer",
	"uint": "integer", "uint16": "integer", "uint32": "integer", "uint64": "integer", "uint8": "integer",
}

// A schemaBuilder completes the source's schemas with the fields of their Go types.
type schemaBuilder struct {
	*generator
	code     *goSource
	schemas  *object
	unbuilt  map[string][]field    // the fields of each schema that is not complete yet
	schemaOf map[ast.Expr][]string // the schemas whose only type this is
	inlining []ast.Expr            // the declared types that are being copied into a schema
}

func (g *generator) completeSchemas(code *goSource) {
	b := &schemaBuilder{
		generator: g, code: code, schemas: g.components.child("schemas"),
		unbuilt: map[string][]field{}, schemaOf: map[ast.Expr][]string{},
	}
	for name, schema := range b.schemas.children() {
		if err := b.bind(name, asList(schema.take("x-go"))); err != nil {
			g.fail(name, "x-go: %v", err)
		}
	}
	for _, name := range b.schemas.names {
		b.build(name)
	}
}

// bind records the Go types of a schema.
func (b *schemaBuilder) bind(schema string, parts []any) error {
	for _, part := range parts {
		name, omitted := strings.CutPrefix(fmt.Sprint(part), "*")
		t, err := b.code.find(name)
		if err != nil {
			return err
		}
		if len(parts) == 1 {
			b.schemaOf[t.expr] = append(b.schemaOf[t.expr], schema)
		}
		if b.schemas.child(schema).has("type") { // the source describes it whole
			continue
		}
		fields, err := b.code.fields(t, omitted)
		if err != nil {
			return err
		}
		b.unbuilt[schema] = append(b.unbuilt[schema], fields...)
	}
	return nil
}

// build completes a named schema, once, and returns it.
func (b *schemaBuilder) build(name string) *object {
	if fields, ok := b.unbuilt[name]; ok {
		delete(b.unbuilt, name)
		b.schemas.set(name, b.object(name, fields, b.schemas.child(name)))
	}
	return b.schemas.child(name)
}

// inherited returns the names of the properties that a schema's bases have, and that they require.
func (b *schemaBuilder) inherited(schema *object) (names []string, required []any) {
	for _, item := range asList(schema.values["allOf"]) {
		if ref, ok := item.(*object); ok {
			base := b.build(fmt.Sprint(ref.values["$ref"]))
			baseNames, baseRequired := b.inherited(base)
			names = slices.Concat(names, baseNames, base.child("properties").names)
			required = slices.Concat(required, baseRequired, asList(base.values["required"]))
		}
	}
	return names, required
}

// object returns the schema of an object with these fields. given has its hand-written keywords.
func (b *schemaBuilder) object(where string, fields []field, given *object) *object {
	inherited, inheritedRequired := b.inherited(given)
	overrides, properties := given.child("properties"), newObject()
	var required []any
	seen := map[string]bool{}
	for _, f := range fields {
		if seen[f.name] || overrides.values[f.name] == false {
			continue
		}
		seen[f.name] = true
		where := where + "." + f.name
		keywords := b.keywords(where, f).with(overrides.child(f.name))
		if optional, ok := keywords.take("optional").(bool); ok {
			f.omitted = optional
		}
		if !f.omitted && !slices.Contains(inheritedRequired, any(f.name)) {
			required = append(required, f.name)
		}
		if slices.Contains(inherited, f.name) {
			continue
		}
		property := b.value(where, f.goType, keywords)
		if !property.has("description") && !property.has("$ref") {
			b.fail(where, "the field needs a comment, which is its description")
		}
		properties.set(f.name, property)
	}
	for name, property := range overrides.children() {
		if !seen[name] && overrides.values[name] != false {
			properties.set(name, property)
		}
	}
	schema := newObject("type", "object").with(given)
	if required = append(required, asList(schema.take("required"))...); len(required) > 0 {
		schema.set("required", required)
	}
	schema.take("properties")
	schema.set("properties", properties)
	if schema.has("examples") {
		schema.set("examples", schema.take("examples")) // after the properties
	}
	return schema
}

// keywords returns what a field's comment and tag say.
func (b *schemaBuilder) keywords(where string, f field) *object {
	keywords, err := parseYAML([]byte("{" + f.keywords + "}"))
	if err != nil {
		b.fail(where, "the tag schema: %v", err)
		keywords = newObject()
	}
	for _, name := range keywords.names {
		if !slices.Contains(tagKeywords, name) {
			b.fail(where, "the tag schema has the unknown keyword %q", name)
		}
	}
	if f.comment != "" {
		keywords.set("description", f.comment)
	}
	return keywords
}

// value returns the schema of a type, with the given keywords. If these name a type, they stand alone.
func (b *schemaBuilder) value(where string, t goType, given *object) *object {
	if slices.ContainsFunc([]string{"$ref", "type", "anyOf", "oneOf"}, given.has) {
		return given
	}
	if t.String() == "jsonenc.Raw" { // any value
		return given
	}
	switch names := b.schemaOf[t.expr]; {
	case len(names) == 1:
		return newObject("$ref", names[0]).with(given)
	case len(names) > 1:
		b.fail(where, "its type has the schemas %v: choose one with $ref", names)
		return given
	}
	switch e := t.expr.(type) {
	case *ast.StarExpr:
		return b.orNull(where, b.value(where, t.at(e.X), given))
	case *ast.ArrayType:
		schema := newObject("type", "array").with(given)
		schema.set("items", b.value(where+"[]", t.at(e.Elt), given.child("items")))
		return schema
	case *ast.MapType:
		schema := newObject("type", "object").with(given)
		schema.set("additionalProperties", b.value(where+"{}", t.at(e.Value), given.child("additionalProperties")))
		return schema
	case *ast.StructType:
		fields, err := b.code.fields(t, false)
		if err != nil {
			b.fail(where, "%v", err)
		}
		return b.object(where, fields, given)
	}
	if kind, ok := basicTypes[t.String()]; ok {
		schema := newObject("type", kind)
		if t.String() == "time.Time" {
			schema.set("format", "date-time")
		}
		return schema.with(given)
	}
	return b.declared(where, t, given)
}

// declared is like value for a type that is a name.
func (b *schemaBuilder) declared(where string, t goType, given *object) *object {
	n, err := b.code.resolve(t)
	switch {
	case err != nil:
		b.fail(where, "%v", err)
	case n.marshals && b.schemaOf[n.expr] == nil:
		b.fail(where, "%s writes its own JSON: give its schema a type or a $ref", t)
	case slices.Contains(b.inlining, n.expr):
		b.fail(where, "%s contains itself: give it a schema with x-go", t)
	default:
		b.inlining = append(b.inlining, n.expr)
		defer func() { b.inlining = b.inlining[:len(b.inlining)-1] }()
		return b.value(where, n.goType, given)
	}
	return given
}

// orNull returns a schema that also allows null.
func (b *schemaBuilder) orNull(where string, schema *object) *object {
	if schema.has("$ref") {
		return newObject("anyOf", []any{newObject("$ref", schema.take("$ref")), newObject("type", "null")}).with(schema)
	}
	schema.set("type", []any{schema.values["type"], "null"})
	if schema.has("enum") {
		schema.set("enum", slices.Concat(asList(b.expand(where, schema.values["enum"])), []any{nil}))
	}
	return schema
}
