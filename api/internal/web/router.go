package web

import (
	"bytes"
	"net/url"
	"slices"
	"strings"
)

// A Router maps paths to the resources of all dialects. It is read-only.
type Router struct {
	Resources []*Resource
	dialects  []*Dialect // the longest root first
	root      node
}

// A Resource is one path with its routes.
type Resource struct {
	Index   int // in Router.Resources
	Dialect *Dialect
	Path    string
	Routes  []*Route
	Flags   Flags // the union of its routes' flags

	node, parent *node
	params       []string // such as "id", in the order of the path
}

// A node is one element of a path.
type node struct {
	children map[string]*node
	param    *node // matches any element that is not empty
	tail     *node // matches the rest of the path, as {name...} does
	resource *Resource
}

// maxParams is the number of parameters that a path may have.
const maxParams = 3

// NewRouter returns the router for dialects, of which one must have no root. It panics if two
// routes conflict, or a route is outside its dialect or declares no scope.
func NewRouter(dialects ...*Dialect) *Router {
	rt := &Router{dialects: slices.Clone(dialects)}
	slices.SortFunc(rt.dialects, func(a, b *Dialect) int { return len(b.Root) - len(a.Root) })
	for _, d := range dialects {
		for i := range d.Routes {
			rt.add(d, &d.Routes[i])
		}
	}
	return rt
}

func (rt *Router) add(d *Dialect, route *Route) {
	if route.Scope == "" || (route.Scope == NoScope) != (route.Access == Public) {
		panic("web: the route " + route.Method + " " + route.Path + " must declare its Scope, and NoScope is for public routes only")
	}
	n, parent, params := &rt.root, &rt.root, []string(nil)
	for element := range strings.SplitSeq(route.Path[1:], "/") {
		if name, ok := strings.CutPrefix(element, "{"); ok {
			params = append(params, strings.TrimRight(name, ".}"))
		}
		n, parent = n.child(element), n
	}
	if n.resource == nil {
		n.resource = &Resource{Index: len(rt.Resources), Dialect: d, Path: route.Path, node: n, parent: parent, params: params}
		rt.Resources = append(rt.Resources, n.resource)
	}
	r := n.resource
	taken := slices.ContainsFunc(r.Routes, func(other *Route) bool { return other.Method == route.Method })
	if taken || r.Path != route.Path || len(params) > maxParams || rt.DialectOf([]byte(route.Path)) != d {
		panic("web: cannot add the route " + route.Method + " " + route.Path)
	}
	r.Routes, r.Flags = append(r.Routes, route), r.Flags|route.Flags
}

// child returns the node for an element of a route's path, and creates it if necessary.
func (n *node) child(element string) *node {
	if strings.HasSuffix(element, "...}") {
		if n.tail == nil {
			n.tail = &node{}
		}
		return n.tail
	}
	if strings.HasPrefix(element, "{") {
		if n.param == nil {
			n.param = &node{}
		}
		return n.param
	}
	if n.children == nil {
		n.children = map[string]*node{}
	}
	if n.children[element] == nil {
		n.children[element] = &node{}
	}
	return n.children[element]
}

// DialectOf returns the dialect that responds to a path or a request target. It ignores extra
// slashes at the start, which some libraries send if their server URL ends in one.
func (rt *Router) DialectOf(path []byte) *Dialect {
	path = bytes.TrimLeft(path, "/")
	last := len(rt.dialects) - 1
	for _, d := range rt.dialects[:last] {
		root := d.Root[1:]
		n := len(root)
		hasRoot := len(path) >= n && string(path[:n]) == root
		if hasRoot && (len(path) == n || path[n] == '/' || path[n] == '?') {
			return d
		}
	}
	return rt.dialects[last]
}

// Find returns the dialect of an undecoded path, and the dialect's match for it.
func (rt *Router) Find(path []byte) (*Dialect, Match) {
	d := rt.DialectOf(path)
	if d.Find != nil {
		return d, d.Find(rt, path)
	}
	return d, rt.Match(path)
}

// A Match is a resource with the values of its parameters. It aliases the path.
type Match struct {
	Resource *Resource // nil if the path is unknown
	values   [maxParams][]byte
}

// Match returns the resource for an exact, undecoded path. A fixed element takes precedence over a
// parameter, and that over a tail.
func (rt *Router) Match(path []byte) (m Match) {
	if len(path) == 0 || path[0] != '/' || !rt.root.match(path[1:], &m, 0) {
		return Match{}
	}
	return m
}

// match matches the elements of path below n. params is the number of parameters above them.
func (n *node) match(path []byte, m *Match, params int) bool {
	element, rest, more := bytes.Cut(path, []byte("/"))
	for _, next := range [...]*node{n.children[string(element)], n.param} {
		if next == nil || len(element) == 0 {
			continue
		}
		below := params
		if next == n.param {
			m.values[params] = element
			below++
		}
		if m.Resource = next.resource; more && next.match(rest, m, below) || !more && m.Resource != nil {
			return true
		}
	}
	if n.tail == nil || len(path) == 0 {
		return false
	}
	m.Resource, m.values[params] = n.tail.resource, path
	return true
}

// AsItem returns the match in which a parameter takes the path's last element, although that is also a
// fixed one. Its Resource is nil if there is none.
func (m Match) AsItem() Match {
	r := m.Resource
	item := r.parent.param
	if item == nil || item == r.node || item.resource == nil {
		return Match{}
	}
	m.Resource, m.values[len(r.params)] = item.resource, []byte(r.Path[strings.LastIndexByte(r.Path, '/')+1:])
	return m
}

// LastRawValue returns the value of the last parameter as the client wrote it.
func (m *Match) LastRawValue() []byte { return m.values[len(m.Resource.params)-1] }

// PathValue returns the decoded value of a parameter, or "" if the path has none of that name. A
// malformed value keeps its "%", and so names nothing.
func (m *Match) PathValue(name string) string {
	i := slices.Index(m.Resource.params, name)
	if i < 0 {
		return ""
	}
	raw := string(m.values[i])
	if text, err := url.PathUnescape(raw); err == nil {
		return text
	}
	return raw
}

// IsMalformed reports whether the value of a parameter cannot be decoded.
func (m *Match) IsMalformed() bool {
	return slices.ContainsFunc(m.values[:], func(raw []byte) bool {
		if bytes.IndexByte(raw, '%') < 0 {
			return false
		}
		_, err := url.PathUnescape(string(raw))
		return err != nil
	})
}

// Route returns the route for a method, or nil. The route for GET also serves HEAD.
func (r *Resource) Route(method []byte) *Route {
	for _, route := range r.Routes {
		if route.Method == string(method) || route.Method == "GET" && string(method) == "HEAD" {
			return route
		}
	}
	return nil
}

// Allow returns the value of the header Allow.
func (r *Resource) Allow() string {
	var list string
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"} {
		if r.Route([]byte(method)) != nil {
			list += method + ", "
		}
	}
	return list + "OPTIONS"
}

// HasItems reports whether a parameter can follow the resource's path.
func (r *Resource) HasItems() bool { return r.node.param != nil }
