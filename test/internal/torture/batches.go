//go:build linux

package torture

import (
	"context"
	"errors"
	"sync"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
)

const (
	batchSenders  = 4
	maxBatchSends = 250

	// minBatches is the minimum number of batches. The log always keeps at least 64 entries, and
	// concurrent batches may share an entry.
	minBatches = 400
)

// sendBatches sends as fast as the cluster accepts, and returns when every send is acknowledged.
func (l *load) sendBatches(ctx context.Context, sends, bodyBytes int) error {
	sizes := make(chan int)
	errs := make([]error, batchSenders)
	var senders sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for i := range batchSenders {
		senders.Go(func() {
			for size := range sizes {
				if errs[i] = l.sendBatch(ctx, size, bodyBytes); errs[i] != nil {
					cancel()
					return
				}
			}
		})
	}
	batchSends := min(max(sends/minBatches, 1), maxBatchSends)
	for ; sends > 0 && ctx.Err() == nil; sends -= batchSends {
		select {
		case sizes <- min(sends, batchSends):
		case <-ctx.Done():
		}
	}
	close(sizes)
	senders.Wait()
	return errors.Join(append(errs, context.Cause(ctx))...)
}

// sendBatch sends a batch and retries its unaccepted sends on the next node.
func (l *load) sendBatch(ctx context.Context, sends, bodyBytes int) error {
	pending := map[int]client.Send{} // by number
	for range sends {
		number, ok := l.ledger.begin()
		if !ok {
			return errors.New("torture: the ledger is full")
		}
		pending[number] = l.newSend(number, true, harness.SizedBody(number, bodyBytes))
	}
	for retry := false; ; retry = true {
		l.requestBatch(ctx, pending, retry)
		if len(pending) == 0 {
			return nil
		}
		if err := sleep(ctx, retryDelay); err != nil {
			return err
		}
	}
}

// requestBatch makes one request, and removes the accepted sends from pending.
func (l *load) requestBatch(ctx context.Context, pending map[int]client.Send, retry bool) {
	var numbers []int
	var sends []client.Send
	for number, s := range pending {
		numbers, sends = append(numbers, number), append(sends, s)
	}
	began := l.ledger.beginRequest(retry)
	node := l.nextNode()
	results, err := l.nodes[node].SendBatch(ctx, sends)
	if err != nil {
		return // whether they were accepted or not, the keys make a retry safe
	}
	for i, r := range results {
		if r.Err == nil && r.Receipt.QueueID != "" {
			l.ledger.acknowledge(numbers[i], r.Receipt.QueueID, node, began)
			delete(pending, numbers[i])
		}
	}
}
