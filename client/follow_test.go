package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/must"
)

// A followedServer lists and shows deliveries, and records what a follower has yielded.
type followedServer struct {
	mu         sync.Mutex
	deliveries []client.Summary // oldest first
	isDown     bool
	yielded    []string
}

func (s *followedServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isDown {
		return nil, io.ErrUnexpectedEOF
	}
	q, page := r.URL.Query(), client.Page{Data: []client.Summary{}}
	since, _ := time.Parse(time.RFC3339, q.Get("since"))
	limit, _ := strconv.Atoi(q.Get("limit"))
	var body any = &page
	for _, d := range slices.Backward(s.deliveries) {
		if strings.HasSuffix(r.URL.Path, "/"+d.QueueID) {
			body = client.Delivery{QueueID: d.QueueID, Status: d.Status, UpdatedAt: d.UpdatedAt}
		} else if len(page.Data) < limit && !d.CreatedAt.Before(since) && (!q.Has("status") || q.Get("status") == d.Status) {
			page.Data = append(page.Data, d)
		}
	}
	text, err := json.Marshal(body)
	return &http.Response{StatusCode: 200, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(text))}, err
}

// set stores a delivery that was accepted some time ago, or changes its status.
func (s *followedServer) set(id, status string, age time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.deliveries, func(d client.Summary) bool { return d.QueueID == id }); i >= 0 {
		s.deliveries[i].Status = status
		return
	}
	s.deliveries = append(s.deliveries, client.Summary{QueueID: id, Status: status, CreatedAt: time.Now().Add(-age), UpdatedAt: time.Now()})
	slices.SortStableFunc(s.deliveries, func(a, b client.Summary) int { return a.CreatedAt.Compare(b.CreatedAt) })
}

func (s *followedServer) setDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isDown = down
}

func TestFollowYieldsNewDeliveriesAndTheirEndsOnce(t *testing.T) {
	f := func(filter client.Filter, want ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			s := new(followedServer)
			s.set("waits", "retrying", time.Hour)
			s.set("old", "delivered", time.Second)
			c, err := client.New("https://harepost.example", "k", client.Options{HTTPClient: &http.Client{Transport: s}})
			must.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			go func() {
				for d, err := range c.FollowDeliveries(ctx, filter) {
					if !errors.Is(err, context.Canceled) {
						s.yielded = append(s.yielded, strings.TrimSuffix(fmt.Sprint(d.QueueID, " ", d.Status, " ", err), " <nil>"))
					}
				}
			}()
			for _, step := range []func(){
				func() { s.set("slow", "queued", 0) },
				func() { s.set("quick", "delivered", 0) },
				func() { s.set("late", "rejected", 42*time.Second) }, // stored after a newer one
				func() { s.set("slow", "retrying", 0) },
				func() { s.setDown(true); s.set("missed", "delivered", 0); s.set("slow", "dead_letter", 0) },
				func() { s.setDown(false) },
				func() { s.set("waits", "dead_letter", 0) },
				cancel,
			} {
				time.Sleep(40 * time.Second)
				step()
			}
			synctest.Wait()
			if !slices.Equal(s.yielded, want) {
				t.Errorf("%+v: got %q, want %q", filter, s.yielded, want)
			}
		})
	}
	f(client.Filter{}, "slow queued", "quick delivered", "late rejected", "missed delivered", "slow dead_letter", "waits dead_letter")
	f(client.Filter{Status: "dead_letter"}, "slow dead_letter", "waits dead_letter")
	f(client.Filter{Status: "delivered", Since: time.Unix(1, 0)}, "old delivered", "quick delivered", "missed delivered")
}
