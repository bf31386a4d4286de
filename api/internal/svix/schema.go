package svix

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/metaschema"
	"github.com/harepost/harepost/api/internal/svix/rest"
)

// readSchemas reads an object from versions to JSON Schemas, and returns a copy of it.
func readSchemas(f fields.Field) []byte {
	raw := f.RawObject()
	if len(raw) > metaschema.MaxBytes || depthOf(raw) > metaschema.MaxDepth {
		f.Fail(fmt.Sprintf("must have at most %d bytes and %d levels", metaschema.MaxBytes, metaschema.MaxDepth))
		return nil
	}
	if raw == nil {
		return nil
	}
	if isOpenAPI(raw) {
		f.Fail(openAPIRule)
		return nil
	}
	for _, schema := range f.Object().All() {
		if err := metaschema.Check(schema.Raw); err != nil {
			schema.Fail("is not a valid JSON Schema: " + problem.Clip([]byte(err.Error())))
		}
	}
	return bytes.Clone(raw)
}

const openAPIRule = "is a whole OpenAPI document, not a JSON Schema: import its webhooks with " +
	"POST /api/v1/event-type/import/openapi or `harepost event-types import`"

// isOpenAPI reports whether raw is an OpenAPI document. That is a valid schema, since it has only
// unknown keywords, but it describes no payload.
func isOpenAPI(raw []byte) bool {
	members := membersOf(raw)
	for _, keyword := range []string{"$ref", "type", "properties", "allOf", "anyOf", "oneOf"} {
		if members[keyword] != nil {
			return false
		}
	}
	return slices.ContainsFunc([]string{"openapi", "swagger"}, func(name string) bool {
		return members[name].Kind() == '"' || members[name].Kind() == '0'
	})
}

// refuseOpenAPI returns an error if a version of an event type's schema becomes an OpenAPI document.
// A version that was stored as one may stay one, because clients write back what they have read.
func refuseOpenAPI(stored, given []byte) error {
	old, versions := membersOf(stored), membersOf(given)
	for _, version := range slices.Sorted(maps.Keys(versions)) {
		if isOpenAPI(versions[version]) && !isOpenAPI(old[version]) {
			return rest.Invalid(openAPIRule, "body", "schemas", problem.Clip([]byte(version)))
		}
	}
	return nil
}

// membersOf returns the members of a JSON object, and none for any other value.
func membersOf(raw []byte) (members map[string]jsontext.Value) {
	_ = json.Unmarshal(raw, &members, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	return members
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
