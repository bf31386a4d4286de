package svix

import (
	"bytes"
	"fmt"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/metaschema"
	"github.com/harepost/harepost/api/internal/svix/rest"
)

// Limits on the schemas of one event type. They bound the time for checking them.
const (
	maxSchemasBytes = 256 << 10
	maxSchemaDepth  = 64
)

// readSchemas reads an object from versions to JSON Schemas, and returns a copy of it.
func readSchemas(f rest.Field) []byte {
	raw := f.RawObject()
	if len(raw) > maxSchemasBytes || depthOf(raw) > maxSchemaDepth {
		f.Fail(fmt.Sprintf("must have at most %d bytes and %d levels", maxSchemasBytes, maxSchemaDepth))
		return nil
	}
	if raw == nil {
		return nil
	}
	for _, schema := range f.Object().All() {
		if err := metaschema.Check(schema.Raw); err != nil {
			schema.Fail("is not a valid JSON Schema: " + problem.Clip([]byte(err.Error())))
		}
	}
	return bytes.Clone(raw)
}

// depthOf returns how deeply valid JSON is nested.
func depthOf(raw []byte) (depth int) {
	d := jsontext.NewDecoder(bytes.NewBuffer(raw), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for {
		if _, err := d.ReadToken(); err != nil {
			return depth
		}
		depth = max(depth, d.StackDepth())
	}
}
