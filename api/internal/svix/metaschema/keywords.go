package metaschema

import "strings"

// A keyword is the rule for a keyword's value in a range of drafts.
type keyword struct {
	from, to draft
	shape    shape
	needs    string // another keyword, or ""
}

// keywords has the rules by name. Any other keyword may have any value.
var keywords = map[string][]keyword{}

func init() {
	add := func(from, to draft, s shape, names string) {
		for name := range strings.FieldsSeq(names) {
			keywords[name] = append(keywords[name], keyword{from: from, to: to, shape: s})
		}
	}
	schemas, names := filled(listOf(schema)), distinct(listOf(text))

	add(oldest, newest, schema, "not")
	add(oldest, 4, either[bool](boolean, schema), "additionalItems additionalProperties")
	add(6, 2019, schema, "additionalItems")
	add(6, newest, schema, "additionalProperties contains propertyNames")
	add(7, newest, schema, "if then else")
	add(2019, newest, schema, "unevaluatedItems unevaluatedProperties contentSchema")
	add(oldest, 2019, either[[]any](schemas, schema), "items")
	add(2020, newest, schema, "items")
	add(oldest, newest, schemas, "allOf anyOf oneOf")
	add(2020, newest, schemas, "prefixItems")
	add(oldest, newest, objectOf(schema), "definitions properties patternProperties")
	add(2019, newest, objectOf(schema), "$defs dependentSchemas")

	add(oldest, 4, filled(names), "required")
	add(6, newest, names, "required")
	add(oldest, 4, objectOf(either[[]any](filled(names), schema)), "dependencies")
	add(6, newest, objectOf(either[[]any](names, schema)), "dependencies")
	add(2019, newest, objectOf(names), "dependentRequired")
	add(oldest, newest, either[[]any](filled(distinct(listOf(typeName))), typeName), "type")
	add(oldest, 7, filled(distinct(listOf(anything))), "enum")
	add(lenient, newest, listOf(anything), "enum")
	add(7, newest, listOf(anything), "examples")

	add(oldest, newest, positive, "multipleOf")
	add(oldest, newest, number, "maximum minimum")
	add(6, 7, number, "exclusiveMaximum exclusiveMinimum")
	add(lenient, lenient, either[bool](boolean, number), "exclusiveMaximum exclusiveMinimum")
	add(2019, newest, number, "exclusiveMaximum exclusiveMinimum")
	for name, needs := range map[string]string{"exclusiveMaximum": "maximum", "exclusiveMinimum": "minimum"} {
		keywords[name] = append(keywords[name], keyword{oldest, 4, boolean, needs})
	}
	add(oldest, newest, count, "maxLength minLength maxItems minItems maxProperties minProperties")
	add(2019, newest, count, "maxContains minContains")

	add(oldest, newest, boolean, "uniqueItems")
	add(7, newest, boolean, "readOnly writeOnly")
	add(2019, newest, boolean, "deprecated")
	add(2019, 2019, boolean, "$recursiveAnchor")
	add(2019, newest, objectOf(boolean), "$vocabulary")

	// Patterns are written for JavaScript, which has syntax that Go lacks.
	add(oldest, newest, text, "title description format pattern")
	add(7, newest, text, "$comment contentMediaType contentEncoding")
	add(oldest, 4, text, "id $ref")
	add(oldest, 7, uri, "$schema")
	add(6, 7, uriReference, "$id $ref")
	add(lenient, newest, text, "$schema $id $ref")
	add(2019, newest, text, "$anchor $recursiveRef")
	add(2020, newest, text, "$dynamicRef $dynamicAnchor $recursiveAnchor")
}
