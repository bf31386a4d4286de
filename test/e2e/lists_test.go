package e2e

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"
)

// A listPage is one page of GET /v1/deliveries.
type listPage struct {
	Data []struct {
		QueueID   string          `json:"queue_id"`
		Status    string          `json:"status"`
		CreatedAt time.Time       `json:"created_at"`
		Attempts  json.RawMessage `json:"attempts"`
	} `json:"data"`
	Next *string `json:"next_cursor"`
}

func (c *tenant) page(t testing.TB, query url.Values) (p listPage) {
	t.Helper()
	r := c.call(t, "GET", "/v1/deliveries?"+query.Encode(), "")
	object := r.want(http.StatusOK)
	if _, has := object["next_cursor"]; !has {
		t.Fatalf("no next_cursor, not even null: %s", r.body)
	}
	if err := json.Unmarshal(r.body, &p); err != nil {
		t.Fatalf("%v in %s", err, r.body)
	}
	return p
}

// list returns the ids on all pages, newest first. It calls between before each page after the
// first.
func (c *tenant) list(t testing.TB, query url.Values, between func()) (ids []string) {
	t.Helper()
	query = maps.Clone(query)
	for {
		p := c.page(t, query)
		for _, d := range p.Data {
			ids = append(ids, d.QueueID)
		}
		if p.Next == nil {
			return ids
		}
		if len(p.Data) == 0 {
			t.Fatalf("an empty page has a next cursor: %v", query)
		}
		query.Set("cursor", *p.Next)
		between()
	}
}

func nothingBetween() {}

// queueMany queues n deliveries sequentially and returns their ids, newest first. fields returns
// the fields of the i-th send.
func (c *tenant) queueMany(t testing.TB, n int, target string, fields func(i int) string) []string {
	t.Helper()
	ids := make([]string, n)
	for i := range n {
		ids[n-1-i] = c.queue(t, target, fields(i))
	}
	return ids
}

// A client that pages through the list during concurrent sends sees every older delivery once.
func TestPaginationIsStableDuringSends(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	in := w.inbox(t, "your-app.com", respondWith(200, 500)) // deliveries also move between key ranges while they are listed
	want := acme.queueMany(t, 120, in.url, func(int) string { return `"delivery":{"max_attempts":1}` })
	newest := acme.list(t, url.Values{"limit": {"100"}}, nothingBetween)
	if !slices.Equal(newest, want) {
		t.Fatalf("%d deliveries before the concurrent sends, want %d", len(newest), len(want))
	}
	stop := make(chan struct{})
	var senders sync.WaitGroup
	for range 3 {
		senders.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if r, err := w.try(t, "POST", "/v1/send", acme.key, sendBody(in.url, "")); err != nil || r.status != http.StatusAccepted {
					t.Errorf("send: %v %d %s", err, r.status, r.body)
					return
				}
			}
		})
	}
	for range 5 {
		grown := len(acme.page(t, url.Values{"limit": {"100"}}).Data)
		got := acme.list(t, url.Values{"limit": {"10"}}, func() {
			// Wait for a new delivery between pages.
			acme.queue(t, in.url, "")
		})
		first := slices.Index(got, want[0])
		if first < 0 || !slices.Equal(got[first:], want) {
			t.Errorf("want the %d older deliveries in order, got %d (%d on the first page)", len(want), len(got)-first, grown)
		}
		seen := map[string]bool{}
		for _, id := range got {
			if seen[id] {
				t.Errorf("%s is on two pages", id)
			}
			seen[id] = true
		}
	}
	close(stop)
	senders.Wait()
}
