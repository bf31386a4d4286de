package svix

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/rest"
)

// Limits on the schemas of one event type. They bound the time for checking them.
const (
	maxSchemasBytes = 256 << 10
	maxSchemaDepth  = 64
)

// metaSchemas maps the part of "$schema" that names a draft to the schema of that draft's schemas.
// The library embeds them.
var metaSchemas = sync.OnceValue(func() map[string]*jsonschema.Schema {
	c := jsonschema.NewCompiler()
	// Patterns are written for JavaScript, which has syntax that Go lacks. None is ever run.
	anything := regexp.MustCompile("")
	c.UseRegexpEngine(func(string) (jsonschema.Regexp, error) { return anything, nil })
	return map[string]*jsonschema.Schema{
		"draft-04": c.MustCompile("http://json-schema.org/draft-04/schema"),
		"draft-06": c.MustCompile("http://json-schema.org/draft-06/schema"),
		"draft-07": c.MustCompile("http://json-schema.org/draft-07/schema"),
		"2019-09":  c.MustCompile("https://json-schema.org/draft/2019-09/schema"),
		"2020-12":  c.MustCompile("https://json-schema.org/draft/2020-12/schema"),
	}
})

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
		if err := checkSchema(schema.Raw); err != nil {
			schema.Fail("is not a valid JSON Schema: " + problem.Clip([]byte(err.Error())))
		}
	}
	return bytes.Clone(raw)
}

// checkSchema validates a schema as data, by default against draft 7. It never compiles the schema,
// so a "$ref" cannot load a file or URL.
func checkSchema(raw []byte) error {
	var value any // with float64: exact arithmetic on a number such as 1e999999 would be slow
	err := json.Unmarshal(raw, &value)
	if err != nil {
		return err
	}
	object, _ := value.(map[string]any)
	declared, _ := object["$schema"].(string)
	draft := "draft-07"
	for name := range metaSchemas() {
		if strings.HasSuffix(strings.TrimSuffix(declared, "#"), "/"+name+"/schema") {
			draft = name
		}
	}
	err = metaSchemas()[draft].Validate(value)
	for invalid, ok := errors.AsType[*jsonschema.ValidationError](err); ok && len(invalid.Causes) > 0; {
		invalid = invalid.Causes[0] // the innermost cause names the keyword
		err = invalid
	}
	return err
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
