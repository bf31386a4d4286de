//go:build linux

package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
)

// A load sends at a fixed rate, round-robin across the nodes, with at most Options.MaxSends
// outstanding. Three in four sends have an idempotency key and are retried on the next node until
// they are acknowledged. The others are sent once.
type load struct {
	ledger *ledger
	http   *http.Client
	nodes  []*client.Client
	target string

	requests atomic.Int64 // request counter, which selects the next node
	large    atomic.Bool  // one send in largeEvery has largeBytes
	paused   atomic.Bool
	closing  chan struct{} // closed when retries must end
	sending  sync.WaitGroup
	slots    chan struct{} // holds an element for each send in flight

	mu         sync.Mutex
	unexpected map[string]int // counts of unexpected responses, by text
}

const (
	sendTimeout   = 3 * time.Second
	retryDelay    = 50 * time.Millisecond
	largeBytes    = 256 << 10
	largeEvery    = 8
	maxUnexpected = 20
)

// attemptTimeout outlasts a stall of the receiver on a busy machine. The scheduler takes timeouts for
// overload and lowers its pace, which is not a fault that a run has chosen.
const attemptTimeout = 30 * time.Second

func newLoad(l *ledger, c *cluster, target string, maxSends int) (*load, error) {
	load := &load{
		ledger: l, target: target,
		http: &http.Client{
			Timeout: sendTimeout,
			Transport: &http.Transport{
				DialContext:         (&net.Dialer{Timeout: time.Second}).DialContext,
				MaxIdleConnsPerHost: 64,
				IdleConnTimeout:     10 * time.Second,
			},
		},
		closing: make(chan struct{}), slots: make(chan struct{}, maxSends), unexpected: map[string]int{},
	}
	for _, n := range c.nodes {
		api, err := client.New(n.URL(), c.key, client.Options{HTTPClient: load.http})
		if err != nil {
			return nil, err
		}
		load.nodes = append(load.nodes, api)
	}
	return load, nil
}

// run calls send rate times a second, until ctx is done. Concurrent runs share the slots.
func (l *load) run(ctx context.Context, rate int, send func()) {
	const interval = 10 * time.Millisecond
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for due := 0.0; ; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if l.paused.Load() {
			due = 0
			continue
		}
		for due += float64(rate) * interval.Seconds(); due >= 1; due-- {
			l.start(send)
		}
	}
}

// start calls send in a goroutine, or skips it if no slot is free.
func (l *load) start(send func()) {
	select {
	case l.slots <- struct{}{}:
		l.sending.Go(func() {
			send()
			<-l.slots
		})
	default:
		l.ledger.skip()
	}
}

// pause stops new sends until resume, and waits for the outstanding sends to finish. It keeps all
// slots, because run may have read paused just before. After an error the load stays paused.
func (l *load) pause(ctx context.Context) error {
	l.paused.Store(true)
	for held := range cap(l.slots) {
		select {
		case l.slots <- struct{}{}:
		case <-ctx.Done():
			return fmt.Errorf("torture: %d sends have no outcome: %w", len(l.slots)-held, context.Cause(ctx))
		}
	}
	return nil
}

// resume continues after a pause that has succeeded.
func (l *load) resume() {
	for range cap(l.slots) {
		<-l.slots
	}
	l.paused.Store(false)
}

// close ends all retries, and waits until no request is in flight. run must have ended.
func (l *load) close() {
	close(l.closing)
	l.sending.Wait()
	l.http.CloseIdleConnections()
}

// send makes a send and its retries.
func (l *load) send() {
	number, ok := l.ledger.begin()
	if !ok {
		l.ledger.skip()
		return
	}
	keyed := number%4 != 3
	body := harness.Body(number)
	if l.large.Load() && number%largeEvery == 0 {
		body = harness.SizedBody(number, largeBytes)
	}
	s := l.newSend(number, keyed, body)
	for retry := false; ; retry = true {
		began := l.ledger.beginRequest(retry)
		node := l.nextNode()
		id, outcome := l.request(node, s)
		switch {
		case outcome == harness.Acknowledged:
			l.ledger.acknowledge(number, id, node, began)
			if keyed && number%16 == 0 {
				l.recheck(number, s)
			}
			return
		case !keyed && outcome != harness.NotSent:
			l.ledger.end(number, outcome)
			return
		}
		l.ledger.fail(number)
		if !l.waitToRetry() {
			l.ledger.end(number, harness.Unknown)
			return
		}
	}
}

// waitToRetry waits for the time of a retry. It returns false if the load closes first.
func (l *load) waitToRetry() bool {
	select {
	case <-time.After(retryDelay + time.Duration(rand.Int64N(int64(retryDelay)))):
		return true
	case <-l.closing:
		return false
	}
}

// recheck repeats an acknowledged send, which must get the same id.
func (l *load) recheck(number int, s client.Send) {
	began := l.ledger.beginRequest(true)
	node := l.nextNode()
	if id, outcome := l.request(node, s); outcome == harness.Acknowledged {
		l.ledger.acknowledge(number, id, node, began)
	}
}

func (l *load) nextNode() int { return int(l.requests.Add(1)) % len(l.nodes) }

func (l *load) newSend(number int, keyed bool, body string) client.Send {
	s := client.Send{
		Target: l.target, Body: body,
		Delivery: &client.Policy{BaseDelayMS: 100, MaxDelayMS: 2000, MaxAttempts: 25, TimeoutMS: attemptTimeout.Milliseconds()},
	}
	if keyed {
		s.IdempotencyKey = strconv.Itoa(number)
	}
	return s
}

// request makes one request and returns its outcome, with the delivery id after a 202.
func (l *load) request(node int, s client.Send) (id string, o harness.Outcome) {
	receipt, err := l.nodes[node].Send(context.Background(), s) // sendTimeout bounds it
	switch {
	case err == nil && receipt.QueueID == "":
		l.countUnexpected("202 without an id")
		return "", harness.Unknown
	case err == nil:
		return receipt.QueueID, harness.Acknowledged
	}
	if op, is := errors.AsType[*net.OpError](err); is && op.Op == "dial" {
		return "", harness.NotSent
	}
	refusal, is := errors.AsType[*client.Error](err)
	switch {
	case !is, !json.Valid(refusal.Body): // the node exited while responding
		return "", harness.Unknown
	case errors.Is(err, client.ErrUnavailable) && refusal.Message == "outcome unknown":
		return "", harness.Unknown
	case !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrStorageFull):
		l.countUnexpected(err.Error())
	}
	return "", harness.Refused
}

func (l *load) countUnexpected(response string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.unexpected) < maxUnexpected || l.unexpected[response] > 0 {
		l.unexpected[response]++
	}
}
