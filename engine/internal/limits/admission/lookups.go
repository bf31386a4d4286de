package admission

import (
	"context"
	"sync"

	"github.com/harepost/harepost/engine/account"
)

const (
	// lookupsAccepting bounds the concurrent lookups for incoming sends, and LookupsPerAccount bounds
	// the concurrent lookups of one account. An unresponsive name server must not use up the lookups of
	// other accounts or of attempts. The transport allows 256 by default.
	lookupsAccepting  = 128
	LookupsPerAccount = 16
)

// Lookups limits the concurrent DNS lookups for incoming sends.
type Lookups struct {
	all chan struct{}

	mu       sync.Mutex
	accounts map[account.ID]*lookupShare // accounts that hold a slot or wait for one
}

// NewLookups returns a Lookups with all slots free.
func NewLookups() *Lookups {
	return &Lookups{all: make(chan struct{}, lookupsAccepting), accounts: make(map[account.ID]*lookupShare)}
}

type lookupShare struct {
	slots chan struct{}
	users int // goroutines that hold a slot or wait for one
}

// Acquire waits for a slot, and returns false if ctx ends first. The caller must release the slot.
func (l *Lookups) Acquire(ctx context.Context, a account.ID) bool {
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

// Release returns a slot obtained from Acquire.
func (l *Lookups) Release(a account.ID) {
	<-l.all
	l.mu.Lock()
	s := l.accounts[a]
	l.mu.Unlock()
	<-s.slots
	l.leave(a, s)
}

func (l *Lookups) share(a account.ID) *lookupShare {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.accounts[a]
	if s == nil {
		s = &lookupShare{slots: make(chan struct{}, LookupsPerAccount)}
		l.accounts[a] = s
	}
	s.users++
	return s
}

func (l *Lookups) leave(a account.ID, s *lookupShare) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.users--
	if s.users == 0 {
		delete(l.accounts, a)
	}
}
