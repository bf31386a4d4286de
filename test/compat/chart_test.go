package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/harepost/harepost/test/must"
)

const chart = "../../deploy/helm/harepost/"

// tunedValues may change their defaults, like the tuned flags of serve.
var tunedValues = []string{"resources", "probes"}

// TestCompatChartValuesAreKept lists each key with its types, words and default. The list has what
// the schema accepts, so a looser schema is no break.
//
//	values.cluster.nodes: accepts 1, accepts 100, default 3, integer
//	values.ingress.scheme: "http", "https", default "https"
func TestCompatChartValuesAreKept(t *testing.T) {
	items := Items{}
	addSchema(items, "values", chartSchema(t))
	defaults := decodeValues(t, readChart(t, "values.yaml"))
	addDefaults(t, items, "values", defaults)
	for name, facts := range items {
		_, path, _ := strings.Cut(name, ".")
		if top, _, _ := strings.Cut(path, "."); slices.Contains(tunedValues, top) {
			items[name] = slices.DeleteFunc(facts, func(fact string) bool { return strings.HasPrefix(fact, "default ") })
		}
	}
	Keep(t, "chart-values", items)
}

// The list lacks the patterns of the schema, so this test tries each release's sets of values. It
// puts them over that release's defaults, as `helm upgrade --reuse-values` does.
func TestCompatChartAcceptsReleasedValues(t *testing.T) {
	files, err := filepath.Glob(chart + "ci/*-values.yaml")
	must.NoError(t, err)
	const separator = "---\n"
	current := readChart(t, "values.yaml")
	for _, file := range files {
		current += separator + readChart(t, "ci/"+filepath.Base(file))
	}
	schema := chartSchema(t)
	for version, text := range Released(t, "chart-examples.yaml", current) {
		sets := strings.Split(text, "\n"+separator)
		must.Equal(t, version+" has sets beside its defaults", len(sets) > 1, true)
		for i, set := range sets {
			if err := schema.Validate(override(decodeValues(t, sets[0]), decodeValues(t, set))); err != nil {
				t.Errorf("the schema refuses set %d of the values of release %s: %v", i, version, err)
			}
		}
	}
}

func readChart(t *testing.T, name string) string {
	text, err := os.ReadFile(chart + name)
	must.NoError(t, err)
	return string(text)
}

func chartSchema(t *testing.T) *jsonschema.Schema {
	schema, err := jsonschema.NewCompiler().Compile(chart + "values.schema.json")
	must.NoError(t, err)
	return schema
}

func decodeValues(t *testing.T, text string) (values map[string]any) {
	must.NoError(t, yaml.Unmarshal([]byte(text), &values))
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
func addSchema(items Items, path string, s *jsonschema.Schema) {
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
func addDefaults(t *testing.T, items Items, path string, value any) {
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
