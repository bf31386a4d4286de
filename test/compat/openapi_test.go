package compat

import (
	"slices"
	"strings"
	"testing"
)

const document = `{
	"openapi": "3.1.0", "info": {"title": "t", "version": "1"}, "security": [{"apiKey": []}],
	"paths": {
		"/send": {"post": {
			"parameters": [{"name": "wait", "in": "query", "schema": {"type": "boolean"}}],
			"requestBody": {"required": true, "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Send"}}}},
			"responses": {
				"202": {"description": "", "headers": {"ETag": {"schema": {"type": "string"}}}, "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Receipt"}}}},
				"400": {"$ref": "#/components/responses/Error"},
				"503": {"$ref": "#/components/responses/Error"}
			}
		}},
		"/items/{id}": {"get": {
			"security": [],
			"parameters": [{"name": "id", "in": "path", "required": true, "schema": {"type": "string"}}],
			"responses": {"200": {"description": "", "content": {"application/json": {"schema": {"type": "array", "items": {
				"anyOf": [{"$ref": "#/components/schemas/Receipt"}, {"type": "null"}]}}}}}}
		}}
	},
	"components": {
		"securitySchemes": {"apiKey": {"type": "http", "scheme": "bearer"}},
		"responses": {"Error": {"description": "", "content": {"application/json": {"schema": {
			"type": "object", "required": ["error"], "properties": {"error": {"type": "string"}}}}}}},
		"schemas": {
			"Send": {"type": "object", "required": ["to"], "properties": {
				"to": {"type": "string"}, "body": {"type": ["string", "null"]}, "method": {"enum": ["GET", "POST"]}}},
			"Receipt": {"type": "object", "required": ["id"], "properties": {
				"id": {"type": "string"}, "at": {"type": ["string", "null"], "format": "date-time"},
				"parts": {"type": "array", "items": {"$ref": "#/components/schemas/Receipt"}}}}
		}
	}
}`

func apiText(t *testing.T, document string) string {
	t.Helper()
	items, err := API([]byte(document))
	if err != nil {
		t.Fatal(err)
	}
	return items.String()
}

func TestAPI(t *testing.T) {
	const want = `GET /items/{id}: 200, no key
GET /items/{id} 200: application/json, array
GET /items/{id} 200 []: may be null, object
GET /items/{id} 200 [].at: date-time, may be absent, may be null, string
GET /items/{id} 200 [].id: may be absent, string
GET /items/{id} 200 [].parts: array, may be absent
POST /send: 202, 400, 503, apiKey, requires a body
POST /send 202: ETag, application/json, object
POST /send 202 .at: date-time, may be absent, may be null, string
POST /send 202 .id: string
POST /send 202 .parts: array, may be absent
POST /send ?wait: boolean
POST /send body: application/json, object, requires .to
POST /send body .body: null, string
POST /send body .method: "GET", "POST"
POST /send body .to: string
POST /send errors: application/json, object
POST /send errors .error: string
`
	if text := apiText(t, document); text != want {
		t.Errorf("got:\n%swant:\n%s", text, want)
	}
}

func TestAPIBreaks(t *testing.T) {
	f := func(old, new string, want ...string) {
		t.Helper()
		changed := strings.ReplaceAll(document, old, new)
		if changed == document {
			t.Fatalf("the document has no %s", old)
		}
		var items []string
		for _, b := range Breaks(parseItems(apiText(t, document)), parseItems(apiText(t, changed))) {
			items = append(items, b.Item)
		}
		if !slices.Equal(items, want) {
			t.Errorf("%s -> %s: %q, want %q", old, new, items, want)
		}
	}
	f(`Receipt"`, `Accepted"`) // a schema and the references to it
	f(`"id": {"type": "string"}, "at"`, `"key": {"type": "string"}, "at"`, "GET /items/{id} 200 [].id", "POST /send 202 .id")
	f(`"/send"`, `"/sends"`, "POST /send")
	f(`"post"`, `"put"`, "POST /send")
	f(`"wait"`, `"sync"`, "POST /send ?wait")
	f(`"503"`, `"504"`, "POST /send: 503")
	f(`"required": ["to"]`, `"required": ["to", "method"]`, "POST /send body: requires .method")
	f(`"required": ["id"]`, `"required": []`, "POST /send 202 .id: may be absent")
	f(`["string", "null"]}, "method"`, `"string"}, "method"`, "POST /send body .body: null")
	f(`["string", "null"], "format"`, `"string", "format"`) // a response without null
	f(`"security": []`, `"security": [{"apiKey": []}]`, "GET /items/{id}: no key")
}
