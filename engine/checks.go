package engine

import (
	"context"
	"sync"
	"time"
)

const (
	// checkWait bounds the total time that one request waits for DNS. A host that is unresolved by
	// then is accepted unchecked, because the attempt checks it again.
	checkWait = 5 * time.Second

	// lookupsAccepting bounds the concurrent lookups for incoming sends, and lookupsPerAccount
	// those of one account. An unresponsive name server must not use up the lookups of other
	// accounts or of attempts. The transport allows 256 by default.
	lookupsAccepting  = 128
	lookupsPerAccount = 16
)

// lookups limits the concurrent DNS lookups for incoming sends.
type lookups struct {
	all chan struct{}

	mu       sync.Mutex
	accounts map[AccountID]*lookupShare // accounts that hold a slot or wait for one
}

type lookupShare struct {
	slots chan struct{}
	users int // goroutines that hold a slot or wait for one
}

func (l *lookups) init() {
	l.all = make(chan struct{}, lookupsAccepting)
	l.accounts = make(map[AccountID]*lookupShare)
}

// begin waits for a slot, and returns false if ctx ends first. The caller must release the slot.
func (l *lookups) begin(ctx context.Context, a AccountID) bool {
	if ctx.Err() != nil {
		return false // the select below might still pick a free slot
	}
	s := l.share(a)
	select {
	case s.slots <- struct{}{}:
	case <-ctx.Done():
		l.leave(a, s)
		return false
	}
	select {
	case l.all <- struct{}{}:
		return true
	case <-ctx.Done():
		<-s.slots
		l.leave(a, s)
		return false
	}
}

func (l *lookups) end(a AccountID) {
	<-l.all
	l.mu.Lock()
	s := l.accounts[a]
	l.mu.Unlock()
	<-s.slots
	l.leave(a, s)
}

func (l *lookups) share(a AccountID) *lookupShare {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.accounts[a]
	if s == nil {
		s = &lookupShare{slots: make(chan struct{}, lookupsPerAccount)}
		l.accounts[a] = s
	}
	s.users++
	return s
}

func (l *lookups) leave(a AccountID, s *lookupShare) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.users--; s.users == 0 {
		delete(l.accounts, a)
	}
}
