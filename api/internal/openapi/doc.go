// Package openapi generates the OpenAPI documents of /v1 and /api/v1. Only a test imports it, so
// it is no part of the program: `make api-docs` runs that test, which writes the checked-in files.
//
// A document has three inputs.
//
// The first input is the route table, which provides the paths. Each route has a [web.Doc] with the
// details that are specific to the route. The generator derives the rest from the route's other fields,
// by the conventions of the route's [API]: the scope, the security, and the parameters and errors that
// the route shares with similar routes.
//
// The second input is the Go structs, which provide the fields of responses. A field's `json` tag gives
// its name, and the field's comment becomes its description. A field is required unless its tag has
// omitzero or omitempty, or the field belongs to a struct that is embedded as a pointer. Any other
// pointer field may be null. The `schema` tag adds JSON Schema keywords, written in YAML:
//
//	Lag int64 `json:"lag" schema:"minimum: 0, examples: [12]"` // Its pending deliveries
//
// The keyword "optional" overrides whether a field is required. A field that a release adds to an
// existing response needs "optional: true", because during an upgrade the response may come from a
// leader that still runs the last release. The next release removes the mark, unless the response is
// stored for an idempotency key, as an endpoint's is.
//
// The third input is a hand-written source file, v1.yaml or svix.yaml. It provides the prose,
// parameters, errors, request bodies and examples. It is an OpenAPI document without paths, and may use
// these abbreviations:
//
//	$ref: Queue     refers to a schema by name; in a response's headers, to a header
//	$KeyID          a value from x-constants, such as a pattern; also allowed in a `schema` tag
//	x-status        the HTTP status of a response
//	x-after         the path segments after which a path parameter may appear
//	x-go            the Go types of a schema, from the packages that x-packages lists
//
// A handler often joins several structs into one response, so x-go may be a list of types. In that
// list, "*" marks a type whose fields can be absent. If a schema's x-go names exactly one type, every
// struct field of that type becomes a $ref to the schema.
//
// A schema with x-go may also have hand-written properties, which modify the generated ones. A new name
// adds a property, keywords override the keywords in the field's tag, and the value false omits the
// field. If a base schema in allOf already has a field, only the base schema describes that field.
//
// A generated document always agrees with the structs, so it cannot reveal a mistake in them. Such
// mistakes are caught by the hand-written examples and in the document's diff. The tests of package
// api also validate every real response against the document.
package openapi
