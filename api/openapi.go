package api

import _ "embed"

// openAPI is the OpenAPI document, which `make api-docs` generates. Tests check that it matches
// every response.
//
//go:embed openapi.json
var openAPI []byte

// OpenAPI returns the document served at /v1/openapi.json. The caller must not modify it.
func OpenAPI() []byte { return openAPI }
