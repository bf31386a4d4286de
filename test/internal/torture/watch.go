//go:build linux

package torture

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/harness"
)

// A watch polls the nodes for the leader and records changes in the ledger.
type watch struct {
	nodes  []*node
	ledger *ledger
}

const watchInterval = 100 * time.Millisecond

// run polls until ctx is done. Each node has its own goroutine, so an unresponsive node does not
// delay the others.
func (w *watch) run(ctx context.Context) {
	var polling sync.WaitGroup
	defer polling.Wait()
	for _, n := range w.nodes {
		polling.Go(func() {
			ticker := time.NewTicker(watchInterval)
			defer ticker.Stop()
			for {
				select {
				case <-ticker.C:
					asking, cancel := context.WithTimeout(ctx, 5*watchInterval)
					_, _ = w.poll(asking, n) // the node may be down
					cancel()
				case <-ctx.Done():
					return
				}
			}
		})
	}
}

// poll records a node's role and returns its term.
func (w *watch) poll(ctx context.Context, n *node) (term uint64, err error) {
	began := w.ledger.now()
	s, err := n.status(ctx)
	if err != nil {
		return 0, fmt.Errorf("status of %s: %w", n.ID, err)
	}
	if s.Role == harness.RoleLeader {
		w.ledger.setLeader(n.index, s.Term)
	}
	w.ledger.setTerm(n.index, s.Term, began)
	return s.Term, nil
}

// pollAll polls every node now, and returns the highest term.
func (w *watch) pollAll(ctx context.Context) (highest uint64, err error) {
	for _, n := range w.nodes {
		term, err := w.poll(ctx, n)
		if err != nil {
			return 0, err
		}
		highest = max(highest, term)
	}
	return highest, nil
}

// waitLeader polls until the leader of the highest term is known. Unlike run, it waits for slow nodes.
func (w *watch) waitLeader(ctx context.Context, running func() error) error {
	return retryWhile(ctx, running, func() error {
		term, err := w.pollAll(ctx)
		if err == nil && w.ledger.leader().term < max(term, 1) {
			return fmt.Errorf("no leader of term %d was seen", term)
		}
		return err
	})
}

// current returns the leader. A run waits for one before its first event.
func (w *watch) current() *node { return w.nodes[w.ledger.leader().node] }
