package openapi

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"github.com/harepost/harepost/api/internal/web"
)

// A generator holds the state of one call of Generate.
type generator struct {
	API
	components *object // of the source; they are completed in place
	constants  *object
	errs       []error
}

// Generate returns the document for a dialect's routes. module has the files of this Go module.
// The error names every route, field or reference that the document cannot express.
func (a API) Generate(module fs.FS, routes []web.Route) ([]byte, error) {
	text, err := fs.ReadFile(module, a.source)
	if err != nil {
		return nil, err
	}
	document, err := parseYAML(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a.source, err)
	}
	g := &generator{API: a, components: document.child("components"), constants: document.child("x-constants")}
	g.completeSchemas(newGoSource(module, document.child("x-packages")))
	document.set("paths", g.paths(routes))
	for name, response := range g.components.child("responses").children() {
		response.take("x-status")
		g.completeHeaders("the response "+name, response)
	}
	for _, parameter := range g.components.child("parameters").children() {
		parameter.take("x-after")
	}
	document.take("x-packages")
	document.take("x-constants")
	document.set("components", document.take("components")) // after the paths
	g.expand("", document)
	return append(appendJSON(nil, document, 0), '\n'), errors.Join(g.errs...)
}

func (g *generator) fail(where, format string, args ...any) {
	g.errs = append(g.errs, fmt.Errorf("%s: %s", where, fmt.Sprintf(format, args...)))
}

// ref returns the reference to a component, such as one of the kind "schemas".
func (g *generator) ref(where, kind, name string) *object {
	if !g.components.child(kind).has(name) {
		g.fail(where, "%s has no %q among its %s", g.source, name, kind)
	}
	return newObject("$ref", "#/components/"+kind+"/"+name)
}

// completeHeaders expands the references to a response's headers, and adds the request id.
func (g *generator) completeHeaders(where string, response *object) {
	headers := response.child("headers")
	if g.requestIDs {
		headers.set("X-Request-Id", newObject("$ref", "X-Request-Id"))
		response.set("headers", headers)
	}
	for name, header := range headers.children() {
		if target, ok := header.values["$ref"].(string); ok {
			headers.set(name, header.with(g.ref(where, "headers", target)))
		}
	}
}

var constantName = regexp.MustCompile(`^\$[A-Z]\w*$`)

// expand replaces the constants and the short references to schemas in a value.
func (g *generator) expand(where string, value any) any {
	switch v := value.(type) {
	case *object:
		if name, ok := v.values["$ref"].(string); ok && !strings.HasPrefix(name, "#") {
			v.set("$ref", g.ref(where, "schemas", name).values["$ref"])
		}
		for _, name := range v.names {
			v.set(name, g.expand(where+"/"+name, v.values[name]))
		}
	case []any:
		for i := range v {
			v[i] = g.expand(where, v[i])
		}
	case string:
		if !constantName.MatchString(v) {
			break
		}
		if !g.constants.has(v[1:]) {
			g.fail(where, "%s has no %q among its x-constants", g.source, v[1:])
		}
		return g.constants.values[v[1:]]
	}
	return value
}
