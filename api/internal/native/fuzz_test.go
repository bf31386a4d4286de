package native

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// badRequest checks that err is a 400 with a text of limited length.
func badRequest(t *testing.T, err error) {
	t.Helper()
	var p *problem.Problem
	if !errors.As(err, &p) || p.Status != 400 || p.Message == "" || len(p.Error()) > 1000 {
		t.Fatalf("refused with %v", err)
	}
}

// FuzzBulk checks that parsing never panics and that an accepted filter survives a round trip.
func FuzzBulk(f *testing.F) {
	f.Add([]byte(`{"filter":{"status":"rejected","target":"https://a.example/\"","host":"a.example"},"dry_run":true}`), "label=a&all=false", false)
	f.Add([]byte(`{"filter":{"since":"2026-01-01T00:00:00.5+01:00","until":"2027-01-01T00:00:00Z"},"rate_per_second":1e3}`), "all=true&dry_run=true", true)
	f.Add([]byte(``), "host=%5B::1%25e%1b%d7%5D", true) // a zone
	f.Add([]byte(`{"filter":{},"x":1}`), "host=%5B::1%5D&status=dead_letter&rate_per_second=5", false)
	f.Add([]byte(`{"filter":{"label":"\u00e9","idempotency_key":"k"}}`), "label=%ff&since=0000-01-01T00:00:00-01:00", true)
	f.Add([]byte(``), strings.Repeat("\x19", 300), true) // the error escapes each byte
	h := &Handlers{Env: &web.Env{MaxWarnings: 16}}
	f.Fuzz(func(t *testing.T, body []byte, query string, cancel bool) {
		kind := engine.JobPurge
		if cancel {
			kind = engine.JobCancel
		}
		again := func(was *bulkRequest) {
			t.Helper()
			text := jsonenc.Append(nil, showFilter(&was.filter.Filter))
			if !json.Valid(text) {
				t.Fatalf("not JSON: %s", text)
			}
			is := newBulkRequest(kind)
			if err := is.read(fields.ParseBody([]byte(`{"filter":`+string(text)+`}`), h.MaxWarnings)); err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			for _, f := range []*filter{&is.filter, &was.filter} {
				f.Since, f.Until, f.UpdatedSince, f.FailedSince = f.Since.UTC(), f.Until.UTC(), f.UpdatedSince.UTC(), f.FailedSince.UTC()
				f.app, f.endpoint = "", "" // they are shown once they have been looked up
			}
			if !reflect.DeepEqual(is.filter, was.filter) {
				t.Fatalf("%+v came back as %+v", was.filter, is.filter)
			}
			if was.rate < 0 || was.rate > MaxRatePerSecond {
				t.Fatalf("rate %d", was.rate)
			}
		}
		fromBody := newBulkRequest(kind)
		if err := fromBody.read(fields.ParseBody(body, h.MaxWarnings)); err != nil {
			badRequest(t, err)
		} else {
			again(fromBody)
		}
		var ctx fasthttp.RequestCtx
		ctx.URI().SetQueryString(query)
		fromQuery := newBulkRequest(kind)
		if err := fromQuery.parseQuery(&web.Call{Env: h.Env, HTTP: &ctx}); err != nil {
			badRequest(t, err)
			return
		}
		if fromQuery.allDead == (fromQuery.filter != newBulkRequest(kind).filter) {
			t.Fatalf("all is %v with the filter %+v", fromQuery.allDead, fromQuery.filter)
		}
		if f := fromQuery.filter; strings.Contains(f.TargetPrefix+f.Label+f.IdempotencyKey, "\ufffd") || !bytes.Equal(bytes.ToValidUTF8([]byte(f.TargetPrefix+f.Label+f.IdempotencyKey), nil), []byte(f.TargetPrefix+f.Label+f.IdempotencyKey)) {
			return // invalid UTF-8 is shown as U+FFFD
		}
		again(fromQuery)
	})
}

// FuzzSmallBodies checks that parsing never panics and that accepted values are within their
// limits.
func FuzzSmallBodies(f *testing.F) {
	for _, seed := range []string{
		`{"name":"a","rate_limit_per_minute":5,"suspended":true}`, `{"rate_limit_per_minute":null}`, `{"name":"\u0000"}`,
		`{"overlap_seconds":1e9}`, `{"domain":"xn--bcher-kva.example"}`, `{"a":{"a":1,"a":1},"a":2}`, `{}`, ``, `[]`,
	} {
		f.Add([]byte(seed))
	}
	h := &Handlers{Env: &web.Env{MaxWarnings: 16}}
	f.Fuzz(func(t *testing.T, body []byte) {
		in := fields.ParseBody(body, h.MaxWarnings)
		change := readAccountChange(in)
		w, err := in.Finish()
		switch {
		case err != nil:
			badRequest(t, err)
		case change.Name != nil && checkName(*change.Name) != nil:
			t.Fatalf("name %q", *change.Name)
		case change.RatePerMinute != nil && (*change.RatePerMinute < engine.NoRateLimit || *change.RatePerMinute > engine.MaxRatePerMinute):
			t.Fatalf("rate %d", *change.RatePerMinute)
		case !json.Valid(jsonenc.Append(nil, nextJSON{}, w)):
			t.Fatalf("warnings %q", w.List)
		}
		var ctx fasthttp.RequestCtx
		ctx.Request.SetBodyRaw(body)
		c := &web.Call{Env: h.Env, HTTP: &ctx}
		if _, err := c.OptionalBody().Finish(); err != nil {
			badRequest(t, err)
		}
		if _, _, err := h.parseDomainBody(c); err != nil {
			badRequest(t, err)
		}
	})
}
