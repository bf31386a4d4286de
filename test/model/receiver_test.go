package model

import (
	"context"
	"net/http"
	"time"

	"github.com/harepost/harepost/transport"
)

// The behaviours of a host that are not an HTTP status.
const (
	refuses = -1 - iota // connections
	hangs               // until the timeout
	picky               // 500 for one event type, otherwise 200
)

// A host is a receiver with one URL.
type host struct {
	name     string
	behavior int           // an HTTP status, or one of the constants
	latency  time.Duration // of its responses
	health   health        // as the destination of sends
}

func (h *host) url() string { return "https://" + h.name + "/hook" }

// A request is an attempt that waits for the test's response.
type request struct {
	host, deliveryID, messageID, body string
	number                            int
	timeout                           time.Duration
	response                          chan int // an HTTP status, refuses or hangs

	// Set by the test when the request arrives.
	entry      *entry
	to         *host
	result     attempt
	behavior   int
	respondAt  time.Time
	lastChance bool
}

// A network is the engine's Egress. It passes each request to the test's goroutine, which thus sees
// all events in one order.
type network struct {
	now      func() time.Time
	requests chan *request
	cut      chan struct{} // closed when the server has lost power
}

func newNetwork(now func() time.Time) *network {
	return &network{now: now, requests: make(chan *request), cut: make(chan struct{})}
}

func (n *network) Do(req *transport.Request, res *transport.Result) {
	*res = transport.Result{Started: n.now()}
	start := time.Now()
	status := n.exchange(req)
	res.Latency, res.Connected = time.Since(start), status != refuses
	switch {
	case status == refuses:
		res.Code, res.Detail = transport.CodeConnectionRefused, "the target refused the connection"
	case status == hangs:
		res.Code, res.Detail, res.TimedOut = transport.CodeTimeout, "no response within the timeout", true
	case status == http.StatusOK:
		res.Status, res.Outcome = status, transport.Delivered
	default:
		res.Status, res.Code, res.Detail, res.Body = status, transport.CodeHTTPStatus, http.StatusText(status), []byte("sorry")
		if status == http.StatusUnauthorized && !req.NeverReject {
			res.Outcome = transport.Rejected
		}
		if status == http.StatusTooManyRequests {
			res.RetryAfter, res.HasRetryAfter = 3*time.Second, true
		}
	}
}

func (n *network) exchange(req *transport.Request) int {
	r := &request{
		host: req.Host, deliveryID: req.DeliveryID, messageID: req.MessageID, body: string(req.Body),
		number: req.Attempt, timeout: req.Timeout, response: make(chan int, 1),
	}
	select {
	case n.requests <- r:
	case <-n.cut:
	}
	select {
	case status := <-r.response:
		return status
	case <-n.cut:
		return hangs
	}
}

func (*network) CheckKnown(string, uint16) (bool, error)             { return true, nil }
func (*network) CheckHost(context.Context, string, uint16) error     { return nil }
func (*network) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func (*network) CheckRequest(context.Context, *transport.Request, time.Duration) *transport.BlockedError {
	return nil
}
