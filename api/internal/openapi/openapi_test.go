package openapi

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/harepost/harepost/api/internal/web"
)

const testSource = `
x-packages: {notes: notes}
x-constants: {Colors: [red, blue]}
components:
  parameters:
    NoteName: {x-after: notes, name: name, in: path}
  responses:
    NotFound: {x-status: 404, description: Unknown}
    NoNote: {x-status: 404, description: No such note}
  schemas:
    Author: {x-go: notes.author}
    Base: {type: object, properties: {shared: {type: string}}}
    Note:
      x-go: [notes.note, '*notes.extra']
      allOf: [{$ref: Base}]
      properties: {hidden: false, more: {$ref: Author}}
`

const testTypes = `package notes
type author struct{}
type extra struct{}
type color string
type custom struct{}
func (*custom) MarshalJSONTo() {}
type tree struct { Left *tree 'json:"left"' }
type part struct {
	Size int 'json:"size"' // Its size
}
`

// generate returns the document of one route, whose response has the given fields. ' stands for `.
func generate(fields string, route web.Route) (document map[string]any, err error) {
	code := strings.ReplaceAll(testTypes+"type note struct {\n"+fields+"\n}\n", "'", "`")
	api := API{source: "source.yaml", common: func(*web.Route) common { return common{responses: []string{"NotFound"}} }}
	text, err := api.Generate(fstest.MapFS{"source.yaml": {Data: []byte(testSource)}, "notes/notes.go": {Data: []byte(code)}}, []web.Route{route})
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &document)
	return document, err
}

func noteRoute() web.Route {
	return web.Route{Method: "GET", Path: "/notes/{name}", Scope: web.Read, Doc: web.Doc{
		ID: "getNote", Tag: "Notes", Summary: "Get a note", Description: "Returns it.",
		Out: web.Out(200, "Note", "The note"), Responses: []string{"NoNote"},
	}}
}

// wantAt checks the JSON at a path of names, which spaces separate.
func wantAt(t *testing.T, value any, path, text string) {
	t.Helper()
	for name := range strings.FieldsSeq(path) {
		parent, _ := value.(map[string]any)
		value = parent[name]
	}
	var want any
	if err := json.Unmarshal([]byte(text), &want); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(value, want) {
		t.Errorf("%s is %v, want %s", path, value, text)
	}
}

func TestFieldsBecomeProperties(t *testing.T) {
	document, err := generate(`
		// When it was
		// written
		At time.Time 'json:"at"'
		Color *color 'json:"color" schema:"enum: $Colors, optional: true"' // Its color
		Tags []string 'json:"tags,omitempty" schema:"items: {maxLength: 9}"' // Its tags
		Editor *author 'json:"editor"' // Who edited it
		Owner *author 'json:"owner,omitzero"'
		Shared string 'json:"shared"'
		Hidden string 'json:"hidden"'
		Secret string 'json:"-"'
		*part`, noteRoute())
	if err != nil {
		t.Fatal(err)
	}
	wantAt(t, document, "components schemas Note required", `["at", "editor", "shared"]`)
	wantAt(t, document, "components schemas Note properties", `{
		"at": {"type": "string", "format": "date-time", "description": "When it was written"},
		"color": {"type": ["string", "null"], "enum": ["red", "blue", null], "description": "Its color"},
		"tags": {"type": "array", "items": {"type": "string", "maxLength": 9}, "description": "Its tags"},
		"editor": {"anyOf": [{"$ref": "#/components/schemas/Author"}, {"type": "null"}], "description": "Who edited it"},
		"owner": {"$ref": "#/components/schemas/Author"},
		"size": {"type": "integer", "description": "Its size"},
		"more": {"$ref": "#/components/schemas/Author"}}`)
}

func TestRouteGetsPathParameterAndOwnErrorReplacesCommonOne(t *testing.T) {
	document, err := generate("", noteRoute())
	if err != nil {
		t.Fatal(err)
	}
	wantAt(t, document, "paths /notes/{name} get parameters", `[{"$ref": "#/components/parameters/NoteName"}]`)
	wantAt(t, document, "paths /notes/{name} get responses 404", `{"$ref": "#/components/responses/NoNote"}`)
}

func TestInexpressibleFieldFailsByName(t *testing.T) {
	for field, want := range map[string]string{
		`A string 'json:"a"'`:                                 "Note.a: the field needs a comment",
		`A any 'json:"a"' // A`:                               "Note.a: the JSON of any is not known",
		`A []byte 'json:"a"' // A`:                            "Note.a[]: the JSON of byte is not known",
		`A time.Duration 'json:"a"' // A`:                     "Note.a: the JSON of time.Duration is not known",
		`A custom 'json:"a"' // A`:                            "Note.a: custom writes its own JSON",
		`A tree 'json:"a"' // A`:                              "Note.a.left: tree contains itself",
		`A int 'json:"a,string"' // A`:                        `Note: x-go: the json tag of "a" has an option`,
		`A int // A`:                                          "Note: x-go: the field A has no name",
		`A int 'json:"a" schema:"max: 1"' // A`:               `Note.a: the tag schema has the unknown keyword "max"`,
		`A string 'json:"a" schema:"pattern: a,b"' // A`:      `Note.a: the tag schema: line 1: "b" is repeated or has no value`,
		`A string 'json:"a" schema:"pattern: $Unknown"' // A`: `/Note/properties/a/pattern: source.yaml has no "Unknown"`,
		`A string 'json:"a" schema:"$ref: Unknown"' // A`:     `/Note/properties/a: source.yaml has no "Unknown"`,
	} {
		if _, err := generate(field, noteRoute()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", field, err, want)
		}
	}
}

func TestInexpressibleRouteFailsByName(t *testing.T) {
	for want, change := range map[string]func(*web.Route){
		"its Doc needs an ID":                 func(r *web.Route) { r.Doc = web.Doc{} },
		"has no path parameter for {id}":      func(r *web.Route) { r.Path = "/notes/{id}" },
		`has no "Limit" among its parameters`: func(r *web.Route) { r.Doc.Params = []string{"Limit"} },
		`has no "NoteIn" among its schemas`:   func(r *web.Route) { r.Doc.In = "NoteIn" },
		`has no response "Gone"`:              func(r *web.Route) { r.Doc.Responses = []string{"Gone"} },
	} {
		route := noteRoute()
		change(&route)
		if _, err := generate("", route); err == nil || !strings.HasPrefix(err.Error(), "GET /notes/") || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
