package api

import (
	"strings"
	"testing"

	"github.com/valyala/fasthttp"
)

func TestForwardedRequestIsNotCountedAgain(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	for _, handle := range []fasthttp.RequestHandler{s.Handler(), s.PeerHandler()} {
		var ctx fasthttp.RequestCtx
		ctx.Request.SetRequestURI("/v1/keys")
		handle(&ctx)
	}
	const want = `harepost_api_requests_total{route="/v1/keys",code="401"} 1` + "\n"
	if !strings.Contains(s.do("GET", "/metrics", "", "").body, want) {
		t.Errorf("no line %s", want)
	}
}

func TestRouteHasCountersFromTheStartAndAHistogramFromItsFirstRequest(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	for _, hasHistogram := range []bool{false, true} {
		page := s.do("GET", "/metrics", "", "").body
		if !strings.Contains(page, `harepost_api_requests_total{route="/v1/keys",code="503"} 0`) ||
			strings.Contains(page, `harepost_api_request_duration_seconds_count{route="/v1/keys"} `) != hasHistogram {
			t.Errorf("want a histogram: %t, in\n%s", hasHistogram, page)
		}
		s.do("GET", "/v1/keys", "", "")
	}
}

func TestFirstScrapeWithoutNamesIsLogged(t *testing.T) {
	t.Parallel()
	for token, want := range map[string]int{"": 1, "mistyped": 1, adminToken: 0} {
		s := startServer(t, Options{AdminToken: adminToken}, nil)
		for range 3 {
			s.do("GET", "/metrics", token, "")
		}
		if log := s.log.String(); strings.Count(log, "harepost operator-tokens create") != want {
			t.Errorf("with the token %q, want the advice logged %d times:\n%s", token, want, log)
		}
	}
}

func TestStatusCommandIsNoScraper(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	var ctx fasthttp.RequestCtx
	ctx.Request.SetRequestURI("/metrics")
	ctx.Request.Header.SetUserAgent("harepost-cli/0.11.0")
	s.Handler()(&ctx)
	if log := s.log.String(); ctx.Response.StatusCode() != 200 || strings.Contains(log, "operator token") {
		t.Errorf("status %d, and the log:\n%s", ctx.Response.StatusCode(), log)
	}
}
