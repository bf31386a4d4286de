package svix

import _ "embed"

// OpenAPI is the document served at /api/v1/openapi.json. It is read-only. Tests check that it
// covers every route, and matches every response and every accepted request.
//
//go:embed openapi.json
var OpenAPI []byte
