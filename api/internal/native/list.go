package native

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/paging"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// Page sizes of lists.
const (
	defaultPage = 25
	MaxPage     = 100
)

// A listQuery holds the limit and the cursor of a list, and the warnings about its parameters.
type listQuery[K any] struct {
	paging.Query[K]
	warnings jsondec.Warnings
}

// A parameterReader reads one query parameter, or reports that it does not know the name.
type parameterReader func(name, value string) (known bool, err error)

// readList reads the query of a list. other reads the parameters besides limit and cursor.
func readList[K any](h *Handlers, c *web.Call, parseCursor func(string) (K, bool), other parameterReader) (*listQuery[K], error) {
	q := &listQuery[K]{
		paging.Query[K]{Limit: defaultPage, MaxLimit: MaxPage, ParseCursor: parseCursor},
		jsondec.Warnings{Limit: h.MaxWarnings},
	}
	given := make(map[string]string)
	for k, v := range c.HTTP.QueryArgs().All() {
		switch name, value := string(k), string(v); {
		case value == "" && mayBeEmpty(name):
		case name == "limit":
			if errors.Is(q.SetLimit(value), paging.ErrSyntax) { // any whole number is clamped
				return nil, problem.Invalid(name, problem.Quote(v), "a whole number, from 1 to 100")
			}
		case name == "cursor":
			if !q.SetCursor(value) {
				return nil, problem.Invalid(name, problem.Quote(v), "the next_cursor of the previous page, unchanged")
			}
		default:
			if known, err := other(name, value); err != nil {
				return nil, err
			} else if !known {
				q.warnings.UnknownParameter(name)
			} else if earlier, isRepeated := given[name]; isRepeated && earlier != value && name != "account_id" {
				q.warnings.Warn(name + " " + problem.Quote([]byte(earlier)) + " is ignored, because only the last value of a parameter counts")
			}
			given[name] = value
		}
	}
	return q, nil
}

// mayBeEmpty reports whether an empty parameter counts as omitted, like the first cursor of a
// paging loop. An empty status is an error, because it usually comes from an unset variable.
func mayBeEmpty(name string) bool {
	switch name {
	case "limit", "cursor", "prefix", "account_id":
		return true
	}
	return name != "status" && isFilterField(name)
}

// ownerJSON names the account of an item.
type ownerJSON struct {
	AccountID   string `json:"account_id,omitzero" schema:"pattern: $AccountID"` // Its account; only for the operator
	AccountName string `json:"account_name,omitzero" schema:"maxLength: 128"`    // That account's name
}

// showOwner returns the zero value unless the caller is the operator.
func showOwner(c *web.Call, a engine.AccountID) ownerJSON {
	if !c.Caller.IsOperator() {
		return ownerJSON{}
	}
	owner, _ := c.Engine.Accounts().Get(a) // one that was just deleted has no name
	return ownerJSON{a.String(), owner.Name}
}

type listJSON[V any] struct {
	Data []V `json:"data"`
}

// nextJSON follows the data of a list that has pages.
type nextJSON struct {
	NextCursor *string `json:"next_cursor"` // Pass this as cursor to get the next page; null on the last page.
}

// writeList responds with a list. next is the part that says where a page ends, or nil.
func writeList[V any](c *web.Call, data []V, next any, w *jsondec.Warnings) error {
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, listJSON[V]{data}, next, w)
}
