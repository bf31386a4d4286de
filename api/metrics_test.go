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
