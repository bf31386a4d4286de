package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/harness"
)

const (
	// batchSenders is the number of concurrent batches.
	batchSenders = 4
	// batchSends is the number of sends in a batch.
	batchSends = 1000
	// fillPayload is the payload size in bytes.
	fillPayload = 300
)

// A filler submits a fixed number of sends through the batch API, retrying refused ones.
type filler struct {
	// eager retries individually refused sends immediately, ignoring their retry_after.
	eager bool
	// onBatch, if set, is called concurrently with the number of accepted sends after each batch.
	onBatch func(accepted uint64)

	client     *client.Client
	count      int
	appendLine func(b []byte, sequence uint32) []byte

	next      atomic.Int64 // sequence number of the next batch's first send
	accepted  atomic.Uint64
	refused   atomic.Uint64
	marks     *harness.SequenceSet // of accepted sends
	latencies *latencyRecorder
	tenths    [11]time.Time // when each tenth of the sends had been accepted; 0 is the start
	began     moment
	took      time.Duration
}

// newFiller returns a filler for count sends, which appendLine encodes as lines of JSON.
func newFiller(c *client.Client, count int, appendLine func(b []byte, sequence uint32) []byte) *filler {
	return &filler{client: c, count: count, appendLine: appendLine, marks: harness.NewSequenceSet(), latencies: newLatencyRecorder()}
}

// markedLines returns an encoder of marked sends that cycles through targets. policy may be empty.
func markedLines(run uint32, policy string, targets ...string) func([]byte, uint32) []byte {
	if policy != "" {
		policy = `"delivery":` + policy + ","
	}
	return func(b []byte, n uint32) []byte {
		b = fmt.Appendf(b, `{"target":%q,%s"body":`, targets[int(n)%len(targets)], policy)
		b = appendPayload(b, fillPayload, mark{Run: run, Sequence: n, SentAt: now()})
		return append(b, "}\n"...)
	}
}

// fill returns when all sends are accepted, or one failed.
func (f *filler) fill(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f.began, f.tenths[0] = now(), time.Now()
	var sending sync.WaitGroup
	for range batchSenders {
		sending.Go(func() {
			if err := f.send(ctx); err != nil {
				cancel(fmt.Errorf("fill: %w", err))
			}
		})
	}
	sending.Wait()
	f.took = now().sub(f.began)
	return context.Cause(ctx)
}

// send posts batches until none is left.
func (f *filler) send(ctx context.Context) error {
	for {
		first := int(f.next.Add(batchSends)) - batchSends
		if first >= f.count {
			return nil
		}
		left := make([]uint32, 0, batchSends)
		for n := first; n < min(first+batchSends, f.count); n++ {
			left = append(left, uint32(n))
		}
		for len(left) > 0 {
			var err error
			if left, err = f.try(ctx, left); err != nil {
				return err
			}
		}
		if f.onBatch != nil {
			f.onBatch(f.accepted.Load())
		}
	}
}

// try posts one batch, waits for any Retry-After, and returns the sends that were refused.
func (f *filler) try(ctx context.Context, sends []uint32) (left []uint32, err error) {
	began := now()
	lines := make([]byte, 0, len(sends)*(fillPayload+128))
	for _, n := range sends {
		lines = f.appendLine(lines, n)
	}
	results, err := f.client.SendLines(ctx, lines)
	if wait, refused := refusedFor(err); refused {
		f.refused.Add(uint64(len(sends)))
		return sends, pause(ctx, wait)
	}
	if err != nil {
		return nil, err
	}
	f.latencies.record(sends[0], now().sub(began))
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
	if len(left) > 0 && !f.eager {
		err = pause(ctx, longest)
	}
	return left, err
}

// refusedFor reports whether err is a 429 or 503, and how long to wait before retrying.
func refusedFor(err error) (time.Duration, bool) {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || !refusal(e.Status) {
		return 0, false
	}
	return max(e.RetryAfter, refusedPause), true
}

func (f *filler) accept(sequence uint32) {
	f.marks.Add(sequence)
	n := int(f.accepted.Add(1))
	for i := (n-1)*10/f.count + 1; i <= n*10/f.count; i++ {
		f.tenths[i] = time.Now() // exactly one send completes each tenth
	}
}

// halfway returns when half of the sends had been accepted. Fill must have succeeded.
func (f *filler) halfway() time.Time { return f.tenths[5] }

// tenthRate returns the sends per second of tenth i, from 0. Fill must have succeeded.
func (f *filler) tenthRate(i int) float64 {
	return float64(f.count/10) / max(f.tenths[i+1].Sub(f.tenths[i]), time.Microsecond).Seconds()
}

// generating returns the counts so far.
func (f *filler) generating() Generating {
	return Generating{At: now(), Attempted: uint64(f.count), Accepted: f.accepted.Load(), Refused: f.refused.Load()}
}

// generated returns the totals after fill has returned. Latencies are per batch.
func (f *filler) generated() Generated {
	accepted := f.accepted.Load()
	return Generated{
		Attempted: uint64(f.count), Accepted: accepted, Refused: f.refused.Load(),
		PayloadBytes:     accepted * fillPayload,
		MeasuredAccepted: accepted,
		MeasuredTime:     f.took,
		Began:            f.began,
		AnswerLatency:    f.latencies.distribution(),
		AcceptedMarks:    f.marks.Export(),
	}
}
