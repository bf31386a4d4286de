package apitest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// schemas validates headers and bodies as JSON Schema 2020-12, and compiles each schema once.
// kin-openapi compiles a schema for every value, which took a third of the CPU time of api's tests.
type schemas struct {
	components func() any // the document's, for references
	compiled   sync.Map   // *openapi3.SchemaRef to *jsonschema.Schema
}

// newSchemas returns the schemas of a valid document.
func newSchemas(document []byte) *schemas {
	return &schemas{components: sync.OnceValue(func() any {
		var doc struct{ Components any }
		_ = json.Unmarshal(document, &doc) // New has read it
		return doc.Components
	})}
}

// closeObjects makes the schemas of the document refuse undocumented members.
func closeObjects(document []byte) ([]byte, error) {
	var doc map[string]any
	if err := json.Unmarshal(document, &doc); err != nil {
		return nil, err
	}
	components, _ := doc["components"].(map[string]any)
	named, _ := components["schemas"].(map[string]any)
	for name := range named {
		inherit(named, name)
	}
	closeSchemas(doc)
	return json.Marshal(doc)
}

// inherit replaces the allOf of a named schema with references to the properties of its bases, and
// returns the schema. A closed base would refuse the properties that the schema adds.
func inherit(named map[string]any, name string) map[string]any {
	schema, _ := named[name].(map[string]any)
	bases, _ := schema["allOf"].([]any)
	delete(schema, "allOf")
	for _, ref := range bases {
		path := ref.(map[string]any)["$ref"].(string)
		base := inherit(named, strings.TrimPrefix(path, "#/components/schemas/"))
		properties := map[string]any{}
		for field := range base["properties"].(map[string]any) {
			properties[field] = map[string]any{"$ref": path + "/properties/" + field}
		}
		own, _ := schema["properties"].(map[string]any)
		maps.Copy(properties, own)
		schema["properties"] = properties
		if required, ok := base["required"].([]any); ok {
			own, _ := schema["required"].([]any)
			schema["required"] = slices.Concat(required, own)
		}
	}
	return schema
}

func closeSchemas(v any) {
	switch v := v.(type) {
	case map[string]any:
		_, properties := v["properties"].(map[string]any)
		if _, open := v["additionalProperties"]; properties && v["type"] == "object" && !open {
			v["additionalProperties"] = false
		}
		for _, member := range v {
			closeSchemas(member)
		}
	case []any:
		for _, element := range v {
			closeSchemas(element)
		}
	}
}

// checkHeaders checks that the required headers are present, and that documented headers are valid.
func (s *schemas) checkHeaders(documented openapi3.Headers, header http.Header) error {
	for name, h := range documented {
		values := header.Values(name)
		if len(values) == 0 && h.Value.Required {
			return fmt.Errorf("the header %s is missing", name)
		}
		for _, text := range values {
			if err := s.validate(h.Value.Schema, parseText(h.Value.Schema.Value, text)); err != nil {
				return fmt.Errorf("the header %s: %w", name, err)
			}
		}
	}
	return nil
}

// parseText returns the value of a header or parameter in the type of its schema, if it has that.
func parseText(schema *openapi3.Schema, text string) any {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && schema.Type.Is(openapi3.TypeInteger) {
		return n
	}
	if b, err := strconv.ParseBool(text); err == nil && schema.Type.Is(openapi3.TypeBoolean) {
		return b
	}
	return text
}

// checkBody checks a body against its schema. A body that is not JSON is checked as a string.
func (s *schemas) checkBody(schema *openapi3.SchemaRef, contentType string, body []byte) error {
	if !strings.HasPrefix(contentType, "application/json") {
		return s.validate(schema, string(body))
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("decode the body: %w", err)
	}
	return s.validate(schema, value)
}

func (s *schemas) validate(schema *openapi3.SchemaRef, value any) error {
	compiled, ok := s.compiled.Load(schema)
	if !ok {
		var err error
		if compiled, err = s.compile(schema); err != nil {
			return fmt.Errorf("compile the schema: %w", err)
		}
		s.compiled.Store(schema, compiled)
	}
	return compiled.(*jsonschema.Schema).Validate(value)
}

func (s *schemas) compile(schema *openapi3.SchemaRef) (*jsonschema.Schema, error) {
	text, err := json.Marshal(schema)
	if err != nil {
		return nil, err
	}
	var root map[string]any
	if err := json.Unmarshal(text, &root); err != nil {
		return nil, err
	}
	root["components"] = s.components()
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft2020)
	c.AssertFormat()
	const url = "urn:openapi"
	if err := c.AddResource(url, root); err != nil {
		return nil, err
	}
	return c.Compile(url)
}
