package qstash

import (
	"context"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/test/must"
)

// A sparseStore is a backlog that takes several requests, each of which finds some pending messages.
type sparseStore struct {
	pending []int // of each request
}

func (s *sparseStore) ControlMatching(_ context.Context, _ engine.AccountID, r job.Request) (changed []engine.DeliveryID, next engine.DeliveryID, _ error) {
	i := r.After[0]
	changed = make([]engine.DeliveryID, min(s.pending[i], r.Limit))
	if s.pending[i] -= len(changed); int(i)+1 < len(s.pending) {
		next[0] = i + 1
	}
	return changed, next, nil
}

// cancel follows redirects as fetch does, and returns the last body and the number of requests.
func (s *sparseStore) cancel(t *testing.T, query string) (body string, requests int) {
	t.Helper()
	for requests = 1; ; requests++ {
		var ctx fasthttp.RequestCtx
		ctx.Request.SetRequestURI("/v2/messages" + query)
		c := &web.Call{Env: &web.Env{}, HTTP: &ctx}
		f, err := readBulkFilter(c)
		must.NoError(t, err)
		must.NoError(t, (&scan{filter: f, call: c, controlMatching: s.ControlMatching}).cancel())
		if requests > 20 {
			t.Fatal("the redirects do not end")
		}
		if ctx.Response.StatusCode() != fasthttp.StatusTemporaryRedirect {
			return string(ctx.Response.Body()), requests
		}
		if query = string(ctx.Response.Header.Peek("Location")); !strings.Contains(string(ctx.Response.Body()), "cursor=msg_") {
			t.Errorf("a client that does not follow %s reads %s", query, ctx.Response.Body())
		}
	}
}

func TestCancelIsBoundedAndReportsNoFalseEnd(t *testing.T) {
	f := func(query, want string, wantRequests int, wantLeft ...int) {
		t.Helper()
		s := &sparseStore{pending: []int{0, 2, 2, 1}}
		got, requests := s.cancel(t, query)
		must.Equal(t, query, []any{got, requests, s.pending}, []any{want, wantRequests, wantLeft})
	}
	f("", `{"cancelled":5}`, 4, 0, 0, 0, 0)
	f("?count=100", `{"cancelled":5}`, 4, 0, 0, 0, 0)
	f("?count=3", `{"cancelled":5}`, 4, 0, 0, 0, 0)
}
