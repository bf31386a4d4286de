package qstash

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

// A sparseStore is a backlog of many pages, of which few have a pending message.
type sparseStore struct {
	messageStore
	pages     int
	pending   []int // the pages that have one
	finishing int   // the page whose message finishes just before it is canceled
	reads     int
}

func idOnPage(page int) engine.DeliveryID { return engine.DeliveryID{byte(page >> 8), byte(page), 1} }

func pageOf(id engine.DeliveryID) int { return int(id[0])<<8 | int(id[1]) }

func (s *sparseStore) Deliveries(_ context.Context, _ engine.AccountID, _ engine.Filter, after engine.DeliveryID, _ int) (p engine.Page, _ error) {
	s.reads++
	page := s.pages
	if !after.IsZero() {
		page = pageOf(after) - 1
	}
	if slices.Contains(s.pending, page) {
		d := engine.Delivery{ID: idOnPage(page)}
		d.QStash.Enabled = true
		p.Deliveries = append(p.Deliveries, d)
	}
	if page > 1 {
		p.Next = idOnPage(page)
	}
	return p, nil
}

func (s *sparseStore) ControlDeliveries(_ context.Context, _ engine.AccountID, _ engine.JobKind, ids []engine.DeliveryID) ([]engine.DeliveryID, error) {
	s.pending = slices.DeleteFunc(s.pending, func(page int) bool { return slices.Contains(ids, idOnPage(page)) })
	return slices.DeleteFunc(ids, func(id engine.DeliveryID) bool { return pageOf(id) == s.finishing }), nil
}

// cancel follows redirects as fetch does, and returns the last body and the number of requests.
func (s *sparseStore) cancel(t *testing.T, query string) (body string, requests int) {
	t.Helper()
	for requests = 1; ; requests++ {
		var ctx fasthttp.RequestCtx
		ctx.Request.SetRequestURI("/v2/messages" + query)
		c := &web.Call{HTTP: &ctx}
		f, err := readBulkFilter(c)
		must.NoError(t, err)
		s.reads = 0
		must.NoError(t, (&scan{filter: f, call: c, store: s, pages: bulkPages}).cancel())
		if s.reads > bulkPages || requests > 20 {
			t.Fatalf("request %d has read %d pages", requests, s.reads)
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
	f := func(query string, finishing int, want string, wantRequests int, wantLeft ...int) {
		t.Helper()
		s := &sparseStore{pages: 4 * bulkPages, pending: []int{3 * bulkPages, 3*bulkPages - 1, bulkPages + 1, 1}, finishing: finishing}
		if got, requests := s.cancel(t, query); got != want || requests != wantRequests || !slices.Equal(s.pending, wantLeft) {
			t.Errorf("%q: %s after %d requests, and %v are left; want %s after %d, and %v", query, got, requests, s.pending, want, wantRequests, wantLeft)
		}
	}
	f("", 0, `{"cancelled":4}`, 4)
	f("?count=100", 0, `{"cancelled":4}`, 4)
	f("?count=3", 0, `{"cancelled":3}`, 3, 1)
	f("?count=1", 3*bulkPages, `{"cancelled":1}`, 2, bulkPages+1, 1)
	f("?label=none", 0, `{"cancelled":0}`, 4, 3*bulkPages, 3*bulkPages-1, bulkPages+1, 1)
}
