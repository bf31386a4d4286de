package model

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/api/apitest"
)

// documents returns the checkers of /v1 and of /api/v1.
var documents = sync.OnceValue(func() [2]*apitest.Checker {
	native, err := apitest.New(api.OpenAPI())
	svix, svixErr := apitest.Svix()
	if err := cmp.Or(err, svixErr); err != nil {
		panic(err)
	}
	return [2]*apitest.Checker{native, svix}
})

// A route is a GET operation of a document.
type route struct {
	path    string
	query   []*openapi3.Parameter
	schemes []string // of the tokens that it accepts
}

// routes returns the GET routes of both documents, so a new route is read without a change here.
var routes = sync.OnceValue(func() (all []route) {
	for _, checker := range documents() {
		paths := checker.Document().Paths.Map()
		for _, path := range slices.Sorted(maps.Keys(paths)) {
			op, r := paths[path].Get, route{path: path}
			if op == nil {
				continue
			}
			for _, p := range slices.Concat(paths[path].Parameters, op.Parameters) {
				if p.Value.In == openapi3.ParameterInQuery {
					r.query = append(r.query, p.Value)
				}
			}
			for _, way := range *op.Security {
				r.schemes = slices.AppendSeq(r.schemes, maps.Keys(way))
			}
			all = append(all, r)
		}
	}
	return all
})

// otherStatus has the routes that never return 200, most because the model lacks their subject.
var otherStatus = map[string]int{
	"/api/v1/health/ping":        http.StatusNoContent,
	"/v1/cluster":                http.StatusNotFound,
	"/v1/backups":                http.StatusConflict,
	"/v1/sources/{name}/refused": http.StatusNotFound,
}

// requireEveryRoute checks that every route finds its subject at a new customer. Without this check,
// a wrong id would pass as a dropped one.
func (o *oldWorld) requireEveryRoute(rng *rand.Rand, c *customer) {
	var missed []string
	for _, r := range routes() {
		if r.isDocument() {
			if o.checked[r.path] > 0 { // by an earlier run
				continue
			}
			o.checked[r.path]++
		}
		res := o.read(r.tokenOf(c.company), c.path(rng, r.path), r.requiredQuery())
		if want := cmp.Or(otherStatus[r.path], http.StatusOK); res.StatusCode() != want {
			missed = append(missed, fmt.Sprintf("GET %s: status %d, want %d: %s", r.path, res.StatusCode(), want, res.Body()))
		}
	}
	if len(missed) > 0 {
		o.failf("addCompany or addCustomerOf must create the subjects of these routes:\n%s", strings.Join(missed, "\n"))
	}
}

// isDocument reports whether a route serves an OpenAPI document, which is large and never changes.
func (r route) isDocument() bool { return strings.HasSuffix(r.path, "/openapi.json") }

func (r route) acceptsKey() bool {
	return slices.Contains(r.schemes, "apiKey") || slices.Contains(r.schemes, "organization")
}

// tokenOf returns a company's key if the route accepts it, and otherwise the admin token.
func (r route) tokenOf(c *company) string {
	if r.acceptsKey() {
		return c.key
	}
	return adminToken
}

func (r route) requiredQuery() url.Values {
	query := url.Values{}
	for _, p := range r.query {
		if p.Required {
			query.Set(p.Name, fmt.Sprint(p.Example))
		}
	}
	return query
}

// drawQuery returns the required parameters, and some of those that are a choice.
func (r route) drawQuery(rng *rand.Rand, c *customer) url.Values {
	query := r.requiredQuery()
	for _, p := range r.query {
		switch schema := p.Schema.Value; {
		case p.Name == "q":
			query.Set(p.Name, cmp.Or(c.pickID(rng, oneOf(rng, "msg", "endpoint", "deliveries", "")), "customer"))
		case rng.IntN(2) == 0:
		case schema.Type.Is("boolean"):
			query.Set(p.Name, oneOf(rng, "true", "true", "false"))
		case len(schema.Enum) > 0:
			query.Set(p.Name, fmt.Sprint(oneOf(rng, schema.Enum...)))
		}
	}
	return query
}

// readPlainly reads every route without a filter, which could hide the customer.
func (o *oldWorld) readPlainly(rng *rand.Rand, c *customer) {
	for _, r := range routes() {
		if !r.isDocument() {
			o.read(r.tokenOf(c.company), c.path(rng, r.path), r.requiredQuery())
		}
	}
	o.checkErrors(o.server)
}

// readSome reads about an eighth of the routes, as a company, the operator or a customer.
func (o *oldWorld) readSome(rng *rand.Rand) {
	c := o.pickCustomer(rng)
	portal := o.request(c.company.key, "POST", c.path(rng, "/api/v1/auth/app-portal-access/{app}"), object{})
	tokens := map[string]string{
		"adminToken":  adminToken,
		"application": decode[created](o.world, portal.Body()).Token,
	}
	for _, r := range routes() {
		if rng.IntN(8) > 0 || r.isDocument() {
			continue
		}
		token, query := r.tokenOf(c.company), r.drawQuery(rng, c)
		if r.acceptsKey() {
			token = cmp.Or(tokens[oneOf(rng, r.schemes...)], token)
		}
		if r.acceptsKey() && token == adminToken && rng.IntN(2) == 0 {
			query.Set("account_id", oneOf(rng, "all", c.company.ids["accounts"][0]))
		}
		o.read(token, c.path(rng, r.path), query)
	}
	o.checkErrors(o.server)
}

func (o *oldWorld) read(token, path string, query url.Values) *fasthttp.Response {
	target := path + "?" + query.Encode()
	res := o.request(token, "GET", target, nil)
	o.checkResponse("GET", target, res)
	o.checked[fmt.Sprint("GET ", res.StatusCode())]++
	return res
}

// checkResponse checks that a response is documented, is no failure of the server, and has no unset time.
func (o *oldWorld) checkResponse(method, target string, res *fasthttp.Response) {
	status, body := res.StatusCode(), res.Body()
	if isFull := status == http.StatusInsufficientStorage && o.limits.DataKiB > 0; status >= 500 && !isFull {
		o.logf("%s %s: status %d: %s", method, target, status, body)
		o.checkErrors(o.server)
		o.failf("the server responded with %d", status)
	}
	if found := findUnsetTime(body); found != "" {
		o.failf("%s %s has an unset time: %s", method, target, found)
	}
	if strings.HasPrefix(target, "/in/") { // no document has it
		return
	}
	header, checker := http.Header{}, documents()[0]
	for name, value := range res.Header.All() {
		header.Add(string(name), string(value))
	}
	if strings.HasPrefix(target, "/api/v1/") {
		checker = documents()[1]
	}
	o.must(checker.Check(method, target, status, header, body))
}

// unsetTimes are the ways in which a zero time.Time shows: as a date, after UnixNano, as seconds since
// 1970, and as the time since then in hours and in seconds. The last is a zero that is read as a time.
var unsetTimes = []string{"0001-01-01", "1754-08-30", "-62135596800", "2562047h", "9223372036,", "1970-01-01"}

// findUnsetTime returns the first unset time in a text, with the text before it, or "".
func findUnsetTime(text []byte) string {
	for _, unset := range unsetTimes {
		if i := bytes.Index(text, []byte(unset)); i >= 0 {
			return string(text[max(i-60, 0) : i+len(unset)])
		}
	}
	return ""
}
