//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
)

// checkpointUnderLoad takes a checkpoint, and checks that results are recorded promptly; see bound.go.
func (r *run) checkpointUnderLoad(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("the checkpoint timed out"))
	defer cancel()
	began := r.ledger.now()
	// A send with a key is acknowledged after it is applied, and so after all earlier results.
	const bodyBytes = 64
	if err := r.load.sendBatch(ctx, 1, bodyBytes); err != nil {
		return err
	}
	return r.checkpoint(ctx, began)
}

// checkpoint reads which of the attempts that arrived before began are recorded.
func (r *run) checkpoint(ctx context.Context, began time.Duration) error {
	c := checkpoint{began: began}
	err := retryWhile(ctx, r.cluster.running, func() (err error) {
		if c.pending, err = listPending(ctx, r.load.nodes[0]); err != nil {
			return err
		}
		c.term, err = r.watch.pollAll(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if unrecorded := r.ledger.addCheckpoint(c); unrecorded > maxWorkers {
		r.recordViolation("%d attempts that arrived before %.3f s were not recorded before a later send, but at most %d were in flight",
			unrecorded, began.Seconds(), maxWorkers)
	}
	return nil
}

// listPending returns the statuses of the pending deliveries, by the hashes of their ids. It lists the
// statuses in the order that a delivery has them, so a delivery that advances meanwhile is not missed.
func listPending(ctx context.Context, api *client.Client) (map[uint64]string, error) {
	pending := map[uint64]string{}
	for _, status := range []string{statusQueued, statusRetrying} {
		for d, err := range api.Deliveries(ctx, client.Filter{Status: status, Limit: 100}) {
			if err != nil {
				return nil, fmt.Errorf("list the deliveries that are %s: %w", status, err)
			}
			if id := harness.HashID(d.QueueID); pending[id] == "" {
				pending[id] = status
			}
		}
	}
	return pending, nil
}

// nothingPending returns an error if a delivery is pending.
func nothingPending(ctx context.Context, api *client.Client) error {
	for _, status := range []string{statusQueued, statusRetrying} {
		page, err := api.DeliveriesPage(ctx, client.Filter{Status: status, Limit: 1})
		if err != nil {
			return err
		}
		if len(page.Data) > 0 {
			return fmt.Errorf("delivery %s is %s", page.Data[0].QueueID, status)
		}
	}
	return nil
}
