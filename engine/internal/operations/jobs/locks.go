package jobs

import (
	"context"
	"sync"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/internal/keylock"
)

// changeLocks keep what a change has checked true until the change is committed.
//
// A change of one delivery excludes only other changes of that delivery, so that concurrent requests
// share the log's commits, as sends do. A job's start, step or end excludes all changes of its account.
type changeLocks struct {
	accounts   [accountStripes]sync.RWMutex
	deliveries keylock.Locks[delivery.ID]
}

// accountStripes is large enough that accounts rarely wait for each other's jobs.
const accountStripes = 1024

// lockAccount waits until no other change of an account is under way.
func (l *changeLocks) lockAccount(a account.ID) (unlock func()) {
	mu := &l.accounts[a%accountStripes]
	mu.Lock()
	return mu.Unlock
}

// lockDeliveries waits until no other change of the deliveries is under way. For several deliveries,
// it locks their account.
func (l *changeLocks) lockDeliveries(ctx context.Context, a account.ID, ids ...delivery.ID) (unlock func(), _ error) {
	if len(ids) != 1 {
		return l.lockAccount(a), nil
	}
	id, mu := ids[0], &l.accounts[a%accountStripes]
	if err := l.deliveries.Lock(ctx, id); err != nil {
		return nil, err
	}
	mu.RLock()
	return func() {
		mu.RUnlock()
		l.deliveries.Unlock(id)
	}, nil
}
