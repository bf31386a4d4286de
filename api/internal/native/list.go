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

// readList reads the query of a list. other, if it is not nil, reads the parameters besides limit and cursor.
func readList[K any](h *Handlers, c *web.Call, parseCursor func(string) (K, bool), other func(name, value string) error) (*listQuery[K], error) {
	q := &listQuery[K]{
		paging.Query[K]{Limit: defaultPage, MaxLimit: MaxPage, ParseCursor: parseCursor},
		jsondec.Warnings{Limit: h.MaxWarnings},
	}
	for k, v := range c.HTTP.QueryArgs().All() {
		switch name, value := string(k), string(v); {
		case value == "":
		case name == "limit":
			if errors.Is(q.SetLimit(value), paging.ErrSyntax) { // any whole number is clamped
				return nil, problem.Invalid(name, problem.Quote(v), "a whole number, from 1 to 100")
			}
		case name == "cursor":
			if !q.SetCursor(value) {
				return nil, problem.Invalid(name, problem.Quote(v), "the next_cursor of the previous page, unchanged")
			}
		case other != nil:
			if err := other(name, value); err != nil {
				return nil, err
			}
		}
	}
	return q, nil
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

// writeList responds with a list. more are the parts that follow its data, such as where a page ends.
func writeList[V any](c *web.Call, data []V, more ...any) error {
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, append([]any{listJSON[V]{data}}, more...)...)
}
