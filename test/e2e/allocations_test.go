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
// changes what the compiler keeps on the stack. Concurrent senders share their commits, whereas a single
// one would pay for one or two, depending on the machine's speed. Periodic work only adds to a count,
// so the lowest of several counts decides.
func TestAllocationsFromRequestToRecord(t *testing.T) {
	t.Parallel()
	const senders, requests = 32, 3200
	s := startServer(t, "--dev", "--data-dir", t.TempDir())
	key, arrived := s.devKey(), make(chan struct{}, senders)
	target := svixuser.Listen(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		arrived <- struct{}{}
	})
	keepAlive := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: senders}}
	defer keepAlive.CloseIdleConnections()
	post := func(path, body string) error {
		resp, text, err := exchange(t.Context(), keepAlive, http.MethodPost, s.URL+path, key, body)
		if err == nil && resp.StatusCode/100 != 2 {
			return fmt.Errorf("%s: %d %s", path, resp.StatusCode, text)
		}
		return err
	}
	must.NoError(t, post("/api/v1/app", `{"name":"shop","uid":"shop"}`))
	must.NoError(t, post("/api/v1/app/shop/endpoint", `{"url":"`+target+`"}`))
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
		{"a plain send", "/v1/send", `{"target":"` + target + `","body":{"order":%d}}`, 8},
		{"a message", "/api/v1/app/shop/msg", `{"eventType":"order.paid","eventId":"e%[1]d","payload":{"order":%[1]d}}`, 25},
	} {
		fewest := math.Inf(1)
		for range 4 {
			before := mallocs()
			for range requests / senders {
				results := make(chan error, senders)
				for range senders {
					number++
					body := fmt.Sprintf(c.body, number)
					go func() { results <- post(c.path, body) }()
				}
				for range senders {
					must.NoError(t, <-results)
					<-arrived
				}
			}
			fewest = min(fewest, (mallocs()-before-ofScrape)/requests)
		}
		t.Logf("%s: %.1f allocations", c.name, fewest)
		if fewest > c.limit {
			t.Errorf("%s takes %.1f allocations, want at most %.0f", c.name, fewest, c.limit)
		}
	}
}
