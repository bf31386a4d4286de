//go:build linux

package torture

import (
	"context"
	"sync"
	"time"

	"github.com/harepost/harepost/internal/harness"
)

// A watch polls the nodes for the leader and records changes in the ledger.
type watch struct {
	nodes  []*node
	ledger *ledger

	mu     sync.Mutex
	leader *node
	term   uint64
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
					w.poll(ctx, n)
				case <-ctx.Done():
					return
				}
			}
		})
	}
}

func (w *watch) poll(ctx context.Context, n *node) {
	ctx, cancel := context.WithTimeout(ctx, 5*watchInterval)
	defer cancel()
	if s, err := n.status(ctx); err == nil && s.Role == harness.RoleLeader {
		w.setLeader(n, s.Term)
	}
}

// setLeader records the leader of a term. It ignores a former leader that still reports an earlier
// term.
func (w *watch) setLeader(n *node, term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if term > w.term {
		w.leader, w.term = n, term
		w.ledger.setLeader(n.index)
	}
}

// current returns the leader; nil before one was seen.
func (w *watch) current() *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leader
}
