package load

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/wake"
)

const (
	// batchSenders is the number of concurrent batches.
	batchSenders = 4
	// BatchSends is the number of sends in a batch.
	BatchSends = 1000
	// FillPayload is the payload size in bytes.
	FillPayload = 300
)

// A Filler submits a fixed number of sends through the batch API, retrying refused ones.
type Filler struct {
	// Eager retries individually refused sends immediately, ignoring their retry_after.
	Eager bool
	// OnBatch, if set, is called concurrently with the number of accepted sends after each batch.
	OnBatch func(accepted uint64)

	client     *client.Client
	count      int
	appendLine func(b []byte, sequence uint32) []byte

	next      atomic.Int64 // sequence number of the next batch's first send
	accepted  atomic.Uint64
	refused   atomic.Uint64
	marks     *harness.SequenceSet // sequence numbers of accepted sends
	latencies *histogram.Recorder
	tenths    [11]time.Time // when each tenth of the sends had been accepted; 0 is the start
	began     clock.Moment
	took      time.Duration
}

// NewFiller returns a filler for count sends, which appendLine encodes as lines of JSON.
func NewFiller(c *client.Client, count int, appendLine func(b []byte, sequence uint32) []byte) *Filler {
	return &Filler{client: c, count: count, appendLine: appendLine, marks: harness.NewSequenceSet(), latencies: histogram.NewRecorder()}
}

// MarkedLines returns an encoder of marked sends that cycles through targets. policy may be empty.
func MarkedLines(run uint32, policy string, targets ...string) func([]byte, uint32) []byte {
	if policy != "" {
		policy = `"delivery":` + policy + ","
	}
	return func(b []byte, n uint32) []byte {
		b = fmt.Appendf(b, `{"target":%q,%s"body":`, targets[int(n)%len(targets)], policy)
		b = mark.AppendPayload(b, FillPayload, mark.Mark{Run: run, Sequence: n, SentAt: clock.Now()})
		return append(b, "}\n"...)
	}
}

// Fill returns when all sends are accepted, or one failed.
func (f *Filler) Fill(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f.began, f.tenths[0] = clock.Now(), time.Now()
	var sending sync.WaitGroup
	for range batchSenders {
		sending.Go(func() {
			if err := f.send(ctx); err != nil {
				cancel(fmt.Errorf("fill: %w", err))
			}
		})
	}
	sending.Wait()
	f.took = clock.Now().Sub(f.began)
	return context.Cause(ctx)
}

// send posts batches until none is left.
func (f *Filler) send(ctx context.Context) error {
	for {
		first := int(f.next.Add(BatchSends)) - BatchSends
		if first >= f.count {
			return nil
		}
		left := make([]uint32, 0, BatchSends)
		for n := first; n < min(first+BatchSends, f.count); n++ {
			left = append(left, uint32(n))
		}
		for len(left) > 0 {
			var err error
			if left, err = f.postBatch(ctx, left); err != nil {
				return err
			}
		}
		if f.OnBatch != nil {
			f.OnBatch(f.accepted.Load())
		}
	}
}

// postBatch posts one batch, waits for any Retry-After, and returns the sends that were refused.
func (f *Filler) postBatch(ctx context.Context, sends []uint32) (left []uint32, err error) {
	began := clock.Now()
	lines := make([]byte, 0, len(sends)*(FillPayload+128))
	for _, n := range sends {
		lines = f.appendLine(lines, n)
	}
	results, err := f.client.SendLines(ctx, lines)
	if wait, refused := refusedFor(err); refused {
		f.refused.Add(uint64(len(sends)))
		return sends, wake.After(ctx, wait)
	}
	if err != nil {
		return nil, err
	}
	f.latencies.Record(sends[0], clock.Now().Sub(began))
	var longest time.Duration
	for i, r := range results {
		wait, refused := refusedFor(r.Err)
		switch {
		case refused:
			f.refused.Add(1)
			left = append(left, sends[i])
			longest = max(longest, wait)
		case r.Err != nil:
			return nil, r.Err
		default:
			f.accept(sends[i])
		}
	}
	if len(left) > 0 && !f.Eager {
		err = wake.After(ctx, longest)
	}
	return left, err
}

// refusedFor reports whether err is a 429 or 503, and how long to wait before retrying.
func refusedFor(err error) (time.Duration, bool) {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || !isRefusal(e.Status) {
		return 0, false
	}
	return max(e.RetryAfter, refusedPause), true
}

func (f *Filler) accept(sequence uint32) {
	f.marks.Add(sequence)
	n := int(f.accepted.Add(1))
	for i := (n-1)*10/f.count + 1; i <= n*10/f.count; i++ {
		f.tenths[i] = time.Now() // exactly one send completes each tenth
	}
}

// TenthRate returns the sends per second of tenth i, from 0. Fill must have succeeded.
func (f *Filler) TenthRate(i int) float64 {
	return float64(f.count/10) / max(f.tenths[i+1].Sub(f.tenths[i]), time.Microsecond).Seconds()
}

// Result returns the totals after fill has returned. Latencies are per batch.
func (f *Filler) Result() Result {
	accepted := f.accepted.Load()
	return Result{
		Attempted: uint64(f.count), Accepted: accepted, Refused: f.refused.Load(),
		PayloadBytes:     accepted * FillPayload,
		MeasuredAccepted: accepted,
		MeasuredTime:     f.took,
		Began:            f.began,
		ResponseLatency:  f.latencies.Distribution(),
		AcceptedMarks:    f.marks.Export(),
	}
}
