package api

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
)

// FuzzHeaders checks that any headers, path and query get a documented response other than a 5xx.
func FuzzHeaders(f *testing.F) {
	s := startServer(f, Options{Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}, nil)
	key := s.account()
	var operations []string
	for _, r := range s.routesOf("/v1") {
		operations = append(operations, r.Method+" "+r.Path)
	}
	slices.Sort(operations)
	f.Add(uint(0), "Bearer "+key, "x", "limit=1", "k", `"x"`, "{}")
	f.Add(uint(3), "bearer  "+adminToken, "%00", "cursor=acc_0", "\u00e9", "*", `{"name":"x"}`)
	f.Add(uint(9), "Bearer "+key, "..", "all=true&dry_run=true", "", "", "")
	f.Add(uint(14), "Basic eDp5", "%2F", "?&=", "null", "W/", "[")
	f.Add(uint(9), "Bearer "+key, "x", "all=tru\x00\x00", "", "", "") // control characters in the query
	// A stream, which sets deadlines on its connection.
	f.Add(uint(slices.Index(operations, "GET /v1/backup")), "Bearer "+adminToken, "x", "", "", "", "")
	c, err := openAPIChecker()
	if err != nil {
		f.Fatal(err)
	}
	conn, other := net.Pipe()
	f.Cleanup(func() {
		if err := errors.Join(conn.Close(), other.Close()); err != nil {
			f.Error(err)
		}
	})
	f.Fuzz(func(t *testing.T, n uint, authorization, param, query, idempotencyKey, tag, body string) {
		method, path, _ := strings.Cut(operations[n%uint(len(operations))], " ")
		if method == "POST" && strings.HasSuffix(path, "/verify") {
			return // it would ask a name server
		}
		if authorization == "" {
			authorization = "Bearer " + key // the fuzzer would not guess it
		}
		target := strings.NewReplacer("{id}", param, "{domain}", param).Replace(path)
		if strings.ContainsAny(target, "?#") {
			return
		}
		var ctx fasthttp.RequestCtx
		ctx.Init2(conn, nil, false)
		h := &ctx.Request.Header
		h.SetMethod(method)
		h.SetRequestURI(target + "?" + query)
		h.Set("Host", "x")
		h.Set("Authorization", authorization)
		h.Set(web.HeaderIdempotencyKey, idempotencyKey)
		h.Set(web.HeaderRequestID, tag)
		h.Set("If-None-Match", tag)
		ctx.Request.SetBodyString(body)
		s.serve(&ctx)
		status := ctx.Response.StatusCode()
		if status >= 500 {
			t.Fatalf("%s %s: %d %s", method, target, status, ctx.Response.Body())
		}
		if !isRequestID(ctx.Response.Header.Peek(web.HeaderRequestID)) {
			t.Fatalf("X-Request-Id %q", ctx.Response.Header.Peek(web.HeaderRequestID))
		}
		header := http.Header{}
		for k, v := range ctx.Response.Header.All() {
			header.Add(string(k), string(v))
		}
		if err := c.Check(method, target, status, header, ctx.Response.Body()); err != nil {
			t.Fatal(err)
		}
	})
}
