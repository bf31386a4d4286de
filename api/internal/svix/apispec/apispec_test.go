package apispec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/harepost/harepost/api/internal/svix/metaschema"
	"github.com/harepost/harepost/engine/fanout"
)

func mustRead(t *testing.T, text string) (plain []fanout.EventType) {
	t.Helper()
	types, err := EventTypes([]byte(text))
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	for _, imported := range types {
		plain = append(plain, imported.EventType)
	}
	return plain
}

// withBody returns a document of one line, whose only webhook has a media type. More members may follow.
func withBody(media, more string) string {
	return `{"webhooks":{"a":{"post":{"requestBody":{"content":{"application/json":` + media + `}}}}}` + more + `}`
}

const shopYAML = `# The shop's events
openapi: 3.1.0
x-common: &common
  deprecated: true
  summary: merged
webhooks:
  x-internal: true
  order.paid:
    post:
      summary: Paid
      description: |
        Größe 🙂
        two
      x-svix-feature-flags: [beta, gold, beta]
      x-svix-group-name: orders
      requestBody: {$ref: '#/components/requestBodies/Order'}
  /new order:
    $ref: '#/components/pathItems/New'
x-webhooks:
  order.paid: {post: {description: ignored}}
  ping:
    put:
      <<: *common
      summary: Ping
      x-svix-feature-flag: old
components:
  pathItems:
    New: {description: New, post: {operationId: order.new}}
  examples:
    Small: {value: {id: 1}}
  requestBodies:
    Order:
      content:
        text/xml: {schema: {type: string}}
        application/cloudevents+json:
          schema: {$ref: '#/components/schemas/Order'}
          examples:
            small: {$ref: '#/components/examples/Small'}
            far: {externalValue: 'https://example.com/order.json'}
  schemas:
    Order:
      type: object
      example: {id: 2}
      properties:
        id: {type: integer, minimum: 0, exclusiveMinimum: true}
        by: {$ref: '#/components/schemas/User'}
    User: {type: string}
    Unused: {type: wrong, $ref: other.yaml}
`

var shopTypes = []fanout.EventType{
	{Name: "order.new", Description: "New"},
	{
		Name: "order.paid", Description: "Größe 🙂\ntwo\n", FeatureFlag: "beta", MoreFeatureFlags: []string{"gold"}, GroupName: "orders",
		Schemas: []byte(`{"1":{"type":"object","example":{"id":2},"properties":{"id":{"type":"integer","minimum":0,"exclusiveMinimum":true},` +
			`"by":{"$ref":"#/definitions/User"}},"examples":[{"id":1},{"id":2}],"definitions":{"User":{"type":"string"}}}}`),
	},
	{Name: "ping", Description: "Ping", Deprecated: true, FeatureFlag: "old"},
}

func TestWebhooksBecomeEventTypesHoweverTheFileIsSaved(t *testing.T) {
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(shopYAML)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, text := range map[string]string{
		"plain": shopYAML, "mark": "\ufeff" + shopYAML, "CRLF": strings.ReplaceAll(shopYAML, "\n", "\r\n"), "UTF-16": string(wide),
		"markers": "%YAML 1.2\n---\n" + shopYAML + "...\n", "separator": "---\n" + shopYAML + "---\n",
	} {
		if got := mustRead(t, text); !reflect.DeepEqual(got, shopTypes) {
			t.Errorf("%s: got %+v, want %+v", name, got, shopTypes)
		}
	}
}

func TestScalarsKeepTheirMeaning(t *testing.T) {
	const want = `{"1":{"examples":[["2026-01-31","yes","1_000",123,-0.5,1,1e3,31,123456789012345678901234567890,1.10,"1",true,null,".inf","7",{"200":"a"}]]}}`
	yaml := `{webhooks: {a: {post: {requestBody: {content: {a: {example: [2026-01-31, yes, 1_000, 0123, -.5, +1., 1e3, 0x1F,
	  123456789012345678901234567890, 1.10, "1", True, ~, .inf, !!str 7, {200: a}]}}}}}}}`
	for _, text := range []string{yaml, withBody(`{"example":`+want[len(`{"1":{"examples":[`):len(want)-len("]}}")]+`}`, "")} {
		if got := string(mustRead(t, text)[0].Schemas); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// A validator that knows nothing of the document must find every reference of the result.
func TestSchemaStandsByItself(t *testing.T) {
	for name, c := range map[string]struct{ schema, more, valid, invalid string }{
		"recursion": {
			`{"$ref":"#/s/Node"}`, `{"Node":{"type":"object","properties":{"next":{"$ref":"#/s/Node"},"tag":{"$ref":"#/s/Tag"}}},
			"Tag":{"type":"object","properties":{"tags":{"items":{"$ref":"#/s/Tag"}},"of":{"$ref":"#/s/Node"}}}}`,
			`{"next":{"tag":{"tags":[{"of":{}}]}}}`, `{"next":{"tag":{"tags":[{"of":1}]}}}`,
		},
		"same names and escapes": {
			`{"items":[{"$ref":"#/s/a~1b/x%20y"},{"$ref":"#/s/list/0/x y"}]}`, `{"a/b":{"x y":{"type":"string"}},"list":[{"x y":{"type":"integer"}}]}`,
			`["a",1]`, `["a","b"]`,
		},
		"keywords as names and data": {
			`{"properties":{"$ref":{"const":{"$ref":"file.json"}},"definitions":{"$ref":"#/s/N"}}}`, `{"N":{"type":"null"}}`,
			`{"$ref":{"$ref":"file.json"}}`, `{"definitions":1}`,
		},
		"embedded definitions": {
			`{"$ref":"#/s/A"}`, `{"A":{"type":"array","items":[{"$ref":"#/$defs/B"},{"$ref":"#"}],"$defs":{"B":{"items":{"$ref":"#/$defs/C"}},"C":{"type":"null"}}}}`,
			`[[null],[]]`, `[[null],[[1]]]`,
		},
		"id and anchor": {
			`{"items":[{"$ref":"urn:a"},{"$ref":"#leaf"}]}`, `{"A":{"$id":"urn:a","items":{"$ref":"#/s"},"s":{"type":"null"}},"B":{"$anchor":"leaf","type":"string"}}`,
			`[[null],"a"]`, `[[1],"a"]`,
		},
	} {
		schemas, err := jsonschema.UnmarshalJSON(strings.NewReader(string(mustRead(t, withBody(`{"schema":`+c.schema+`}`, `,"s":`+c.more))[0].Schemas)))
		if err != nil {
			t.Fatal(name, err)
		}
		compiler := jsonschema.NewCompiler()
		compiler.DefaultDraft(jsonschema.Draft7)
		compiler.UseLoader(jsonschema.SchemeURLLoader{}) // loads nothing
		if err := compiler.AddResource("urn:schema", schemas.(map[string]any)["1"]); err != nil {
			t.Fatal(name, err)
		}
		compiled, err := compiler.Compile("urn:schema")
		if err != nil {
			t.Fatal(name, err)
		}
		for _, payload := range []string{c.valid, c.invalid} {
			v, _ := jsonschema.UnmarshalJSON(strings.NewReader(payload))
			if err := compiled.Validate(v); (err == nil) != (payload == c.valid) {
				t.Errorf("%s: %v judges %s wrongly: %v", name, schemas, payload, err)
			}
		}
	}
}

func TestDiscriminatorNamesTheCopies(t *testing.T) {
	text := withBody(`{"schema":{"oneOf":[{"$ref":"#/s/A"}],"discriminator":{"mapping":{"a":"#/s/A","b":"#/gone","c":"C"}}}}`, `,"s":{"A":{}}`)
	if got := string(mustRead(t, text)[0].Schemas); !strings.Contains(got, `{"a":"#/definitions/A","b":"#/gone","c":"C"}`) {
		t.Error(got)
	}
}

const bodyPointer = "/webhooks/a/post/requestBody/content/application~1json"

var badDocuments = map[string]string{
	"":                                "the document is empty",
	"openapi: 3.0.0\npaths: {}":       "the document has neither webhooks nor x-webhooks",
	"// a\n{}":                        "line 1, column 1: not valid JSON",
	"<html>":                          "the document has neither",
	"a: 1\nwebhooks: [1]":             "line 2: /webhooks must be an object",
	"webhooks:\n  a: 1\n b: 2":        "line 3: not valid YAML",
	"webhooks:\n\ta: 1":               "line 2: not valid YAML",
	"a: 1\nb: \x01":                   "line 2: not valid YAML",
	"webhooks: *none":                 "line 1: not valid YAML",
	"webhooks:\n  a: 1\n  a: 2":       `line 3: the key "a" is repeated`,
	"webhooks: {}\n---\nwebhooks: {}": "line 2: a second document",
	"a: &a\n  b: *a":                  "line 2: the alias *a stands inside its own anchor",
	"a:\n  <<: 1":                     "line 2: << must merge",
	"? [a]\n: 1":                      "line 1: a key must be a text",
	"{\n \"é\": 1 2}":                 "line 2, column 9: not valid JSON",
	"{\"a\":1,\n\"a\":2}":             "line 2, column 1: not valid JSON: duplicate",
	"{\"webhooks\":{":                 "line 1, column 14: not valid JSON",
	"{\"webhooks\":{}} {}":            "more text follows",
	"{\"webhooks\":\n{\"a\":\n{}}}":   "line 3: /webhooks/a has no operation",
	"webhooks:\n  a: {post: {requestbody: {}}}": "/webhooks/a/post/requestbody must be spelled requestBody",
	"webhooks:\n  a b: {post: {}}":              "line 2: /webhooks/a b cannot name an event type",
	"webhooks:\n  ..: {post: {}}":               "/webhooks/.. cannot name",
	"webhooks:\n  a: {$ref: '#/webhooks/a'}":    "line 2: /webhooks/a is in a circle",

	"webhooks:\n  a: {post: {}}\n  /a: {post: {operationId: a}}":       `line 3: /webhooks/~1a is a second webhook with the name "a"`,
	"webhooks:\n  a: {post: {x-svix-feature-flags: [a, b c]}}":         "/webhooks/a/post/x-svix-feature-flags/1 must be 1 to 256",
	"webhooks:\n  a: {post: {deprecated: soon}}":                       "/post/deprecated must be true or false",
	"webhooks:\n  a: {post: {description: \"\\x01\"}}":                 "/post/description must not contain",
	withBody(`{"schema":{"$ref":"https://example.com/a.json"}}`, ""):   bodyPointer + `/schema/$ref names "https://example.com/a.json", but the server reads no other file`,
	withBody(`{"schema":{"items":{"$ref":"./a.yaml#/A"}}}`, ""):        bodyPointer + `/schema/items/$ref names "./a.yaml", but`,
	withBody(`{"schema":{"not":{"$ref":"#/s/B"}}}`, ""):                `/schema/not/$ref names "#/s/B", which the document does not have`,
	withBody(`{"schema":{"$ref":"#/s"}}`, `,"s":{"$ref":"#/s"}`):       "/s is in a circle",
	withBody(`{"schema":{"type":"file"},"example":1}`, ""):             bodyPointer + "/schema is not a valid JSON Schema: /type must be",
	withBody(`{"schema":{"not":{"$ref":"#/s"}}}`, `,"s":{"enum":"a"}`): "/s is not a valid JSON Schema: /enum must be a list",
}

func TestErrorNamesThePlace(t *testing.T) {
	for text, want := range badDocuments {
		if types, err := EventTypes([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || types != nil {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// lines returns n lines, in which the first verb is the line's number and the second the one before.
func lines(n int, format string) string {
	var b strings.Builder
	for i := 1; i <= n; i++ {
		fmt.Fprintf(&b, format+"\n", i, i-1)
	}
	return b.String()
}

func TestSmallDocumentCannotCostMuch(t *testing.T) {
	const body = "webhooks: {a: {post: {requestBody: {content: {a: %s}}}}}\n"
	laughs := "a0: &a0 " + strings.Repeat("x", 1000) + "\n" + lines(40, "a%[1]d: &a%[1]d [*a%[2]d, *a%[2]d]")
	for _, c := range []struct{ text, want string }{
		{laughs + "webhooks: {}", ""},
		{laughs + fmt.Sprintf(body, "{example: *a40}"), "has more than 2097152 bytes"},
		{"s0: {}\n" + lines(40, "s%[1]d: {allOf: [$ref: '#/s%[2]d', $ref: '#/s%[2]d']}") + fmt.Sprintf(body, "{schema: {$ref: '#/s40'}}"), ""},
		{"a0: &a0 1\n" + lines(200, "a%[1]d: &a%[1]d [*a%[2]d]") + fmt.Sprintf(body, "{example: *a200}"), "more than 128 levels"},
		{"a: &a\n" + lines(1000, " k%[1]d: %[2]d") + "b: {<<: [" + strings.Repeat("*a, ", 1001) + "]}", "more than 1000000 values"},
		{"d: &d {post: {description: " + strings.Repeat("x", 60_000) + "}}\nwebhooks:\n" + lines(300, " a%[1]d.%[2]d: *d"), "more than 16777216 bytes"},
		{"webhooks:\n" + lines(maxWebhooks+1, " a%[1]d: %[2]d"), "has 5001 webhooks"},
		{"a: [" + strings.Repeat("1,", maxValues) + "]", "too large for YAML"},
		{"{x:[" + strings.Repeat("a:b,", 600_000) + "]}", "too large for YAML"},
		{"x:\n" + strings.Repeat("- a #c\n", 300_000), "too large for YAML"},
		{"{x: [" + strings.Repeat(`"a":b,`, 200_000) + "]}", "too large for YAML"},
		{"x:\n- [" + strings.Repeat("a,", 400_000) + "]", "too large for YAML"},
		{"{x: [" + strings.Repeat(`"a" `, 1_000_000) + "]}", "too large for YAML"},
		{"%TAG ! " + strings.Repeat("x", 100_000) + "\n---\nx:\n" + strings.Repeat("- !a b\n", 2000), "%TAG"},
		{"a: []\nwebhooks: {}\nb:\n c: " + strings.Repeat("prose, [with] 'marks' ", 100_000), ""},
		{"a: " + strings.Repeat("[", 100_000), "line 1: not valid YAML"},
		{"a:\n" + strings.Repeat("- ", 100_000), "line 2: not valid YAML"},
		{strings.Repeat(`{"a":`, 100_000), "more than 256 levels"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := EventTypes([]byte(c.text))
		runtime.ReadMemStats(&after)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60q: got %.300v, want %q", c.text, err, c.want)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 128<<20 { // an expansion would take gigabytes
			t.Errorf("%.60q: %d bytes were allocated", c.text, allocated)
		}
	}
}

func FuzzEventTypes(f *testing.F) {
	f.Add(shopYAML)
	for text := range badDocuments {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		types, _ := EventTypes([]byte(text))
		for _, eventType := range types {
			var versions map[string]json.RawMessage
			if eventType.Schemas == nil {
				continue
			}
			if err := json.Unmarshal(eventType.Schemas, &versions); err != nil || metaschema.Check(versions["1"]) != nil {
				t.Errorf("invalid schemas %s: %v", eventType.Schemas, err)
			}
		}
	})
}

func TestListIsRefusedBeforeItIsParsed(t *testing.T) {
	pairs := "[" + strings.Repeat(`"a":b,`, 600_000) + "]"
	for _, text := range []string{pairs, "\ufeff# a comment\n--- " + pairs, "- " + pairs, " [" + strings.Repeat("1,", 999_000) + "1]"} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := EventTypes([]byte(text))
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err != errList || used > 32<<20 {
			t.Errorf("%.20q: %v, after %d bytes", text, err, used)
		}
	}
	mustRead(t, "# [a]\n---\n-x: 1\nwebhooks: {a: {post: {}}}")
}
