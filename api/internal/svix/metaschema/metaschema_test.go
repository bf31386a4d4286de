package metaschema

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

var metaschemaURLs = []string{
	"http://json-schema.org/draft-04/schema", "http://json-schema.org/draft-06/schema", "http://json-schema.org/draft-07/schema",
	"https://json-schema.org/draft/2019-09/schema", "https://json-schema.org/draft/2020-12/schema",
}

// keywordsOf adds the names of the properties that a metaschema and its parts describe.
func keywordsOf(s *jsonschema.Schema, names map[string]bool) {
	for name := range s.Properties {
		names[name] = true
	}
	for _, part := range s.AllOf {
		keywordsOf(part.Ref, names)
	}
}

// The library embeds the metaschemas, so it loads no URL.
func TestCheckAgreesWithTheMetaschemas(t *testing.T) {
	c, anyText := jsonschema.NewCompiler(), regexp.MustCompile("")
	c.UseRegexpEngine(func(string) (jsonschema.Regexp, error) { return anyText, nil })
	names := map[string]bool{"unknown": true}
	for _, url := range metaschemaURLs {
		keywordsOf(c.MustCompile(url), names)
	}
	values := strings.Fields(`null true false 0 1 -1 1.5 2.0 "" "string" "a\\b" "%zz" "#/a" "urn:a" "(?!x" [] [1] [1,1.0] [true] [{}] [{},1]
		["a"] ["a","a"] ["null","string"] ["null","null"] [{"a":1,"b":2},{"b":2,"a":1}] {} {"a":1} {"a":true} {"a":{}} {"a":[]} {"a":["b"]}
		{"a":["b","b"]} {"type":1} {"a":{"type":1}} [{"type":1}] {"urn:a":true}`)
	seventh := c.MustCompile(metaschemaURLs[2])
	for i, url := range metaschemaURLs {
		reference, d := c.MustCompile(url), []draft{4, 6, 7, 2019, 2020}[i]
		for _, name := range slices.Sorted(maps.Keys(names)) {
			for _, value := range values {
				raw := fmt.Sprintf(`{"$schema":%q,"minimum":0,"not":{%q:%s}}`, url, name, value)
				if name == "exclusiveMinimum" {
					raw = fmt.Sprintf(`{"$schema":%q,"minimum":0,%q:%s}`, url, name, value)
				}
				var parsed any
				if err := json.Unmarshal([]byte(raw), &parsed); err != nil {
					t.Fatal(err)
				}
				want := reference.Validate(parsed)
				if got := schema(d, parsed); (got == nil) != (want == nil) {
					t.Errorf("%s: got %v, want %v", raw, got, want)
				}
				valid := want == nil || seventh.Validate(parsed) == nil
				relaxed := slices.Contains(strings.Fields("$schema $id $ref enum exclusiveMaximum exclusiveMinimum"), name)
				if err := Check([]byte(raw)); valid && err != nil || !valid && !relaxed && err == nil {
					t.Errorf("%s: Check returns %v, want valid: %t", raw, err, valid)
				}
			}
		}
	}
}

func TestErrorNamesThePlaceAndTheRule(t *testing.T) {
	for raw, want := range map[string]string{
		`1`:                        "it must be a schema, which is an object or a boolean",
		`{"exclusiveMinimum":"1"}`: "/exclusiveMinimum must be a number",
		`{"properties":{"b":1,"a":{"required":["x","x"]}}}`:              "/properties/a/required/1 must not repeat an earlier item",
		`{"properties":{"` + strings.Repeat("é", 500) + `":{"enum":1}}}`: "…" + strings.Repeat("é", 47) + "/enum must be a list",
	} {
		if err := Check([]byte(raw)); err == nil || err.Error() != want {
			t.Errorf("%.60s: got %v, want %s", raw, err, want)
		}
	}
}

// costlySchemas returns schemas of about 240 KB, by name. The invalid ones begin with "invalid".
func costlySchemas() map[string]string {
	const size, draft2020 = 240_000, `"$schema":"https://json-schema.org/draft/2020-12/schema",`
	many := func(item func(i string) string) string {
		var b strings.Builder
		for i := 0; b.Len() < size; i++ {
			b.WriteString(item(strconv.Itoa(i)) + ",")
		}
		return strings.TrimSuffix(b.String(), ",")
	}
	each := func(item string) string { return many(func(string) string { return item }) }
	deep := func(inner string) string { return strings.Repeat(`{"items":`, 60) + inner + strings.Repeat("}", 60) }
	return map[string]string{
		"invalid-items":      `{` + draft2020 + `"allOf":[` + each("1") + `]}`,
		"invalid-deep-items": deep(`{"allOf":[` + each("1") + `]}`),
		"invalid-last-item":  deep(`{"allOf":[` + each("{}") + `,1]}`),
		"invalid-types":      `{"type":[` + each(`"x"`) + `]}`,
		"subschemas":         `{` + draft2020 + `"not":` + deep(`{"allOf":[`+each("{}")+`]}`) + `}`,
		"enum":               `{"enum":[` + many(func(i string) string { return "[" + i + "]" }) + `]}`,
		"references":         `{"definitions":{` + many(func(i string) string { return `"` + i + `":{"$ref":"#/definitions/` + i + `0"}` }) + `}}`,
		"patterns":           `{"allOf":[` + each(`{"pattern":"((a{999}){999})+"}`) + `]}`,
	}
}

func TestCheckTakesMemoryInProportionToTheSchema(t *testing.T) {
	for name, raw := range costlySchemas() {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := Check([]byte(raw))
		runtime.ReadMemStats(&after)
		if (err != nil) != strings.HasPrefix(name, "invalid") || err != nil && len(err.Error()) > 200 {
			t.Errorf("%s: error %.300v", name, err)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 100*uint64(len(raw)) {
			t.Errorf("%s: %d bytes were allocated for a schema of %d", name, allocated, len(raw))
		}
	}
}

func BenchmarkCheck(b *testing.B) {
	schemas := costlySchemas()
	for _, name := range slices.Sorted(maps.Keys(schemas)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_ = Check([]byte(schemas[name]))
			}
		})
	}
}
