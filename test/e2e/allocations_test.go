package e2e

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// This counts in a process, so that `make release-check` counts in the shipped program, whose profile
// changes what the compiler keeps on the stack. The requests come one at a time, so each pays for a
// whole commit. Periodic work only adds to a count, so the lowest of several counts decides.
func TestAllocationsFromRequestToRecord(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev", "--data-dir", t.TempDir())
	key, arrived := s.devKey(), make(chan struct{}, 1)
	target := svixuser.Listen(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		arrived <- struct{}{}
	})
	keepAlive := &http.Client{Transport: new(http.Transport)}
	defer keepAlive.CloseIdleConnections()
	post := func(path, body string) {
		resp, text, err := exchange(t.Context(), keepAlive, http.MethodPost, s.URL+path, key, body)
		must.NoError(t, err)
		if resp.StatusCode/100 != 2 {
			t.Fatalf("%s: %d %s", path, resp.StatusCode, text)
		}
	}
	post("/api/v1/app", `{"name":"shop","uid":"shop"}`)
	post("/api/v1/app/shop/endpoint", `{"url":"`+target+`"}`)
	mallocs := func() float64 {
		_, page := s.request(http.MethodGet, "/metrics", "", "")
		_, rest, _ := strings.Cut(page, "\ngo_memstats_mallocs_total ")
		value, _, _ := strings.Cut(rest, "\n")
		n, err := strconv.ParseFloat(value, 64)
		must.NoError(t, err)
		return n
	}
	first := mallocs()
	ofScrape, number := mallocs()-first, 0
	for _, c := range []struct {
		name, path, body string
		limit            float64
	}{
		{"a plain send", "/v1/send", `{"target":"` + target + `","body":{"order":%d}}`, 11},
		{"a message", "/api/v1/app/shop/msg", `{"eventType":"order.paid","eventId":"e%[1]d","payload":{"order":%[1]d}}`, 28},
	} {
		const requests = 1000
		fewest := math.Inf(1)
		for range 4 {
			before := mallocs()
			for range requests {
				number++
				post(c.path, fmt.Sprintf(c.body, number))
				<-arrived
			}
			fewest = min(fewest, (mallocs()-before-ofScrape)/requests)
		}
		t.Logf("%s: %.1f allocations", c.name, fewest)
		if fewest > c.limit {
			t.Errorf("%s takes %.1f allocations, want at most %.0f", c.name, fewest, c.limit)
		}
	}
}
