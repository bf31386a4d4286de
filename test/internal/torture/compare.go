//go:build linux

package torture

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
)

const (
	// maxCompared and maxComparedAge bound the deliveries that are compared, because retention
	// deletes old ones during a long run. With Options.Away the data limit deletes them sooner.
	maxCompared     = 20_000
	maxComparedAway = 1000
	maxComparedAge  = 4 * time.Minute

	// One in payloadEvery deliveries is read with its attempts and body.
	payloadEvery = 100
)

// compare checks that each node has every acknowledged delivery, as delivered. The load
// must be paused and everything delivered.
func (r *run) compare(ctx context.Context) error {
	// This account follows every result in the log, so it shows that a node's state has reached them.
	marker, err := r.cluster.nodes[0].CreateAccount(ctx, "marker "+rand.Text())
	if err != nil {
		return err
	}
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	for _, n := range r.cluster.nodes {
		h := &http.Client{Transport: transport}
		if !n.single {
			h.Transport = localReads{transport}
		}
		api, err := client.New(n.URL(), r.cluster.key, client.Options{HTTPClient: h, AdminToken: adminToken})
		if err != nil {
			return err
		}
		// A node's applied index includes entries that are still on their way to its state.
		err = retryWhile(ctx, r.cluster.running, func() error {
			if _, err := api.Account(ctx, marker.AccountID); err != nil {
				return err
			}
			return nothingPending(ctx, api) // results in the marker's batch may not be written yet
		})
		if err != nil {
			return fmt.Errorf("torture: the state of %s lags: %w", n.ID, err)
		}
		if err := r.compareNode(ctx, n, api); err != nil {
			return err
		}
		if r.fanOut != nil {
			if err := r.compareMessages(ctx, n, h); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *run) compareNode(ctx context.Context, n *node, api *client.Client) error {
	limit := maxCompared
	if r.options.Away > 0 {
		limit = maxComparedAway
	}
	missing := r.ledger.newestAcknowledged(limit, maxComparedAge)
	compared := len(missing)
	for d, err := range api.Deliveries(ctx, client.Filter{}) {
		if err != nil {
			return fmt.Errorf("torture: list the deliveries of %s: %w", n.ID, err)
		}
		id := harness.HashID(d.QueueID)
		number, want := missing[id]
		if !want {
			continue
		}
		delete(missing, id)
		if d.Status != "delivered" {
			r.recordViolation("%s reports delivery %s as %s, but it was received", n.ID, d.QueueID, d.Status)
		}
		if len(missing)%payloadEvery == 0 {
			r.comparePayload(ctx, n, api, d.QueueID, number)
		}
		if len(missing) == 0 {
			break
		}
	}
	for _, number := range missing {
		r.recordViolation("%s lacks %d of %d acknowledged deliveries, such as send %d", n.ID, len(missing), compared, number)
		break
	}
	return nil
}

// comparePayload checks that a node returns a delivery with its attempts and body.
func (r *run) comparePayload(ctx context.Context, n *node, api *client.Client, id string, number int) {
	d, err := api.DeliveryWithPayload(ctx, id)
	var body []byte
	if err == nil {
		body, err = d.Payload()
	}
	got, ok := harness.BodyNumber(body)
	if err != nil || !ok || got != number || len(d.Attempts) == 0 {
		r.recordViolation("%s returns delivery %s with %d attempts and a body of %d bytes, want the body of send %d: %v",
			n.ID, id, len(d.Attempts), len(body), number, err)
	}
}

// localReads makes a node respond from its own state instead of asking the leader.
type localReads struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (l localReads) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	query := req.URL.Query()
	query.Set("consistency", "stale")
	req.URL.RawQuery = query.Encode()
	return l.next.RoundTrip(req)
}

// newestAcknowledged returns the numbers of the newest acknowledged sends, by the hash of
// their delivery's id.
func (l *ledger) newestAcknowledged(limit int, maxAge time.Duration) map[uint64]int {
	numbers := map[uint64]int{}
	first, since := l.sends.Sends()-limit, l.now()-maxAge
	l.sends.Each(func(number int, s *harness.SentRecord) {
		if number >= first && s.Outcome == harness.Acknowledged && s.Ended >= since {
			numbers[s.ID] = number
		}
	})
	return numbers
}
