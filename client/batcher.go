package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// ErrBatcherClosed is returned by Batcher.Send after Close.
var ErrBatcherClosed = errors.New("client: batcher is closed")

// BatcherOptions configure a Batcher.
type BatcherOptions struct {
	MaxSends  int           // per request. Default 1,000; at most MaxBatchSends
	MaxBytes  int           // per request. Default 4 MiB; at most MaxBatchBytes. A 413 halves the batch
	MaxLinger time.Duration // how long a send waits for others. Default 5 ms

	// Requests is the maximum number of concurrent requests. At that limit, a batch keeps growing
	// beyond MaxLinger. Default 4.
	Requests int

	// MaxWaiting is the maximum number of outstanding sends. Further calls block. Default 10,000.
	MaxWaiting int
}

func (o BatcherOptions) withDefaults() (BatcherOptions, error) {
	o.MaxSends = cmp.Or(o.MaxSends, 1000)
	o.MaxBytes = cmp.Or(o.MaxBytes, 4<<20)
	o.MaxLinger = cmp.Or(o.MaxLinger, 5*time.Millisecond)
	o.Requests = cmp.Or(o.Requests, 4)
	o.MaxWaiting = cmp.Or(o.MaxWaiting, 10_000)
	switch {
	case o.MaxSends < 1 || o.MaxSends > MaxBatchSends:
		return o, fmt.Errorf("client: MaxSends %d is not from 1 to %d", o.MaxSends, MaxBatchSends)
	case o.MaxBytes < 1 || o.MaxBytes > MaxBatchBytes:
		return o, fmt.Errorf("client: MaxBytes %d is not from 1 to %d", o.MaxBytes, MaxBatchBytes)
	case o.MaxLinger < 0:
		return o, fmt.Errorf("client: MaxLinger %s is negative", o.MaxLinger)
	case o.Requests < 1:
		return o, fmt.Errorf("client: Requests %d must be positive", o.Requests)
	case o.MaxWaiting < 1:
		return o, fmt.Errorf("client: MaxWaiting %d must be positive", o.MaxWaiting)
	}
	return o, nil
}

// A Batcher combines the sends of many goroutines into batches. Each caller gets the same result as
// from Client.Send, with far fewer requests and disk syncs on the server.
//
//	callers ── Send ──> open batch ──full or MaxLinger──> requests in flight
//	                        └── keeps growing while all requests are busy
//
// A Batcher has one goroutine per request in flight. Close waits for them.
type Batcher struct {
	client  *Client
	options BatcherOptions

	ctx    context.Context // for requests, so that one caller's cancellation affects no other
	cancel context.CancelFunc
	slots  chan struct{} // semaphore with one token per outstanding send
	closed chan struct{} // closed by Close

	mu      sync.Mutex
	closing bool      // Close has been called
	open    *batch    // the batch being filled, or nil
	due     bool      // open has passed MaxLinger and is waiting for a free request slot
	full    []*batch  // batches waiting for a free request slot, oldest first
	running int       // requests in flight
	ended   sync.Cond // signalled when running drops to 0
}

// A batch holds the sends of one request.
type batch struct {
	sends  []*pendingSend
	bytes  int
	linger *time.Timer
}

// A pendingSend is a send whose caller is waiting. It receives exactly one result.
type pendingSend struct {
	batchLine
	ctx    context.Context // the caller's context
	result chan BatchResult
}

// NewBatcher returns a Batcher that sends through c. The caller must close it.
func (c *Client) NewBatcher(o BatcherOptions) (*Batcher, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	b := &Batcher{client: c, options: o, slots: make(chan struct{}, o.MaxWaiting), closed: make(chan struct{})}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.ended.L = &b.mu
	return b, nil
}

// Send is like Client.Send, but shares a request with concurrent calls. If ctx ends before the
// request starts, the send is withdrawn. If it ends later, the send may still be accepted.
func (b *Batcher) Send(ctx context.Context, s Send) (Receipt, error) {
	line, keyed, err := b.client.encoded(s)
	if err != nil {
		return Receipt{}, fmt.Errorf("client: encode send: %w", err)
	}
	if err := b.acquireSlot(ctx); err != nil {
		return Receipt{}, err
	}
	g := &pendingSend{batchLine: batchLine{line, keyed}, ctx: ctx, result: make(chan BatchResult, 1)}
	if err := b.gather(g); err != nil {
		<-b.slots
		return Receipt{}, err
	}
	select {
	case r := <-g.result:
		return r.Receipt, r.Err
	case <-ctx.Done():
		return Receipt{}, ctx.Err()
	}
}

// acquireSlot blocks until fewer than MaxWaiting sends are outstanding.
func (b *Batcher) acquireSlot(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case b.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-b.closed:
		return ErrBatcherClosed
	}
}

// gather adds a send to the open batch.
func (b *Batcher) gather(g *pendingSend) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closing {
		return ErrBatcherClosed
	}
	if b.open != nil && b.open.bytes+len(g.json) > b.options.MaxBytes {
		b.cutLocked()
	}
	if b.open == nil {
		opened := &batch{}
		opened.linger = time.AfterFunc(b.options.MaxLinger, func() { b.lingered(opened) })
		b.open = opened
	}
	b.open.sends = append(b.open.sends, g)
	b.open.bytes += len(g.json)
	if len(b.open.sends) >= b.options.MaxSends || b.open.bytes >= b.options.MaxBytes {
		b.cutLocked()
	}
	return nil
}

// lingered is called when a batch's MaxLinger timer fires.
func (b *Batcher) lingered(opened *batch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open != opened {
		return // it was cut while the timer fired
	}
	if b.running < b.options.Requests {
		b.cutLocked()
	} else {
		b.due = true
	}
}

// cutLocked closes the open batch, and sends it if a request may begin.
func (b *Batcher) cutLocked() {
	b.full = append(b.full, b.takeOpenLocked())
	if b.running < b.options.Requests {
		b.running++
		go b.run()
	}
}

func (b *Batcher) takeOpenLocked() *batch {
	taken := b.open
	taken.linger.Stop()
	b.open, b.due = nil, false
	return taken
}

// run makes requests one after the other while there are batches.
func (b *Batcher) run() {
	for {
		next := b.next()
		if next == nil {
			return
		}
		b.send(next)
	}
}

// next returns the next batch to send. If there is none, it releases the request slot.
func (b *Batcher) next() *batch {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case len(b.full) > 0:
		first := b.full[0]
		b.full = b.full[1:]
		return first
	case b.due:
		return b.takeOpenLocked()
	}
	b.running--
	if b.running == 0 {
		b.ended.Broadcast()
	}
	return nil
}

// send submits a batch. Each caller gets its result as soon as it is final, even while other sends
// are being retried.
func (b *Batcher) send(sent *batch) {
	var sends []*pendingSend
	for _, g := range sent.sends {
		if err := g.ctx.Err(); err != nil { // the caller has cancelled
			b.finish(g, BatchResult{Err: err})
			continue
		}
		sends = append(sends, g)
	}
	b.sendAll(sends)
}

// sendAll submits the sends, halving the batch if the server finds it too large. None of it was
// accepted in that case, and a send must not fail because of the others in its batch.
func (b *Batcher) sendAll(sends []*pendingSend) {
	lines := make([]batchLine, len(sends))
	for i, g := range sends {
		lines[i] = g.batchLine
	}
	err := b.client.sendLines(b.ctx, lines, func(i int, r BatchResult) { b.finish(sends[i], r) })
	switch {
	case err == nil:
	case errors.Is(err, ErrTooLarge) && len(sends) > 1:
		half := len(sends) / 2
		b.sendAll(sends[:half])
		b.sendAll(sends[half:])
	default:
		for _, g := range sends {
			b.finish(g, BatchResult{Err: err})
		}
	}
}

func (b *Batcher) finish(g *pendingSend, r BatchResult) {
	g.result <- r // buffered, so it never blocks
	<-b.slots
}

// Close refuses further sends, flushes the pending ones and waits for their results. If ctx ends
// first, Close cancels the requests in flight and returns ctx.Err(); their sends may have been
// accepted. Close may be called more than once.
func (b *Batcher) Close(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closing {
		b.closing = true
		close(b.closed)
		if b.open != nil {
			b.cutLocked()
		}
	}
	defer context.AfterFunc(ctx, b.cancel)()
	for b.running > 0 {
		b.ended.Wait()
	}
	cutOff := b.ctx.Err() != nil
	b.cancel()
	if cutOff {
		return ctx.Err()
	}
	return nil
}
