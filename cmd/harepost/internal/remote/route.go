package remote

import (
	"net/url"
	"strings"
)

// A Route is a path of the server, with its query.
type Route struct {
	Path     string
	kind, id string // of the object that a 404 names; empty: none
}

// At returns the route with a path.
func At(path string) Route { return Route{Path: path} }

// Item returns the route of the object with an id in the collection r.
func (r Route) Item(id string) Route { return r.Sub("/" + url.PathEscape(id)) }

// Sub returns r with a suffix, such as "/pause".
func (r Route) Sub(suffix string) Route {
	r.Path += suffix
	return r
}

// Query returns r with further parameters.
func (r Route) Query(query url.Values) Route {
	if strings.Contains(r.Path, "?") {
		return r.Sub("&" + query.Encode())
	}
	return r.Sub("?" + query.Encode())
}

// Object is like Item, and adds the kind and id to the error of a 404. The server's own lacks them.
func (r Route) Object(kind, id string) Route { return r.Item(id).About(kind, id) }

// About adds a kind and id to the error of a 404, without changing the path.
func (r Route) About(kind, id string) Route {
	r.kind, r.id = kind, id
	return r
}
