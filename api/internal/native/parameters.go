package native

import (
	"bytes"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// mayBeEmpty are the parameters that count as omitted if they are empty, like the first cursor of a paging
// loop. Any other empty one usually comes from an unset variable.
var mayBeEmpty = []string{"cursor", "limit", "prefix"}

// refuseUndocumented wraps a route's handler, so that it sees only the parameters that the route documents,
// each with one value. A route that changes something and documents no body gets no fields either.
func (h *Handlers) refuseUndocumented(r *web.Route) web.Handler {
	handle := r.Handle
	takesNoBody := r.Method != fasthttp.MethodGet && !hasBody(r) && r.Flags&web.DryRun == 0
	return func(c *web.Call) error {
		if len(c.HTTP.URI().QueryString()) > 0 {
			if err := checkParameters(c, h.Parameters[c.Route.Doc.ID]); err != nil {
				return err
			}
		}
		if takesNoBody {
			if err := c.CheckNoBody(); err != nil {
				return err
			}
		}
		return handle(c)
	}
}

func hasBody(r *web.Route) bool { return r.Doc.In != "" || r.Doc.OptionalIn != "" }

func checkParameters(c *web.Call, known []string) error {
	given := map[string][]byte{}
	for name, value := range c.HTTP.QueryArgs().All() {
		isAccount := string(name) == "account_id" // which an operator's client adds to every request, like a credential
		switch earlier := given[string(name)]; {
		case jsondec.IsDryRunName(name): // see web.Call.CheckDryRun
		case string(name) == jsondec.CacheParameter:
		case !isAccount && !slices.Contains(known, string(name)):
			advice := jsondec.AdviseOnUnknown(string(name), known)
			if hasBody(c.Route) {
				advice = "this route takes its fields in the JSON body"
			}
			return &problem.Problem{Status: fasthttp.StatusBadRequest, Message: "unknown query parameter " + problem.Quote(name), Detail: advice}
		case len(value) == 0 && slices.Contains(mayBeEmpty, string(name)):
		case len(value) == 0:
			return problem.Refused(string(name), "it is empty; give a value, or leave the parameter out")
		case earlier != nil && !bytes.Equal(value, earlier):
			return problem.Refused(string(name), "it is given twice, as "+problem.Quote(earlier)+" and "+problem.Quote(value)+"; give one value")
		case isAccount && c.Account != 0 && !c.Caller.IsOperator() && string(value) != c.Account.String():
			return problem.RefusedValue("account_id", string(value), "an API key acts only for its own account; leave it out, or use the admin token")
		default:
			given[string(name)] = value
		}
	}
	return nil
}
