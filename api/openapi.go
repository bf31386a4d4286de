package api

import _ "embed"

// openAPI is the OpenAPI document. Tests check that it covers every route and matches every
// response.
//
//go:embed openapi.json
var openAPI []byte

// OpenAPI returns the document served at /v1/openapi.json. The caller must not modify it.
func OpenAPI() []byte { return openAPI }
