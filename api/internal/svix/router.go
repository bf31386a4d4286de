package svix

import (
	"bytes"
	"net/url"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/svix/rest"
)

const basePath = "/api/v1"

// A Resource is one path with its operations.
type Resource struct {
	Path   string // as documented, with /api/v1
	Routes []*rest.Route
}

// A Router maps paths to resources. It is read-only.
type Router struct {
	Resources []*Resource
	root      node
}

// A node is one element of a path.
type node struct {
	children map[string]*node // a parameter has the key anyElement
	resource *Resource
}

const anyElement = "/" // no element contains a slash

func newRouter(routes []rest.Route) *Router {
	rt := &Router{}
	for _, r := range routes {
		n := &rt.root
		for element := range strings.SplitSeq(r.Path[1:], "/") {
			n = n.add(element)
		}
		if n.resource == nil {
			n.resource = &Resource{Path: basePath + r.Path}
			rt.Resources = append(rt.Resources, n.resource)
		}
		n.resource.Routes = append(n.resource.Routes, &r)
	}
	return rt
}

func (n *node) add(element string) *node {
	if element[0] == '{' {
		element = anyElement
	}
	if n.children == nil {
		n.children = map[string]*node{}
	}
	if n.children[element] == nil {
		n.children[element] = &node{}
	}
	return n.children[element]
}

// Owns reports whether a path is under /api/v1.
func Owns(path []byte) bool {
	_, ok := trimBase(path)
	return ok
}

// trimBase returns the elements after /api/v1, without one trailing slash. Some libraries start
// the path with two slashes if their server URL ends in one.
func trimBase(path []byte) (elements []byte, ok bool) {
	for len(path) > 0 && path[0] == '/' {
		path = path[1:]
	}
	path, ok = bytes.CutPrefix(path, []byte(basePath[1:]))
	if !ok || len(path) == 0 {
		return nil, ok
	}
	return bytes.TrimSuffix(path[1:], []byte("/")), path[0] == '/'
}

// Find returns the resource of an undecoded path, or nil.
func (rt *Router) Find(path []byte) *Resource {
	elements, ok := trimBase(path)
	if !ok {
		return nil
	}
	n := &rt.root
	for element := range bytes.SplitSeq(elements, []byte("/")) {
		next := n.children[string(element)]
		if next == nil && len(element) > 0 {
			next = n.children[anyElement]
		}
		if n = next; n == nil {
			return nil
		}
	}
	return n.resource
}

// paramsOf returns the parameters of a path that matches pattern.
func paramsOf(pattern string, path []byte) (p rest.Params) {
	elements, _ := trimBase(path)
	for name := range strings.SplitSeq(pattern[1:], "/") {
		var raw []byte
		raw, elements, _ = bytes.Cut(elements, []byte("/"))
		switch name {
		case "{app}":
			p.App = unescape(raw)
		case "{endpoint}":
			p.Endpoint = unescape(raw)
		case "{msg}":
			p.Message = unescape(raw)
		case "{attempt}":
			p.Attempt = unescape(raw)
		case "{task}":
			p.Task = unescape(raw)
		case "{name}":
			p.Name = unescape(raw)
		}
	}
	return p
}

// unescape decodes a path element. A malformed one keeps its "%", and so names nothing.
func unescape(raw []byte) string {
	if text, err := url.PathUnescape(string(raw)); err == nil {
		return text
	}
	return string(raw)
}

// ErrNoRoute is the response for an unknown path under /api/v1.
var ErrNoRoute = &rest.Error{
	Status: fasthttp.StatusNotFound,
	Detail: "Harepost has no such route. It serves the routes of Svix's open source server; if a client library " +
		"made this request, the method is probably a feature of Svix's cloud, such as transformations, Stream or Ingest",
}
