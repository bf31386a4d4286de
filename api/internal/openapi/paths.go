package openapi

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/api/internal/web"
)

// paths returns the operations by path, in the order of the routes.
func (g *generator) paths(routes []web.Route) *object {
	paths := newObject()
	for _, r := range routes {
		where := r.Method + " " + r.Path
		item := paths.child(r.Path)
		if g.requestIDs {
			item.set("parameters", []any{g.ref(where, "parameters", "RequestID")})
		}
		item.set(strings.ToLower(r.Method), g.operation(where, &r))
		paths.set(r.Path, item)
	}
	return paths
}

func (g *generator) operation(where string, r *web.Route) *object {
	doc, common := &r.Doc, g.common(r)
	if doc.ID == "" || doc.Tag == "" || doc.Summary == "" || doc.Description == "" {
		g.fail(where, "its Doc needs an ID, a Tag, a Summary and a Description")
	}
	op := newObject("operationId", doc.ID, "x-scope", string(r.Scope), "tags", []any{doc.Tag},
		"summary", doc.Summary, "description", doc.Description, "security", common.security)
	if doc.Deprecated {
		op.set("deprecated", true)
	}
	var parameters []any
	for _, name := range slices.Concat(g.pathParameters(where, r), doc.Params, common.params) {
		parameters = append(parameters, g.ref(where, "parameters", name))
	}
	if len(parameters) > 0 {
		op.set("parameters", parameters)
	}
	if name := cmp.Or(doc.In, doc.OptionalIn); g.components.child("requestBodies").has(name) {
		op.set("requestBody", g.ref(where, "requestBodies", name))
	} else if name != "" {
		op.set("requestBody", newObject("required", doc.In != "", "content", g.jsonContent(where, name)))
	}
	op.set("responses", g.responses(where, doc, common.responses))
	return op
}

// pathParameters returns the parameters for a route's path, except those that its Doc names.
func (g *generator) pathParameters(where string, r *web.Route) (names []string) {
	all := g.components.child("parameters")
	elements := strings.Split(r.Path, "/")
	for i, element := range elements {
		fits := func(name string) bool {
			p := all.child(name)
			return p.values["in"] == "path" && p.values["name"] == strings.Trim(element, "{}")
		}
		if !strings.HasPrefix(element, "{") || slices.ContainsFunc(r.Doc.Params, fits) {
			continue
		}
		found := slices.IndexFunc(all.names, func(name string) bool {
			return fits(name) && slices.Contains(asList(all.child(name).values["x-after"]), any(elements[i-1]))
		})
		if found < 0 {
			g.fail(where, "%s has no path parameter for %s with %q in its x-after", g.source, element, elements[i-1])
			continue
		}
		names = append(names, all.names[found])
	}
	return names
}

// responses returns an operation's responses by status. Its own replace the common ones.
func (g *generator) responses(where string, doc *web.Doc, common []string) *object {
	responses := newObject()
	for _, name := range slices.Concat(common, doc.Responses) {
		status := g.components.child("responses").child(name).values["x-status"]
		if status == nil {
			g.fail(where, "%s has no response %q with an x-status", g.source, name)
			continue
		}
		responses.set(fmt.Sprint(status), g.ref(where, "responses", name))
	}
	for _, out := range doc.Out {
		response := newObject("description", out.Description)
		if doc.NoStore {
			response.set("headers", newObject("Cache-Control", newObject("$ref", "No-Store")))
		}
		g.completeHeaders(where, response)
		if out.Schema != "" {
			response.set("content", g.jsonContent(where, out.Schema))
		}
		responses.set(strconv.Itoa(out.Status), response)
	}
	slices.Sort(responses.names)
	return responses
}

func (g *generator) jsonContent(where, schema string) *object {
	return newObject("application/json", newObject("schema", g.ref(where, "schemas", schema)))
}
