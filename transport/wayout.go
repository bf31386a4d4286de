package transport

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// lostHosts is how many hosts must go out of reach together, each at an address of its own.
	lostHosts = 3
	// wayOutMemory is how long a host counts as having just worked, and a failure as recent.
	wayOutMemory = 10 * time.Minute
	// respondedSlots bounds the hosts that are remembered. A busy server needs only a sample of its hosts.
	respondedSlots = 1024
)

// A wayOut notices that the network lets no connection out: several hosts that have just worked cannot be
// reached, and no other responds. A host that was dead before is no evidence. Its zero value is ready.
type wayOut struct {
	// A slot has the upper half of a host's hash, and the Unix time of its last response.
	responded [respondedSlots]atomic.Uint64

	// The two are apart, because a gateway can fail while the private network works.
	public, private lostSince
}

// A lostSince has the hosts of one network that went out of reach since its last response.
type lostSince struct {
	isSuspected atomic.Bool // hosts is not empty; spares a response the lock

	mu           sync.Mutex
	hosts        []lostHost // at most lostHosts
	since, until time.Time  // from the failure that completed hosts, to the latest
}

type lostHost struct {
	name    string
	address netip.Addr
}

var hostSeed = maphash.MakeSeed()

// note learns from an attempt. f is nil if there was a response.
func (w *wayOut) note(host string, f *fault, res *Result) {
	const timeBits = 1<<32 - 1
	network, hash := &w.public, maphash.String(hostSeed, host)
	if res.RemoteIP.IsPrivate() || res.RemoteIP.IsLoopback() {
		network = &w.private
	}
	slot, now := &w.responded[hash%respondedSlots], hash&^timeBits|uint64(res.Started.Unix())&timeBits
	last := slot.Load()
	switch f {
	case nil:
		if last != now {
			slot.Store(now)
		}
		network.clear()
	case faultTimeoutConnect, faultUnreachable: // a refusal has crossed the network
		age := time.Duration(int32(now-last)) * time.Second
		network.add(lostHost{host, res.RemoteIP}, last>>32 == now>>32 && age <= wayOutMemory, res.Started)
	}
}

func (l *lostSince) clear() {
	if !l.isSuspected.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hosts = nil
	l.isSuspected.Store(false)
}

func (l *lostSince) add(host lostHost, hasJustWorked bool, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at.Sub(l.until) > wayOutMemory {
		l.hosts = nil
	}
	isKnown := slices.ContainsFunc(l.hosts, func(h lostHost) bool { return h.name == host.name || h.address == host.address })
	if hasJustWorked && !isKnown && len(l.hosts) < lostHosts {
		l.hosts, l.since, l.until = append(l.hosts, host), at, at
		l.isSuspected.Store(true)
	} else if len(l.hosts) == lostHosts && at.After(l.until) {
		l.until = at
	}
}

// CutOffSince returns since when the network seems to let no connection out: several hosts that had just
// responded cannot be reached, and no other responds. Otherwise it returns the zero time.
func (t *Transport) CutOffSince() time.Time { return t.wayOut.cutOffSince(time.Now()) }

func (w *wayOut) cutOffSince(now time.Time) (since time.Time) {
	for _, l := range []*lostSince{&w.private, &w.public} {
		l.mu.Lock()
		if len(l.hosts) == lostHosts && now.Sub(l.until) <= wayOutMemory {
			since = l.since
		}
		l.mu.Unlock()
	}
	return since
}
