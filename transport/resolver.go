package transport

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/miekg/dns"
	"golang.org/x/time/rate"

	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/transport/internal/dnsclient"
)

const (
	minTTL          = time.Second
	halfTTL         = 5 * time.Second // TTL if A or AAAA failed; doubles with each further failure
	notFoundTTL     = 5 * time.Second
	lookupFailedTTL = time.Second

	// unansweredMemory is how long a name counts as unanswered after its last lookup or check.
	unansweredMemory = 5 * time.Minute
)

// LookupError reports that a name could not be resolved: it has no such record (NotFound),
// or no server gave a usable answer.
type LookupError struct {
	Name     string
	NotFound bool
	Err      error
}

func (e *LookupError) Error() string {
	if e.NotFound {
		return "transport: look up " + e.Name + ": not found"
	}
	return "transport: look up " + e.Name + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *LookupError) Unwrap() error { return e.Err }

var (
	errLookupsFull    = errors.New("too many lookups are waiting")
	errUnanswered     = errors.New("the last lookup got no answer")
	errResolverClosed = errors.New("resolver is closed")
	errBadName        = errors.New("name is not a domain name")
)

// resolver resolves names. It makes one lookup of a name at a time, and caches answers for
// their TTL.
//
//	addresses ─┬─ cached ───────────────────────────────► answer
//	           ├─ being looked up: wait for it ─────────► answer
//	           └─ start a lookup ─ slot ─ A ∥ AAAA ─ cache ► answer
//
// A lookup runs in a goroutine of its own, because it outlives the caller that
// asked first when others wait for it too. close ends them all and waits.
type resolver struct {
	client *dnsclient.Client
	slots  chan struct{} // one per lookup on the wire
	rate   *rate.Limiter // limits lookups
	watch  *watch

	unanswered timeMemo[string] // see staysUnanswered

	ctx    context.Context // ends with close
	cancel context.CancelFunc
	wg     sync.WaitGroup // the lookups

	entries atomic.Int64 // size of cache, for Stats
	lookups atomic.Uint64

	mu       sync.Mutex
	closed   bool
	cache    simplelru.LRUCache[string, cached]
	calls    map[string]*lookupCall // bounded by maxCalls
	maxCalls int
	shares   map[uint64]*lookupShare // of the owners that have calls
}

type cached struct {
	addrs   []netip.Addr // read only
	err     error
	renew   time.Time // a use after this time starts a background refresh
	expires time.Time
	halfTTL time.Duration // TTL of a partial answer; 0 if it is complete
}

type lookupCall struct {
	done   chan struct{} // closed when result is set
	result cached

	// The call waits for a slot in its owner's share, unless another caller needs the name too.
	owner  uint64
	share  *lookupShare  // nil for owner 0
	needed chan struct{} // signals such a caller
}

// A lookupShare limits one owner to half of the slots and calls. Otherwise an owner's silent name
// servers would make the lookups of all others fail.
type lookupShare struct {
	slots chan struct{}
	calls int // guarded by resolver.mu
}

// ownerKey is the context key for Request.Owner.
type ownerKey struct{}

// ownedBy returns a context whose lookups count against owner.
func ownedBy(owner uint64) context.Context {
	if owner == 0 {
		return context.Background()
	}
	return context.WithValue(context.Background(), ownerKey{}, owner)
}

func newResolver(client *dnsclient.Client, lookups, perSecond, entries int) *resolver {
	r := &resolver{
		client:   client,
		slots:    make(chan struct{}, lookups),
		rate:     rate.NewLimiter(rate.Limit(perSecond), max(1, perSecond/10)),
		cache:    newLRU[string, cached](entries),
		calls:    make(map[string]*lookupCall),
		maxCalls: 16 * lookups,
		shares:   make(map[uint64]*lookupShare),
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.watch = newWatch(r.check)
	return r
}

// check makes the control queries of r.watch. They take no slot, since lookups that hang may hold all.
func (r *resolver) check(ctx context.Context) *fault {
	ctx, cancel := context.WithTimeout(ctx, dnsclient.LookupTimeout)
	defer cancel()
	switch err := r.client.Check(ctx); {
	case err == nil:
		return nil
	case syserr.NoSockets(err):
		return faultNoResources
	}
	return faultResolver
}

// outageWait is how long an attempt waits for a lookup while the resolver is down. That suffices for
// the hosts file. The lookup continues, and ends the outage if it gets an answer.
const outageWait = 50 * time.Millisecond

// lookupDeadline returns when an attempt with that deadline stops waiting for a lookup.
func (r *resolver) lookupDeadline(deadline time.Time) time.Time {
	if r.watch.down.Load() != nil && time.Until(deadline) > outageWait {
		return time.Now().Add(outageWait)
	}
	return deadline
}

// outage returns the resolver's fault if that may have failed the lookup of an attempt that began at
// began. The lookup can be older than the attempt, and its failure is cached.
func (r *resolver) outage(began time.Time) *fault {
	return r.watch.outageSince(began.Add(-dnsclient.LookupTimeout - lookupFailedTTL))
}

// close ends every lookup and returns when their goroutines are gone.
func (r *resolver) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.cancel()
	r.wg.Wait()
	r.watch.close()
}

// addresses returns the addresses of a normalized name and when to resolve it again. Names in use
// are refreshed in the background before they expire. The caller must not modify the slice. The
// error is a *LookupError or ctx.Err().
func (r *resolver) addresses(ctx context.Context, name string) ([]netip.Addr, time.Time, error) {
	owner, _ := ctx.Value(ownerKey{}).(uint64)
	r.mu.Lock()
	if e, ok := r.cachedLocked(name); ok {
		if e.err == nil && r.calls[name] == nil && !time.Now().Before(e.renew) {
			_, _ = r.startLocked(name, owner) // on error the addresses simply expire
		}
		r.mu.Unlock()
		return e.addrs, e.renew, e.err
	}
	call, ok := r.calls[name]
	if !ok {
		var err error
		if call, err = r.startLocked(name, owner); err != nil {
			r.mu.Unlock()
			return nil, time.Time{}, &LookupError{Name: name, Err: err}
		}
	}
	r.mu.Unlock()
	if owner != call.owner {
		select {
		case call.needed <- struct{}{}:
		default:
		}
	}
	select {
	case <-call.done:
		return call.result.addrs, call.result.renew, call.result.err
	case <-ctx.Done():
		return nil, time.Time{}, ctx.Err()
	}
}

func (r *resolver) cachedLocked(name string) (cached, bool) {
	e, ok := r.cache.Get(name)
	return e, ok && time.Now().Before(e.expires)
}

// known is like addresses, but returns errNotKnown instead of starting a lookup.
func (r *resolver) known(name string) ([]netip.Addr, time.Time, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e, ok := r.cachedLocked(name); ok {
		return e.addrs, e.renew, e.err
	}
	return nil, time.Time{}, errNotKnown
}

// staysUnanswered reports whether the last lookup of name got no answer, so that a check should not
// wait for another. That includes SERVFAIL, with which a resolver gives up on silent name servers.
//
// Each such check extends the memory, or sends that are not due yet would wait again whenever it
// expires. Attempts still look the name up, and the first answer ends the memory.
func (r *resolver) staysUnanswered(name string) bool {
	if time.Since(r.unanswered.get(name)) >= unansweredMemory {
		return false
	}
	r.unanswered.set(name, time.Now())
	return true
}

func (r *resolver) startLocked(name string, owner uint64) (*lookupCall, error) {
	if r.closed {
		return nil, errResolverClosed
	}
	share := r.shares[owner]
	if len(r.calls) >= r.maxCalls || share != nil && share.calls >= r.maxCalls/2 {
		return nil, errLookupsFull
	}
	// name may alias a request buffer that is about to be reused.
	name = strings.Clone(name)
	call := &lookupCall{done: make(chan struct{}), owner: owner}
	if owner != 0 {
		if share == nil {
			share = &lookupShare{slots: make(chan struct{}, max(1, cap(r.slots)/2))}
			r.shares[owner] = share
		}
		share.calls++
		call.share, call.needed = share, make(chan struct{}, 1)
	}
	r.calls[name] = call
	r.wg.Go(func() { r.run(name, call) })
	return call, nil
}

func (r *resolver) run(name string, call *lookupCall) {
	a, err := r.lookup(name, call)
	call.result = cached{addrs: a.Addrs, err: err}
	isUnanswered := err != nil && !errors.Is(err, dnsclient.ErrNoRecord)
	if isUnanswered {
		r.unanswered.set(name, time.Now())
	} else {
		r.unanswered.forget(name)
	}
	r.mu.Lock()
	previous, _ := r.cachedLocked(name)
	if a.Partial {
		call.result.halfTTL = min(max(halfTTL, 2*previous.halfTTL), dnsclient.MaxTTL)
		a.TTL = min(a.TTL, call.result.halfTTL)
	}
	now := time.Now()
	call.result.renew, call.result.expires = now.Add(a.TTL-a.TTL/4), now.Add(a.TTL)
	if isUnanswered && len(previous.addrs) > 0 && now.Before(previous.expires) {
		call.result = previous // a failure does not end the TTL
		call.result.renew = now.Add(a.TTL)
	}
	delete(r.calls, name)
	if call.share != nil {
		call.share.calls--
		if call.share.calls == 0 {
			delete(r.shares, call.owner)
		}
	}
	r.cache.Add(name, call.result)
	r.dropExpiredLocked(now)
	r.entries.Store(int64(r.cache.Len()))
	r.mu.Unlock()
	close(call.done)
}

// dropExpiredLocked drops a few of the least recently used names if they have expired, so that the
// cache follows the names in use. A partial answer stays longer, since the next one needs its TTL.
func (r *resolver) dropExpiredLocked(now time.Time) {
	for range 4 {
		if _, e, ok := r.cache.GetOldest(); !ok || !now.After(e.expires.Add(2*e.halfTTL)) {
			return
		}
		r.cache.RemoveOldest()
	}
}

// lookup waits for a slot and asks the name servers. The TTL is set for errors too.
func (r *resolver) lookup(name string, call *lookupCall) (dnsclient.Answer, error) {
	ctx, cancel := context.WithTimeout(r.ctx, dnsclient.LookupTimeout)
	defer cancel()
	if call.share != nil {
		select {
		case call.share.slots <- struct{}{}:
			defer func() { <-call.share.slots }()
		case <-call.needed:
		case <-ctx.Done():
			return dnsclient.Answer{}, &LookupError{Name: name, Err: ctx.Err()}
		}
	}
	if err := r.slot(ctx); err != nil {
		return dnsclient.Answer{}, &LookupError{Name: name, Err: err}
	}
	defer func() { <-r.slots }()
	r.lookups.Add(1)

	a, err := r.client.Addresses(ctx, name)
	switch {
	case err == nil:
		a.TTL = min(max(a.TTL, minTTL), dnsclient.MaxTTL)
		return a, nil
	case errors.Is(err, dnsclient.ErrNoRecord):
		return dnsclient.Answer{TTL: notFoundTTL}, &LookupError{Name: name, NotFound: true, Err: err}
	}
	return dnsclient.Answer{TTL: lookupFailedTTL}, &LookupError{Name: name, Err: err}
}

// slot acquires a lookup slot and waits for the rate limiter.
func (r *resolver) slot(ctx context.Context) error {
	select {
	case r.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := r.rate.Wait(ctx); err != nil {
		<-r.slots
		return err
	}
	return nil
}

// txt returns the TXT records of name, each with its strings joined. It is
// not cached, because they are used to find a record that was just published.
func (r *resolver) txt(ctx context.Context, name string) ([]string, error) {
	if _, ok := dns.IsDomainName(name); !ok || name == "" {
		return nil, &LookupError{Name: name, Err: errBadName}
	}
	ctx, cancel := context.WithTimeout(ctx, dnsclient.LookupTimeout)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	if err := r.slot(ctx); err != nil {
		return nil, &LookupError{Name: name, Err: err}
	}
	defer func() { <-r.slots }()
	r.lookups.Add(1)

	records, err := r.client.TXT(ctx, name)
	if err != nil {
		return nil, &LookupError{Name: name, NotFound: errors.Is(err, dnsclient.ErrNoRecord), Err: err}
	}
	return records, nil
}
