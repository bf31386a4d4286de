package web

// A Doc describes a route for the OpenAPI document, which `make api-docs` generates. It has only the
// details that do not follow from the route's other fields. The names of its parameters, schemas and
// responses refer to the document's source file in package openapi.
type Doc struct {
	ID          string // the operation's, from which generated clients name their methods
	Tag         string // its section
	Summary     string
	Description string
	Deprecated  bool

	Params         []string // of the query and the headers, and those that replace the path's usual ones
	In, OptionalIn string   // the schema of the body, if it is required or optional
	Out            Responses
	NoStore        bool     // Out has the header Cache-Control: no-store
	Responses      []string // particular errors, and other responses that the source describes
}

// A Response is a success of a route.
type Response struct {
	Status      int
	Schema      string // of its JSON; empty if it has no body
	Description string
}

// Responses are the successes of a route.
type Responses []Response

// Out returns a route's first success.
func Out(status int, schema, description string) Responses {
	return Responses{{status, schema, description}}
}

// Or adds another success.
func (r Responses) Or(status int, schema, description string) Responses {
	return append(r, Response{status, schema, description})
}
