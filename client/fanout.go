package client

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/harepost/harepost/internal/apicall"
)

// maxFanOutPage is the largest page of applications, endpoints, event types and messages.
const maxFanOutPage = "250"

// fanOutCall returns a call of a route of /api/v1. For the operator, it goes to /v1/fan-out.
func (c *Client) fanOutCall(method, path string, in, out any) call {
	if c.account == "" {
		return call{method: method, path: "/api/v1" + path, bearer: c.key, in: in, out: out}
	}
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	path = "/v1/fan-out" + path + separator + "account_id=" + url.QueryEscape(c.account)
	return call{method: method, path: path, bearer: c.options.AdminToken, in: in, out: out}
}

// doFanOut is Client.do for a path below /api/v1.
func (c *Client) doFanOut(ctx context.Context, method, path string, in, out any) error {
	return c.roundTrip(ctx, c.fanOutCall(method, path, in, out))
}

// fanOutItems iterates over a list below /api/v1. query may be nil.
func fanOutItems[T any](ctx context.Context, c *Client, path string, query url.Values) iter.Seq2[T, error] {
	return apicall.Items("", func(iterator string) ([]T, *string, error) {
		q := url.Values{"limit": {maxFanOutPage}}
		maps.Copy(q, query)
		if iterator != "" {
			q.Set("iterator", iterator)
		}
		page, err := decoded[struct {
			Data     []T
			Iterator *string
			Done     bool
		}](ctx, c.doFanOut, http.MethodGet, path+"?"+q.Encode(), nil)
		if page.Done {
			page.Iterator = nil
		}
		return page.Data, page.Iterator, err
	})
}

// fanOutPath fills each %s of format with an escaped id or uid.
func fanOutPath(format string, refs ...string) string {
	escaped := make([]any, len(refs))
	for i, ref := range refs {
		escaped[i] = url.PathEscape(ref)
	}
	return fmt.Sprintf(format, escaped...)
}

// A patch is the body of a PATCH.
type patch map[string]any

// set adds a field unless value is nil.
func set[T any](p patch, name string, value *T) {
	if value != nil {
		p[name] = *value
	}
}

// setOrClear is like set, but a value that is empty removes the field.
func setOrClear[T comparable](p patch, name string, value *T) {
	set(p, name, value)
	if value != nil && *value == *new(T) {
		p[name] = nil
	}
}

// setList is setOrClear for a list.
func setList(p patch, name string, value *[]string) {
	set(p, name, value)
	if value != nil && len(*value) == 0 {
		p[name] = nil
	}
}
