// Package openapi generates the OpenAPI documents of /v1 and /api/v1. Only a test imports it, so
// it is no part of the program: `make api-docs` runs that test, which writes the checked-in files.
//
// A document has three inputs.
//
// The route table gives the paths. Each route has a [web.Doc] with what is particular to it. Its
// scope, its security, and the parameters and errors that it shares with similar routes follow
// from its other fields, by the conventions of its [API].
//
// The Go structs give the fields of responses. The json tag has a field's name, and its comment is
// its description. It is required unless it has omitzero or omitempty, or is in an embedded
// pointer. Any other pointer may be null. The tag schema adds keywords of JSON Schema, in YAML:
//
//	Lag int64 `json:"lag" schema:"minimum: 0, examples: [12]"` // Its pending deliveries
//
// The keyword optional overrides whether a field is required. A field that a release adds to an
// older response needs "optional: true", because the leader may still run the earlier release.
//
// The source, v1.yaml or svix.yaml, has the rest: prose, parameters, errors, request bodies and
// examples. It is an OpenAPI document without paths, and has these abbreviations:
//
//	$ref: Queue     a schema by its name; in a response's headers, a header
//	$KeyID          a value of x-constants, such as a pattern; also in a tag
//	x-status        the status of a response
//	x-after         the elements of a path that a path parameter follows
//	x-go            the Go types of a schema, in the packages of x-packages
//
// A handler often joins several structs into one response, so x-go may be a list, in which "*"
// marks a part that can be absent. A field whose type is the only one of a schema refers to that
// schema. The properties of a schema with x-go add to its fields: a new name is a further property,
// keywords override those of the tag, and false leaves the field out. A field that a base in allOf
// has is described there.
//
// A generated document cannot disagree with the structs, so it does not check them. The
// hand-written examples and test/compat do, and api's tests hold every real response against it.
package openapi
