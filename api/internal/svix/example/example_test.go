package example

import (
	"encoding/json/jsontext"
	"fmt"
	"strings"
	"testing"
)

func of(schema string) Example { return Of("order.paid", []byte(`{"1":`+schema+`}`)) }

var cases = []struct {
	name, schema string
	source       Source
	want         string
}{
	{"examples", `{"examples":[{"b":1.0, "a":2},{}],"example":3}`, Given, `{"b":1.0, "a":2}`},
	{"example", `{"example":{"a":1}}`, Given, `{"a":1}`},
	{"examples of a circle", `{"$ref":"#","examples":[1]}`, Given, `1`},
	{"behind references", `{"$ref":"#/$defs/a~1b%20c","$defs":{"a/b c":{"allOf":[{"$ref":"#x"}]},"d":{"$anchor":"x","example":[1]}}}`, Given, `[1]`},
	{"by id", `{"$ref":"urn:a#/anyOf/1","definitions":{"a":{"$id":"urn:a","anyOf":[{},{"example":2}]}}}`, Given, `2`},
	{"types", `{"properties":{"s":{"type":"string"},"t":{"type":["null","string"],"format":"date"},"i":{"type":"integer"},"b":{"type":"boolean"},"any":{}}}`,
		Fields, `{"s":"string","t":"2025-01-15","i":1,"b":true,"any":null}`},
	{"stated values", `{"properties":{"c":{"const":9007199254740993,"example":1},"x":{"examples":["x"],"default":"d"},"d":{"default":"d","enum":["e","d"]},"e":{"default":null,"enum":[null,"e"]},"type":{"enum":["a","order.paid"],"example":"a"}}}`,
		Fields, `{"c":9007199254740993,"x":"x","d":"d","e":"e","type":"order.paid"}`},
	{"bounds", `{"properties":{"a":{"type":"integer","exclusiveMinimum":5},"b":{"type":"number","maximum":0.5},"c":{"type":"integer","minimum":3,"exclusiveMinimum":true},"d":{"type":"string","maxLength":3},"e":{"type":"string","minLength":8},"f":{"items":{"const":0},"minItems":2}}}`,
		Fields, `{"a":6,"b":0.5,"c":4,"d":"str","e":"stringst","f":[0,0]}`},
	{"maps and tuples", `{"properties":{"m":{"additionalProperties":{"type":"integer"}},"t":{"prefixItems":[{"const":"a"},{"const":2}]},"l":{"type":"array"}}}`,
		Fields, `{"m":{"key":1},"t":["a",2],"l":[]}`},
	{"allOf extends an example", `{"allOf":[{"properties":{"k":{"enum":["a","b"]}},"example":{"k":"a"}},{"properties":{"k":{"enum":["b"]},"n":{"const":1}}}]}`,
		Fields, `{"k":"b","n":1}`},
	{"siblings of a reference", `{"$ref":"#/definitions/a","properties":{"own":{"const":1}},"definitions":{"a":{"properties":{"base":{"const":2}},"example":{"base":2}}}}`,
		Fields, `{"own":1,"base":2}`},
	{"alternatives", `{"properties":{"a":{"anyOf":[{"type":"null"},{"type":"integer"}]},"b":{"oneOf":[false,{"properties":{"c":{"const":1}}}]}}}`,
		Fields, `{"a":1,"b":{"c":1}}`},
	{"recursion", `{"properties":{"self":{"$ref":"#"},"parent":{"anyOf":[{"$ref":"#"},{"type":"null"}]},"children":{"items":{"$ref":"#"}}}}`,
		Fields, `{"parent":null,"children":[]}`},
	{"one definition twice", `{"properties":{"a":{"$ref":"#/$defs/x"},"b":{"$ref":"#/$defs/x"}},"$defs":{"x":{"properties":{"n":{"const":1}}}}}`,
		Fields, `{"a":{"n":1},"b":{"n":1}}`},
	{"one base twice", `{"allOf":[{"$ref":"#/$defs/x"}],"properties":{"a":{"$ref":"#/$defs/x"}},"$defs":{"x":{"properties":{"n":{"const":1}}}}}`,
		Fields, `{"a":{"n":1},"n":1}`},
	{"examples of items", `{"properties":{"a":{"type":"array","examples":["x","y"]},"b":{"type":"array","examples":[["x"]]}}}`, Fields, `{"a":["x"],"b":["x"]}`},
	{"left out", `{"properties":{"no":false,"password":{"writeOnly":true},"far":{"$ref":"https://example.com/a.json"}}}`, Fields, `{"far":null}`},
	{"only the required of too much", `{"required":["id"],"properties":{"id":{"const":1},"big":{"const":"` + strings.Repeat("x", maxBytes) + `"}}}`, Fields, `{"id":1}`},
	{"nothing", `{"type":"object"}`, Placeholder, placeholder},
	{"anything", `true`, Placeholder, placeholder},
	{"a circle", `{"allOf":[{"$ref":"#"}]}`, Placeholder, placeholder},
}

func TestOfFollowsTheSchema(t *testing.T) {
	for _, c := range cases {
		if got := of(c.schema); string(got.Payload) != c.want || got.Source != c.source {
			t.Errorf("%s: got %s from %s, want %s from %s", c.name, got.Payload, got.Source, c.want, c.source)
		}
	}
}

func TestOfPrefersVersionOne(t *testing.T) {
	for schemas, want := range map[string]string{
		`{"1":{"example":1},"2":{"example":2}}`: "1 1", `{"2":{"example":2},"3":{"example":3}}`: "3 3", ``: " " + placeholder,
	} {
		if got := Of("a", []byte(schemas)); got.Version+" "+string(got.Payload) != want {
			t.Errorf("%s: got %s of version %q, want %s", schemas, got.Payload, got.Version, want)
		}
	}
}

// multiplied returns a schema with 30 levels, each of which refers to the next one three times.
func multiplied(level string) string {
	var definitions []string
	for i := range 30 {
		definitions = append(definitions, fmt.Sprintf(`"%d":`, i)+strings.ReplaceAll(level, "NEXT", fmt.Sprintf(`{"$ref":"#/$defs/%d"}`, i+1)))
	}
	return `{"$ref":"#/$defs/0","$defs":{` + strings.Join(definitions, ",") + `}}`
}

var hostile = map[string]string{
	"properties": multiplied(`{"required":["a","b","c"],"properties":{"a":NEXT,"b":NEXT,"c":NEXT}}`),
	"allOf":      multiplied(`{"allOf":[NEXT,NEXT,NEXT]}`),
	"anyOf":      multiplied(`{"anyOf":[NEXT,NEXT,NEXT]}`),
	"items":      multiplied(`{"minItems":1e9,"items":NEXT}`),
	"wide":       `{"allOf":[` + strings.Repeat("{},", 200_000) + `{}]}`,
}

func TestOfBoundsItsWork(t *testing.T) {
	for name, schema := range hostile {
		var got Example
		if n := testing.AllocsPerRun(1, func() { got = of(schema) }); n > 10*maxSteps || got.Source != Placeholder {
			t.Errorf("%s: %.0f allocations for %d bytes from %s", name, n, len(got.Payload), got.Source)
		}
	}
}

func FuzzOf(f *testing.F) {
	for _, c := range cases {
		f.Add(c.schema)
	}
	f.Fuzz(func(t *testing.T, schema string) {
		if !jsontext.Value(schema).IsValid() {
			return
		}
		if got := of(schema); !got.Payload.IsValid() || got.Source == Fields && len(got.Payload) > maxBytes {
			t.Errorf("got %s", got.Payload)
		}
	})
}

func BenchmarkOf(b *testing.B) {
	for name, schema := range hostile {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				of(schema)
			}
		})
	}
}
