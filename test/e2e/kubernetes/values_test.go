package kubernetes

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/harepost/harepost/test/expected"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// TestChartValuesAreAsExpected lists each key with its types, words and default.
//
//	values.cluster.nodes: accepts 1, accepts 100, default 3, integer
//	values.ingress.scheme: "http", "https", default "https"
func TestChartValuesAreAsExpected(t *testing.T) {
	items := expected.Items{}
	addSchema(items, "values", chartSchema(t))
	addDefaults(t, items, "values", readValues(t, chart+"/values.yaml"))
	expected.File(t, "chart-values.txt", items.String())
}

// The list lacks the patterns of the schema, so this test tries the last release's sets of values. It
// puts them over that release's defaults, as `helm upgrade --reuse-values` does.
func TestChartAcceptsValuesOfLastRelease(t *testing.T) {
	released := harnesstest.ReleasedSource(t, "") + "/deploy/helm/harepost"
	sets, err := filepath.Glob(released + "/ci/*-values.yaml")
	must.NoError(t, err)
	must.Equal(t, "the release has sets of values", len(sets) > 0, true)
	schema := chartSchema(t)
	for _, set := range sets {
		if err := schema.Validate(override(readValues(t, released+"/values.yaml"), readValues(t, set))); err != nil {
			t.Errorf("the schema refuses %s: %v", set, err)
		}
	}
}

func chartSchema(t *testing.T) *jsonschema.Schema {
	schema, err := jsonschema.NewCompiler().Compile(chart + "/values.schema.json")
	must.NoError(t, err)
	return schema
}

func readValues(t *testing.T, path string) (values map[string]any) {
	text, err := os.ReadFile(path)
	must.NoError(t, err)
	must.NoError(t, yaml.Unmarshal(text, &values))
	return values
}

// override merges a set into the defaults as Helm does, for which null deletes a key.
func override(defaults, set map[string]any) map[string]any {
	for key, value := range set {
		inner, _ := defaults[key].(map[string]any)
		if given, ok := value.(map[string]any); ok && inner != nil {
			value = override(inner, given)
		}
		if defaults[key] = value; value == nil {
			delete(defaults, key)
		}
	}
	return defaults
}

// addSchema adds what the schema accepts at a path such as "values.imagePullSecrets[].name".
func addSchema(items expected.Items, path string, s *jsonschema.Schema) {
	items.Add(path)
	if s.Types != nil {
		for _, name := range s.Types.ToStrings() {
			if items.Add(path, name); name == "number" {
				items.Add(path, "integer")
			}
		}
	}
	if s.Enum != nil {
		for _, word := range s.Enum.Values {
			items.Add(path, fmt.Sprintf("%#v", word))
		}
	}
	if slices.Contains(items[path], "integer") {
		for _, n := range []int{0, 1, 100} { // they show a narrower range
			if s.Validate(n) == nil {
				items.Add(path, fmt.Sprint("accepts ", n))
			}
		}
	}
	for _, key := range s.Required {
		items.Add(path, "requires ."+key)
	}
	for key, value := range s.Properties {
		addSchema(items, path+"."+key, value)
	}
	for suffix, part := range map[string]any{"[]": s.Items, "{}": s.AdditionalProperties} {
		if part, ok := part.(*jsonschema.Schema); ok {
			addSchema(items, path+suffix, part)
		}
	}
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf, []*jsonschema.Schema{s.Ref}) {
		if part != nil {
			addSchema(items, path, part)
		}
	}
}

// addDefaults adds the default of each value. All ways to write an empty one are the same.
func addDefaults(t *testing.T, items expected.Items, path string, value any) {
	if object, _ := value.(map[string]any); len(object) > 0 {
		for key, member := range object {
			addDefaults(t, items, path+"."+key, member)
		}
		return
	}
	text, err := json.Marshal(value)
	must.NoError(t, err)
	if slices.Contains([]string{`null`, `""`, `[]`, `{}`}, string(text)) {
		text = []byte("empty")
	}
	items.Add(path, "default "+string(text))
}
