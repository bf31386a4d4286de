// Package customer simulates a company's customers, who call /api/v1 with portal tokens. A [Noisy]
// customer makes the most expensive requests that it is allowed to make, and [Readers] make the
// requests of customers who view their portals.
//
// The simulated customers share CPUs with the measured server. So they do not parse large responses,
// and the noisy customer limits its own request rate, although it ignores every Retry-After. Stop waits
// for all goroutines.
package customer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/internal/wake"
)

// Options describe a noisy customer.
type Options struct {
	URL string // of the server, without TLS
	Key string // the company's API key

	Noises      []string // see Noises
	Rate        float64  // requests per second of each noise, at most
	Connections int      // of each slow noise
	Endpoints   int      // large endpoints, and as many that hang
	Failed      int      // messages that an endpoint has refused
	Delivered   int      // messages that have arrived
}

// Counts are the responses to the requests of one noise.
type Counts struct {
	Requests   uint64 // including those without a response
	Admitted   uint64 // got a 2xx
	Refused    uint64 // met a limit
	Unexpected uint64 // got any other status
	First      string // the first unexpected response
}

// A Noisy customer has an application, a token and a receiver.
type Noisy struct {
	options  Options
	receiver *receiver
	token    string
	since    string // a time before its first message

	stop    context.CancelFunc // nil before Start
	running sync.WaitGroup

	mu     sync.Mutex // guards counts
	counts map[string]Counts
}

const (
	appPath = "/api/v1/app/noisy"

	// 250 large endpoints nearly fill the 4 MiB that an application's endpoints may take.
	metadataBytes    = 4000
	descriptionBytes = 10_000

	// setupWait bounds the wait for the first attempts.
	setupWait = time.Minute
)

// NewNoisy creates the customer's application and history. The caller must call Stop.
//
// It uses the company's key, so that the token begins with its whole allowance. A real customer
// would reach the same state by waiting.
func NewNoisy(ctx context.Context, o Options) (*Noisy, error) {
	r, err := newReceiver()
	if err != nil {
		return nil, err
	}
	n := &Noisy{options: o, receiver: r, counts: map[string]Counts{}}
	n.since = time.Now().Add(-time.Hour).UTC().Format(time.RFC3339)
	if err := n.setUp(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("set up the noisy customer: %w", err), r.close())
	}
	return n, nil
}

func (n *Noisy) setUp(ctx context.Context) error {
	o := n.options
	post := func(path string, body func(i int) string) func(int) request {
		return func(i int) request { return request{http.MethodPost, path, body(i)} }
	}
	// The endpoints are restricted, as if the customer had created them.
	endpoints := func(channel, more string) func(int) request {
		return post(appPath+"/endpoint", func(i int) string {
			return fmt.Sprintf(`{"uid":"%s-%d","url":"%s/%[1]s/%[2]d","channels":[%[1]q],"restricted":true%[4]s}`, channel, i, n.receiver.url, more)
		})
	}
	messages := func(channel string) func(int) request {
		return func(i int) request { return message(channel, i, 300) }
	}
	for _, step := range []struct {
		count   int
		request func(int) request
	}{
		{1, post("/api/v1/app", func(int) string { return `{"name":"Noisy","uid":"noisy"}` })},
		{1, endpoints(working, "")},
		{o.Endpoints, endpoints(hanging, "")},
		{o.Endpoints, endpoints("large", fmt.Sprintf(`,"description":%q,"metadata":{"a":%q}`, text(descriptionBytes), text(metadataBytes)))},
		{o.Delivered, messages(working)},
		// The endpoint gets them by a resend, after which no retry falls into the measurement.
		{o.Failed, messages(refusing)},
		{1, endpoints(refusing, "")},
		{o.Failed, resendRefused},
	} {
		if err := callEach(ctx, o.URL, o.Key, step.count, step.request, nil); err != nil {
			return err
		}
	}
	tokens, err := portalTokens(ctx, o.URL, o.Key, 1, func(int) string { return "noisy" })
	if err != nil {
		return err
	}
	n.token = tokens[0]
	for began := clock.Now(); n.receiver.attempts.Load() < int64(o.Delivered+o.Failed); {
		if clock.Now().Sub(began) > setupWait {
			return fmt.Errorf("%d of %d messages were attempted within %s", n.receiver.attempts.Load(), o.Delivered+o.Failed, setupWait)
		}
		if err := wake.After(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// message returns the company's request for a message to the endpoints of a channel.
func message(channel string, number, payloadBytes int) request {
	return request{http.MethodPost, appPath + "/msg?with_content=false", fmt.Sprintf(
		`{"eventType":"order.paid","eventId":"%s-%d","channels":[%[1]q],"payload":{"text":%[3]q}}`, channel, number, text(payloadBytes))}
}

// resendRefused returns the request that resends a message to the refusing endpoint.
func resendRefused(number int) request {
	return request{http.MethodPost, fmt.Sprintf("%s/msg/%s-%d%s/resend", appPath, refusing, number, refusingPath), ""}
}

// Start starts the noises.
func (n *Noisy) Start(ctx context.Context) error {
	ctx, n.stop = context.WithCancel(ctx)
	for _, name := range n.options.Noises {
		noise := noises[name]
		if noise.prepare != nil {
			if err := noise.prepare(ctx, n); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		turns := time.NewTicker(time.Duration(float64(time.Second) / n.options.Rate))
		context.AfterFunc(ctx, turns.Stop)
		connections := fastConnections
		if noise.bytesPerSecond > 0 {
			connections = n.options.Connections
		}
		for number := range connections {
			n.running.Go(func() {
				// The connections must not all wake together.
				_ = wake.After(ctx, slowStep*time.Duration(number)/time.Duration(connections))
				n.repeat(ctx, name, number, turns.C)
			})
		}
	}
	return nil
}

// repeat makes the requests of a noise on one connection until ctx is done. After each it waits
// for a turn.
func (n *Noisy) repeat(ctx context.Context, name string, number int, turns <-chan time.Time) {
	c := newConn(n.options.URL, noises[name].bytesPerSecond)
	defer c.close()
	next, step := noises[name].requests(n, number), 0
	for {
		r := next(step)
		status, body, err := c.do(ctx, n.token, r)
		n.count(name, r, status, body)
		// A refused request is repeated. The server may disconnect a slow client.
		if err == nil && !isRefusal(status, body) {
			step++
		}
		select {
		case <-turns:
		case <-ctx.Done():
			return
		}
	}
}

// count counts a request. Its status is 0 if it got no response.
func (n *Noisy) count(name string, r request, status int, body []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.counts[name]
	c.Requests++
	switch {
	case status == 0:
	case status < http.StatusMultipleChoices:
		c.Admitted++
	case isRefusal(status, body):
		c.Refused++
	default:
		c.Unexpected++
		if c.First == "" {
			c.First = r.failure(status, body).Error()
		}
	}
	n.counts[name] = c
}

// Stop ends the noises, closes the receiver and returns the counts by noise. It may be called twice.
func (n *Noisy) Stop() (map[string]Counts, error) {
	if n.stop != nil {
		n.stop()
	}
	n.running.Wait()
	return n.counts, n.receiver.close()
}
