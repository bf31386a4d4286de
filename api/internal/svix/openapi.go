package svix

import _ "embed"

// OpenAPI is the document served at /api/v1/openapi.json. It is read-only. `make api-docs`
// generates it, and tests check that it matches every response and every accepted request.
//
//go:embed openapi.json
var OpenAPI []byte
