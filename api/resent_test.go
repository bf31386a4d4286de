package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

func TestResentRequestUsesNoAttemptAndIsShown(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	served, arrivals := map[string]bool{}, 0
	// The receiver closes each connection at its second request.
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		arrivals++
		if served[r.RemoteAddr] {
			panic(http.ErrAbortHandler)
		}
		served[r.RemoteAddr] = true
	}))
	t.Cleanup(target.Close)
	takeArrivals := func() (n int) {
		mu.Lock()
		defer mu.Unlock()
		n, arrivals = arrivals, 0
		return n
	}
	s, key := startSvix(t, nil)
	s.do("POST", "/api/v1/app/shop/endpoint", key, `{"url":"`+target.URL+`"}`).want(201)

	// The first request finds no connection, and a busy machine may notice a close too late.
	var attempts []any
	var timing map[string]any
	eventually(t, "a send is resent", func() bool {
		takeArrivals()
		id := s.sendOK(key, `{"target":"`+target.URL+`","body":"{}","delivery":{"max_attempts":1}}`)
		attempts = s.awaitFinal(key, id)["attempts"].([]any)
		timing = attempts[0].(map[string]any)["timing"].(map[string]any)
		return timing["resent"] == true
	})
	if n := takeArrivals(); n != 2 || len(attempts) != 1 || attempts[0].(map[string]any)["outcome"] != "delivered" || timing["reused"] != false {
		t.Errorf("%d requests for the attempts %v", n, attempts)
	}

	eventually(t, "a message is resent", func() bool {
		id := s.do("POST", "/api/v1/app/shop/msg", key, `{"eventType":"paid","payload":{}}`).want(202)["id"].(string)
		eventually(t, "the message has an attempt", func() bool {
			attempts = s.do("GET", "/api/v1/app/shop/attempt/msg/"+id, key, "").want(200)["data"].([]any)
			return len(attempts) > 0
		})
		return attempts[0].(map[string]any)["requestResent"] == true
	})
	if len(attempts) != 1 || attempts[0].(map[string]any)["statusText"] != "success" {
		t.Errorf("the message has the attempts %v", attempts)
	}

	var page strings.Builder
	if s.engine.WriteMetrics(&page); strings.Contains(page.String(), "harepost_requests_resent_total 0\n") {
		t.Error("the resent requests are not counted")
	}
}
