// Package agedstore writes the data directory of a server that has delivered messages for 90 days,
// for harepost bench.
//
// [Write] runs a real engine in this process, with a clock that begins 90 days ago and is stepped
// to the present. Every attempt succeeds without a connection.
package agedstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/transport"
)

const (
	// span is a little below the default retention, so that nothing expires during a benchmark.
	span = bench.AgedDays*24*time.Hour - 6*time.Hour
	// keyWindow is how long a server keeps the idempotency key of a message.
	keyWindow = 24 * time.Hour
	// maxConcurrent bounds the requests that are made together, at one step of the clock.
	maxConcurrent = 256
)

// A writer fills one store.
type writer struct {
	bench.AgedOptions
	engine   *engine.Engine
	account  engine.AccountID
	behind   atomic.Int64 // the time.Duration by which the engine's clock lags
	receiver receiver
}

// Write creates the store, and returns the API key of its account.
func Write(ctx context.Context, o bench.AgedOptions) (key string, err error) {
	if len(o.Applications) == 0 || o.Messages < bench.AgedDays {
		return "", fmt.Errorf("aged store: %d applications and %d messages, want at least 1 and %d", len(o.Applications), o.Messages, bench.AgedDays)
	}
	// The directory must be new: the engine would date its writes before the data of a server.
	if err := os.Mkdir(o.Dir, 0o700); err != nil {
		return "", fmt.Errorf("aged store: %w", err)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	w := &writer{AgedOptions: o}
	w.receiver = receiver{now: w.now, attempts: make(chan struct{}, maxConcurrent)}
	w.behind.Store(int64(span))
	began := time.Now()
	options := engine.Options{
		Transport: w.receiver, DevLoopback: true, Failed: fail, Logger: slog.New(slog.DiscardHandler),
		// Both clocks are stepped, so that the engine sees time pass instead of a leap.
		Now:     w.now,
		Elapsed: func() time.Duration { return time.Since(began) + span - time.Duration(w.behind.Load()) },
	}
	if w.engine, err = engine.Open(o.Dir, options); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, w.engine.Close()) }()
	account, err := w.engine.Accounts().Create(ctx, "bench")
	if err != nil {
		return "", err
	}
	w.account = account.Account.ID
	for first := 0; first < len(o.Applications) && err == nil; first += maxConcurrent {
		err = concurrently(ctx, first, min(first+maxConcurrent, len(o.Applications)), w.createApplication)
	}
	if err != nil {
		return "", err
	}
	return account.APIKey, w.deliverMessages(ctx)
}

func (w *writer) now() time.Time { return time.Now().Add(-time.Duration(w.behind.Load())) }

// concurrently calls do for the numbers from first to below end.
func concurrently(ctx context.Context, first, end int, do func(context.Context, int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	for i := first; i < end; i++ {
		running.Go(func() {
			if err := do(ctx, i); err != nil {
				fail(err)
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

func (w *writer) createApplication(ctx context.Context, i int) error {
	uid := w.Applications[i]
	app, _, err := w.engine.Catalog().CreateApp(ctx, w.account, fanout.App{Name: uid, UID: uid}, false)
	if err != nil {
		return fmt.Errorf("create the application %s: %w", uid, err)
	}
	_, err = w.engine.Catalog().CreateEndpoint(ctx, w.account, app.ID, fanout.Endpoint{Target: engine.Target{
		URL: "http://" + w.Receiver.String() + "/", Scheme: "http", Host: w.Receiver.Addr().String(), Port: w.Receiver.Port(), URI: "/",
	}})
	if err != nil {
		return fmt.Errorf("create the endpoint of %s: %w", uid, err)
	}
	return nil
}

// deliverMessages spreads the messages evenly over the span, in steps of at most a day.
func (w *writer) deliverMessages(ctx context.Context) error {
	steps := max((w.Messages+maxConcurrent-1)/maxConcurrent, bench.AgedDays)
	for step := range steps {
		first, end := step*w.Messages/steps, (step+1)*w.Messages/steps
		if err := concurrently(ctx, first, end, w.createMessage); err != nil {
			return fmt.Errorf("create a message: %w", err)
		}
		for range end - first {
			select {
			case <-w.receiver.attempts:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		w.behind.Store(int64(span) / int64(steps) * int64(steps-1-step))
	}
	return nil
}

// createMessage creates a message for the next application in turn.
func (w *writer) createMessage(ctx context.Context, i int) error {
	const open, end = `{"text":"`, `"}`
	payload := append(harness.AppendText([]byte(open), i, w.PayloadBytes-len(open+end)), end...)
	m := fanout.Message{EventType: "order.paid", EventID: rand.Text(), Payload: payload}
	var key *[16]byte
	if time.Duration(w.behind.Load()) <= keyWindow { // a server would have dropped the older keys
		key = new([16]byte)
		rand.Read(key[:])
	}
	_, _, err := w.engine.Messages().Create(ctx, w.account, w.Applications[i%len(w.Applications)], &m, 0, key)
	return err
}

// A receiver is an engine.Egress whose attempts all succeed.
type receiver struct {
	now      func() time.Time
	attempts chan struct{} // has space for all attempts of a step
}

func (r receiver) Do(_ *transport.Request, res *transport.Result) {
	*res = transport.Result{Outcome: transport.Delivered, Status: 200, Connected: true, Started: r.now(), Timing: transport.Timing{Reused: true}}
	r.attempts <- struct{}{}
}

func (receiver) CheckKnown(string, uint16) (bool, error)             { return true, nil }
func (receiver) CheckHost(context.Context, string, uint16) error     { return nil }
func (receiver) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func (receiver) CheckRequest(context.Context, *transport.Request, time.Duration) *transport.BlockedError {
	return nil
}
