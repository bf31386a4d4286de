package openapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/native"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
)

// An API is a dialect that has a document.
type API struct {
	Root     string // a path of the dialect
	Document string // the generated file, below the module's root

	source     string // likewise
	requestIDs bool   // every path and response lists X-Request-Id
	common     func(*web.Route) common
}

// APIs lists the documents.
var APIs = []API{
	{Root: "/v1", Document: "api/openapi.json", source: "api/internal/openapi/v1.yaml", requestIDs: true, common: commonInV1},
	{Root: "/api/v1", Document: "api/internal/svix/openapi.json", source: "api/internal/openapi/svix.yaml", common: commonInSvix},
}

// common is what an operation has because of its route's method, path, access and flags.
// Parameters and responses are names in the source.
type common struct {
	security          []any
	params, responses []string
}

// allow adds a security scheme that suffices for the operation.
func (c *common) allow(scheme string, capabilities ...any) {
	c.security = append(c.security, newObject(scheme, capabilities))
}

// mayBeStale reports whether a follower would forward a read, unless it has consistency=stale.
func mayBeStale(r *web.Route) bool {
	return r.Method == "GET" && r.Flags&(web.Local|web.ForeignQuery) == 0
}

func commonInV1(r *web.Route) common {
	c := common{responses: []string{"BadRequest", "Timeout", "TooLarge", "Encoded", "HeadTooLarge", "Internal", "Unavailable"}}
	if mayBeStale(r) {
		c.params = append(c.params, "Consistency")
	}
	switch r.Access {
	case web.Public:
		if r.Method == "GET" && r.Path == "/v1/session" { // its handler reads the credentials
			c.allow("apiKey")
			c.allow("adminToken")
			c.allow("session")
		}
		return c
	case native.Admin, native.Signup:
		c.allow("adminToken")
		if r.Access == native.Signup && r.Method == "POST" {
			c.security = append(c.security, newObject())
		}
		if strings.Contains(r.Path, "{") {
			c.responses = append(c.responses, "NotFound")
		}
	default:
		c.allow("apiKey")
		c.allow("adminToken")
		if r.Flags&native.AcrossAccounts != 0 {
			c.params = append(c.params, "OfAccounts")
		} else {
			c.params = append(c.params, "OfAccount")
		}
		c.responses = append(c.responses, "NotFound") // at least for an unknown account_id
	}
	c.allow("session")
	if r.Access == native.Account {
		c.responses = append(c.responses, "Unauthorized", "CrossOrigin")
	} else {
		c.responses = append(c.responses, "Unauthorized", "AdminClosed")
	}
	return c
}

func commonInSvix(r *web.Route) common {
	c := common{responses: []string{"General"}}
	if r.Access == web.Public {
		return c
	}
	c.allow("organization")
	if r.Access&rest.Organization == 0 {
		var needed []any
		for _, name := range slices.Sorted(maps.Keys(rest.Capabilities)) {
			if r.Access&rest.Capabilities[name] != 0 {
				needed = append(needed, name)
			}
		}
		c.allow("application", needed...)
		c.responses = append(c.responses, "RateLimited")
	}
	if r.Flags&rest.Polls != 0 {
		c.allow("poller")
	}
	if mayBeStale(r) {
		c.params = append(c.params, "Consistency")
	}
	if r.Method != "GET" || slices.Contains(r.Doc.Params, "Limit") || slices.Contains(r.Doc.Params, "PollLimit") {
		c.responses = append(c.responses, "Invalid")
	}
	if r.Method == "POST" && r.Flags&rest.OwnIdempotency == 0 && !slices.Contains(r.Doc.Responses, "Conflict") { // for its Idempotency-Key
		c.responses = append(c.responses, "Conflict")
	}
	// A PUT that can create its object misses only the application, unless it creates that too.
	objects := strings.Count(r.Path, "{")
	creates := r.Method == "PUT" && slices.ContainsFunc(r.Doc.Out, func(out web.Response) bool { return out.Status == 201 })
	if objects > 0 && !creates || objects > 1 && r.Flags&rest.OwnLookup == 0 {
		c.responses = append(c.responses, "NotFound")
	}
	return c
}
