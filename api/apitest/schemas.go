package apitest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// schemas validates headers and bodies as JSON Schema 2020-12, and compiles each schema once.
// kin-openapi compiles a schema for every value, which took a third of the CPU time of api's tests.
type schemas struct {
	components any      // the document's, for references
	compiled   sync.Map // *openapi3.SchemaRef to *jsonschema.Schema
}

func newSchemas(document []byte) (*schemas, error) {
	var doc struct{ Components any }
	if err := json.Unmarshal(document, &doc); err != nil {
		return nil, err
	}
	return &schemas{components: doc.Components}, nil
}

// checkHeaders checks that the required headers are present, and that documented headers are valid.
func (s *schemas) checkHeaders(documented openapi3.Headers, header http.Header) error {
	for name, h := range documented {
		values := header.Values(name)
		if len(values) == 0 && h.Value.Required {
			return fmt.Errorf("the header %s is missing", name)
		}
		for _, text := range values {
			var value any = text
			if n, err := strconv.ParseInt(text, 10, 64); err == nil && h.Value.Schema.Value.Type.Is(openapi3.TypeInteger) {
				value = n
			}
			if err := s.validate(h.Value.Schema, value); err != nil {
				return fmt.Errorf("the header %s: %w", name, err)
			}
		}
	}
	return nil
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
	root["components"] = s.components
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft2020)
	c.AssertFormat()
	const url = "urn:openapi"
	if err := c.AddResource(url, root); err != nil {
		return nil, err
	}
	return c.Compile(url)
}
