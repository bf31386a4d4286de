package apitest

import (
	"slices"

	"github.com/getkin/kin-openapi/openapi3"
)

// Inputs returns the query parameters and the JSON fields that the document's operations read:
//
//	GET /v1/deliveries ?limit
//	POST /v1/send body .delivery.jitter
//	POST /v1/send/batch body [].target
func (c *Checker) Inputs() []string {
	var inputs []string
	for path, item := range c.spec.Paths.Map() {
		for method, op := range item.Operations() {
			name := method + " " + path
			for _, p := range slices.Concat(item.Parameters, op.Parameters) {
				if p.Value.In == openapi3.ParameterInQuery {
					inputs = append(inputs, name+" ?"+p.Value.Name)
				}
			}
			if op.RequestBody == nil {
				continue
			}
			if media := op.RequestBody.Value.Content["application/json"]; media != nil {
				inputs = append(inputs, fieldsOf(name+" body ", media.Schema.Value, nil)...)
			}
		}
	}
	return inputs
}

// fieldsOf returns the fields of a schema at any depth, after the prefix. within has the enclosing schemas.
func fieldsOf(prefix string, s *openapi3.Schema, within []*openapi3.Schema) (fields []string) {
	if slices.Contains(within, s) {
		return nil // a recursive schema
	}
	within = append(slices.Clone(within), s)
	for name, value := range s.Properties {
		fields = append(fields, prefix+"."+name)
		fields = append(fields, fieldsOf(prefix+"."+name, value.Value, within)...)
	}
	if s.Items != nil {
		fields = append(fields, fieldsOf(prefix+"[]", s.Items.Value, within)...)
	}
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf) {
		fields = append(fields, fieldsOf(prefix, part.Value, within)...)
	}
	return fields
}
