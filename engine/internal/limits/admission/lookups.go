package admission

import (
	"context"
	"strings"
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

// Lookups limits the concurrent DNS lookups for incoming sends. An account's sends to one name share
// a slot, because the transport makes only one lookup for them.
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
	names map[string]*nameLookup // that hold a slot or wait for one; guarded by Lookups.mu
}

// A nameLookup is the claim on a slot that an account's sends to one name share.
type nameLookup struct {
	users   int           // goroutines; guarded by Lookups.mu
	turn    chan struct{} // holds a value while a user waits for the slot; guards hasSlot
	hasSlot bool
}

// Acquire waits for a slot to look up name, and returns false if ctx ends first. Otherwise the caller
// must call Release.
func (l *Lookups) Acquire(ctx context.Context, a account.ID, name string) (ok bool) {
	if ctx.Err() != nil {
		return false // a select might still pick a free slot
	}
	s, n := l.join(a, name)
	if take(ctx, n.turn) {
		ok = n.hasSlot || l.takeSlot(ctx, s)
		n.hasSlot = ok
		<-n.turn
	}
	if !ok {
		l.Release(a, name)
	}
	return ok
}

// Release ends a use of name's slot. The last user frees the slot.
func (l *Lookups) Release(a account.ID, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.accounts[a]
	n := s.names[name]
	n.users--
	if n.users > 0 {
		return
	}
	if n.hasSlot { // neither receive can block
		<-l.all
		<-s.slots
	}
	delete(s.names, name)
	if len(s.names) == 0 {
		delete(l.accounts, a)
	}
}

// join counts a further user of name.
func (l *Lookups) join(a account.ID, name string) (*lookupShare, *nameLookup) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.accounts[a]
	if s == nil {
		s = &lookupShare{slots: make(chan struct{}, LookupsPerAccount), names: make(map[string]*nameLookup)}
		l.accounts[a] = s
	}
	n := s.names[name]
	if n == nil {
		n = &nameLookup{turn: make(chan struct{}, 1)}
		s.names[strings.Clone(name)] = n // name may alias a request that ends first
	}
	n.users++
	return s, n
}

// takeSlot waits for a slot in both the account's share and the total.
func (l *Lookups) takeSlot(ctx context.Context, s *lookupShare) bool {
	if !take(ctx, s.slots) {
		return false
	}
	if !take(ctx, l.all) {
		<-s.slots
		return false
	}
	return true
}

// take waits for space in a semaphore, and returns false if ctx ends first.
func take(ctx context.Context, semaphore chan<- struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}
