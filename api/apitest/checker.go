// Package apitest checks the API against its OpenAPI documents, for tests in any package.
//
//	c, err := apitest.New(api.OpenAPI()) // or apitest.Svix(), for /api/v1
//	err = c.Check("GET", "/v1/deliveries?limit=1", status, header, body)
//
// A document is OpenAPI 3.1, whose schemas are JSON Schema 2020-12. The checker is stricter than the
// document: an undocumented field or header in a response is an error, and an operation's "default"
// response matches only the errors that any operation can return. A header that is marked with
// x-every-response in the document's components belongs to every response.
//
// Three cases have no operation in the document, and must match a shared response, unless the server
// could not read the request. An unknown path must get the response named NotFound, an unknown method
// must get MethodNotAllowed, and an OPTIONS request must get Options or Preflight.
//
// To check every response of an http.Client, wrap its transport:
//
//	client.Transport = c.Transport(client.Transport, func(err error) { t.Error(err) })
//
// [Checker.CheckRequest] checks a request that the server has accepted, and [Checker.Gaps] lists
// omissions in the document itself. A Checker starts no goroutines and is safe for concurrent use.
package apitest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/harepost/harepost/api/internal/svix"
)

// A Checker checks requests and responses against one OpenAPI document.
type Checker struct {
	spec      *openapi3.T
	responses *schemas // refuse undocumented fields
	requests  *schemas // allow them, as the server does
}

// Svix returns the checker for the document of /api/v1.
var Svix = sync.OnceValues(func() (*Checker, error) { return New(svix.OpenAPI) })

// New reads and validates a document.
func New(document []byte) (*Checker, error) {
	strict, err := closeObjects(document)
	if err != nil {
		return nil, fmt.Errorf("apitest: read the document: %w", err)
	}
	spec, err := openapi3.NewLoader().LoadFromData(strict)
	if err != nil {
		return nil, fmt.Errorf("apitest: load the document: %w", err)
	}
	if err := spec.Validate(context.Background(), openapi3.IsOpenAPI31OrLater()); err != nil {
		return nil, fmt.Errorf("apitest: validate the document: %w", err)
	}
	return &Checker{spec: spec, responses: newSchemas(strict), requests: newSchemas(document)}, nil
}

// Document returns the document as the checker reads it; see closeObjects. It is read-only.
func (c *Checker) Document() *openapi3.T { return c.spec }

// Operations returns the documented statuses of each operation, with keys like "GET /v1/jobs/{id}".
func (c *Checker) Operations() map[string][]int {
	all := map[string][]int{}
	for path, item := range c.spec.Paths.Map() {
		for method, op := range item.Operations() {
			all[method+" "+path] = slices.Sorted(maps.Keys(c.statuses(op)))
		}
	}
	return all
}

// statuses returns the responses of an operation, with "default" spelled out.
func (c *Checker) statuses(op *openapi3.Operation) map[int]*openapi3.ResponseRef {
	all := map[int]*openapi3.ResponseRef{}
	if op.Responses.Default() != nil {
		names := maps.Clone(earlyResponses)
		names[http.StatusUnsupportedMediaType], names[http.StatusInternalServerError] = "Encoded", "Internal"
		if op.Security != nil && len(*op.Security) > 0 {
			names[http.StatusUnauthorized], names[http.StatusForbidden] = "Unauthorized", "Forbidden"
		}
		for status, name := range names {
			all[status] = c.spec.Components.Responses[name]
		}
	}
	for text, response := range op.Responses.Map() {
		if status, err := strconv.Atoi(text); err == nil {
			all[status] = response
		}
	}
	return all
}

// Check returns an error if a response differs from the document. Pass a nil body to check only the
// status and headers, as for a stream.
func (c *Checker) Check(method, target string, status int, header http.Header, body []byte) error {
	path, _, _ := strings.Cut(target, "?")
	template, item := c.find(path, status != http.StatusNotFound)
	if err := c.check(method, item, status, header, body); err != nil {
		return fmt.Errorf("%s %s: %d %.1000s is not as documented: %w", method, cmp.Or(template, path), status, body, err)
	}
	return nil
}

func (c *Checker) check(method string, item *openapi3.PathItem, status int, header http.Header, body []byte) error {
	op := operation(item, method)
	response := c.response(method, item, op, status)
	if response == nil {
		return errors.New("the status is not documented")
	}
	head := method == http.MethodHead
	switch {
	case op == nil && status == http.StatusBadRequest && len(body) > 0 && !bytes.Contains(body, []byte("malformed HTTP request")):
		return errors.New("an undocumented operation may return 400 only for malformed HTTP")
	case (head || len(response.Value.Content) == 0) && len(body) > 0:
		return errors.New("unexpected body")
	case len(response.Value.Content) > 0 && response.Value.Content.Get(header.Get("Content-Type")) == nil:
		return fmt.Errorf("Content-Type %q", header.Get("Content-Type"))
	}
	documented := openapi3.Headers{}
	for name, h := range c.spec.Components.Headers {
		if h.Value.Extensions["x-every-response"] == true {
			documented[name] = h
		}
	}
	maps.Copy(documented, response.Value.Headers)
	if method == http.MethodOptions && status >= http.StatusInternalServerError { // a failed health check keeps the headers of OPTIONS
		header = header.Clone()
		for _, name := range []string{"Allow", "Access-Control-Allow-Methods", "Access-Control-Max-Age", "Vary"} {
			header.Del(name)
		}
	}
	for name := range header {
		if name == "Cache-Control" && header.Get(name) == "no-store" && acceptsSession(op) {
			continue // the document's introduction describes it
		}
		if !slices.Contains(standardHeaders, name) && !slices.Contains(clusterHeaders, name) && !hasHeader(documented, name) {
			return fmt.Errorf("the header %s is not documented", name)
		}
	}
	if err := c.responses.checkHeaders(documented, header); err != nil {
		return err
	}
	contentType := header.Get("Content-Type")
	if content := response.Value.Content.Get(contentType); content != nil && body != nil && !head {
		return c.responses.checkBody(content.Schema, contentType, body)
	}
	return nil
}

// acceptsSession reports whether op, which may be nil, accepts the console's cookie.
func acceptsSession(op *openapi3.Operation) bool {
	return op != nil && op.Security != nil && slices.ContainsFunc(*op.Security, func(way openapi3.SecurityRequirement) bool {
		_, ok := way["session"]
		return ok
	})
}

// standardHeaders are standard headers that any response may have without documentation.
var standardHeaders = []string{"Connection", "Content-Length", "Content-Type", "Date", "Transfer-Encoding"}

// clusterHeaders may appear in any response of a cluster node. The document describes them only in
// its introduction and at the consistency parameter.
var clusterHeaders = []string{"X-Harepost-Node", "X-Harepost-Applied-Index", "X-Harepost-Age-Ms"}

// hasHeader reports whether a header is documented, ignoring case.
func hasHeader(documented openapi3.Headers, name string) bool {
	for d := range documented {
		if strings.EqualFold(d, name) {
			return true
		}
	}
	return false
}

// operation returns the operation for a method, or nil. HEAD is treated as GET.
func operation(item *openapi3.PathItem, method string) *openapi3.Operation {
	switch {
	case item == nil:
		return nil
	case method == http.MethodHead:
		return item.Get
	}
	return item.GetOperation(method)
}

// earlyResponses names the responses that can be sent before a request is routed.
var earlyResponses = map[int]string{
	http.StatusBadRequest:                  "BadRequest",
	http.StatusRequestTimeout:              "Timeout",
	http.StatusRequestEntityTooLarge:       "TooLarge",
	http.StatusRequestHeaderFieldsTooLarge: "HeadTooLarge",
	http.StatusServiceUnavailable:          "Unavailable",
}

// response returns the documented response for a status, or nil.
func (c *Checker) response(method string, item *openapi3.PathItem, op *openapi3.Operation, status int) *openapi3.ResponseRef {
	all := c.spec.Components.Responses
	switch {
	case op != nil:
		return c.statuses(op)[status]
	case method == http.MethodOptions && status == http.StatusOK:
		return all["Preflight"]
	case item == nil && status == http.StatusNotFound:
		return all["NotFound"]
	case item == nil:
		return all[earlyResponses[status]]
	case method == http.MethodOptions && status == http.StatusNoContent:
		return all["Options"]
	case method == http.MethodOptions && status >= http.StatusInternalServerError && item.Get != nil: // a health check
		return c.statuses(item.Get)[status]
	case method != http.MethodOptions && status == http.StatusMethodNotAllowed:
		return all["MethodNotAllowed"]
	case status == http.StatusUnauthorized:
		return all["Unauthorized"] // a large body without a valid key
	}
	return all[earlyResponses[status]]
}

var slashes = regexp.MustCompile(`//+`)

// find returns the documented path that matches path, preferring one without a parameter. If the
// request was routed, it ignores extra slashes, as the router does.
func (c *Checker) find(path string, routed bool) (template string, item *openapi3.PathItem) {
	if routed {
		path = strings.TrimRight(slashes.ReplaceAllString(path, "/"), "/")
	}
	if item := c.spec.Paths.Value(path); item != nil {
		return path, item
	}
	for other, otherItem := range c.spec.Paths.Map() {
		if fits(other, path) && (item == nil || other < template) { // a fixed element sorts before a parameter
			template, item = other, otherItem
		}
	}
	return template, item
}

func fits(template, path string) bool {
	if strings.Count(template, "/") != strings.Count(path, "/") {
		return false
	}
	want, got := strings.Split(template, "/"), strings.Split(path, "/")
	for i, element := range want {
		parameter := strings.HasPrefix(element, "{")
		if parameter && got[i] == "" || !parameter && element != got[i] {
			return false
		}
	}
	return true
}
