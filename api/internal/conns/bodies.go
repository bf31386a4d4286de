package conns

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

const (
	// CustomerBodyBytes is the largest body of a customer, who sends no payloads.
	CustomerBodyBytes = 128 << 10
	// CustomerCodeBytes replaces it for a body with a script, in which JSON may take 12 bytes for a character.
	CustomerCodeBytes = 7 * CustomerBodyBytes
	// appBodyBytes is an application's share of the body budget.
	appBodyBytes = 8 * CustomerBodyBytes

	// maxBodyPause is the longest pause between two tries to reserve a body. Waiters try again by
	// themselves, because waking thousands of them at every release would cost more than the requests.
	maxBodyPause = 32 * time.Millisecond

	// After each stallWait without space, an inbox's request displaces the bodies of which fewer than
	// stallBytes have arrived in that time.
	stallWait  = 250 * time.Millisecond
	stallBytes = 4 << 10
)

// A bodyBudget limits the memory of large request bodies, from the request's header to its
// response. Bodies up to SmallBodyBytes are not counted, because every connection may have one.
type bodyBudget struct {
	refused, refusedCustomers *metrics.Counter
	wait                      time.Duration // see Config.BodyWait

	mu   sync.Mutex
	held ledger

	// unverified has the bodies of inboxes, so that strangers take nothing from an account.
	unverified ledger
	arriving   map[*Conn]struct{} // whose unverified body is being read

	ahead atomic.Int64 // see allInboxAheadBytes
}

func (b *bodyBudget) init(o *Config) {
	b.wait = o.BodyWait
	b.held = newLedger(o.BodyBytes, o.AccountBodyBytes, appBodyBytes, CustomerCodeBytes)
	total := max(o.BodyBytes/2, 4*int64(o.InboxBytes))
	b.arriving = map[*Conn]struct{}{}
	b.unverified = newLedger(total, total/4, total/4, 0)
	b.unverified.maxCustomers, b.unverified.maxAccountCustomers = total, total/2
}

// entryOf returns the ledger that a payer is charged in, and the payer's key in that ledger. An inbox
// has the same limits as a customer, so that one account's inboxes leave memory for the inboxes of
// other accounts.
func (b *bodyBudget) entryOf(p Payer) (*ledger, Payer) {
	if p.Unverified {
		return &b.unverified, Payer{Account: p.Account, App: p.App}
	}
	return &b.held, p
}

// reserve reserves n bytes for a payer and reports whether they were available.
func (b *bodyBudget) reserve(p Payer, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	l, p := b.entryOf(p)
	if n > l.free(p) {
		return false
	}
	l.add(p, n)
	return true
}

func (b *bodyBudget) release(p Payer, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l, p := b.entryOf(p)
	l.add(p, -n)
}

func (b *bodyBudget) bytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held.total + b.unverified.total
}

// A bodyReservation is the memory that the current request's body holds.
type bodyReservation struct {
	owner    Payer
	reserved atomic.Int64 // bytes held in the bodyBudget
	arrived  atomic.Int64 // bytes read while it is in bodyBudget.arriving
	isListed atomic.Bool  // there

	ahead        int  // its part of bodyBudget.ahead; owned by the connection's goroutine
	hasLastChunk bool // the last read has ended like a chunked body; owned by the connection's goroutine
}

// ReserveBody reserves n bytes for the current request's body. It reports false if they do not become
// available within Config.BodyWait.
func (c *Conn) ReserveBody(p Payer, n int64) bool {
	b, wait := &c.tracker.bodies, c.tracker.bodies.wait
	if c.body.hasLastChunk {
		wait = 0 // the whole body has come with a head that ReadAhead cannot see, and needs no reservation
	}
	c.protectBody(p)
	reserve, refused := c.awaitBody, b.refused
	if p.IsCustomer() {
		refused = b.refusedCustomers
	} else if p.Unverified {
		reserve = c.reserveInboxBody
	}
	if !reserve(p, n, wait) {
		refused.Inc()
		return false
	}
	b.mu.Lock() // another request may release the body
	c.body.owner = p
	c.body.reserved.Store(n)
	b.mu.Unlock()
	c.setArriving(p.Unverified)
	return true
}

// awaitBody reserves n bytes as soon as they are available, and reports false if that takes over wait.
func (c *Conn) awaitBody(p Payer, n int64, wait time.Duration) bool {
	end := time.Now().Add(wait)
	for pause := time.Millisecond; !c.tracker.bodies.reserve(p, n); pause = min(2*pause, maxBodyPause) {
		left := time.Until(end)
		if left <= 0 {
			return false
		}
		select {
		case <-time.After(min(pause, left)):
		case <-c.waits.Done():
			return false
		}
	}
	return true
}

// protectBody keeps a request with a valid key from being displaced while it waits for memory or its body.
func (c *Conn) protectBody(p Payer) {
	if p == Anonymous || p.Unverified {
		return
	}
	c.SetPayer(p)
	if c.keyed.Load() {
		c.markBusy()
	} else {
		c.markIdle(keylessGrace)
	}
}

func (c *Conn) reserveInboxBody(p Payer, n int64, wait time.Duration) bool {
	if isReserved := c.tracker.bodies.reserve(p, n); isReserved || c.body.hasLastChunk {
		return isReserved
	}
	for range max(wait/stallWait, 1) {
		if c.displaceStalled(p, n) {
			return true
		}
	}
	return false
}

// setArriving lists c among the connections whose unverified body is being read, or removes it.
func (c *Conn) setArriving(isArriving bool) {
	if c == nil || c.body.isListed.Load() == isArriving {
		return
	}
	b := &c.tracker.bodies
	b.mu.Lock()
	defer b.mu.Unlock()
	c.body.isListed.Store(isArriving)
	if isArriving {
		b.arriving[c] = struct{}{}
	} else {
		delete(b.arriving, c)
	}
}

// displaceStalled reserves n bytes for an inbox at the cost of bodies that were announced and do not
// arrive. Charging only what has arrived would not bound the memory, because fasthttp allocates the
// announced length at once.
func (c *Conn) displaceStalled(p Payer, n int64) bool {
	b, before := &c.tracker.bodies, map[*Conn]int64{}
	b.mu.Lock()
	for other := range b.arriving {
		before[other] = other.body.arrived.Load()
	}
	b.mu.Unlock()
	if isReserved := c.awaitBody(p, n, stallWait); isReserved || c.waits.Err() != nil {
		return isReserved
	}
	for other, arrived := range before {
		if b.reserve(p, n) {
			return true
		}
		if b.isStalling(other, arrived, p, n) {
			other.socket.Close()
			other.ReleaseBody()
		}
	}
	return b.reserve(p, n)
}

// isStalling reports whether a body has made no progress since a count of its bytes, and keeps p from n bytes.
func (b *bodyBudget) isStalling(c *Conn, arrived int64, p Payer, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, isArriving := b.arriving[c]; !isArriving || c.body.arrived.Load()-arrived >= stallBytes {
		return false
	}
	l, entry := b.entryOf(p)
	switch {
	case n > l.maxApp-l.byPayer[entry]:
		return c.body.owner == p
	case n > l.maxAccountCustomers-l.accountCustomers[p.Account]:
		return c.body.owner.Account == p.Account
	}
	return true
}

// TrimBody releases what a body of n bytes, which has been read, does not need of its reservation. A
// chunked body has reserved its route's maximum. c may be nil.
func (c *Conn) TrimBody(n int) {
	if c == nil || c.body.reserved.Load() <= int64(n) {
		return
	}
	b := &c.tracker.bodies
	b.mu.Lock()
	defer b.mu.Unlock()
	if spare := c.body.reserved.Load() - int64(n); spare > 0 { // or another request has released the body
		l, p := b.entryOf(c.body.owner)
		l.add(p, -spare)
		c.body.reserved.Store(int64(n))
	}
}

// ReleaseBody frees the body's reservation, if any. Close calls it too, because fasthttp calls no
// handler when a client disconnects.
func (c *Conn) ReleaseBody() {
	if c.body.reserved.Load() == 0 {
		return
	}
	c.setArriving(false)
	b := &c.tracker.bodies
	b.mu.Lock()
	defer b.mu.Unlock()
	l, p := b.entryOf(c.body.owner)
	l.add(p, -c.body.reserved.Swap(0))
}
