package transport

import (
	"slices"
	"sync"
	"time"
)

const (
	// placeLease is how long a step may hold its place. Common steps take a millisecond, but a
	// receiver can send certificates that take half a second to verify.
	placeLease = 10 * time.Millisecond
	// stepPause precedes a step that has waited, if every processor has a place. A processor that
	// went from one step to the next would never run other goroutines or poll the network.
	stepPause = 100 * time.Microsecond
	// maxCPUWait bounds the time that one handshake waits for places.
	maxCPUWait = 5 * time.Second
)

// A cpuQueue bounds how many handshakes compute concurrently. Go runs goroutines in the order in
// which they become ready, and polls the network last. Without a bound, every request would wait
// behind all handshakes that are due.
//
// A handshake holds a place for one step, from a message of the server to its own next message, and
// never while it waits for the network. Tenants take turns. A step that outlasts its lease continues
// without its place, and then delays only its own tenant.
type cpuQueue struct {
	places int
	lease  time.Duration
	pause  time.Duration
	since  func(time.Time) time.Duration

	mu      sync.Mutex
	holders []*cpuUser              // the steps that have a place, the oldest first
	waiting int                     // steps
	tenants map[tenant]*tenantSteps // those with a step that waits or runs
	turns   []*tenantSteps          // those whose next step may start, in order

	// expiring is true while a timer for the oldest lease is set. That happens only when a step
	// waits for a place, because setting a timer can wake another thread.
	expiring bool
}

type tenantSteps struct {
	waiting []*cpuUser
	running int // with or without a place; at most cpuQueue.places
	inTurns bool
}

// A cpuUser is one handshake's use of a cpuQueue. One goroutine calls its methods.
type cpuUser struct {
	queue   *cpuQueue
	tenant  tenant
	waited  time.Duration
	started chan struct{} // receives when a step may start
	running bool

	placed time.Time // when the step got its place; guarded by queue.mu
}

// newCPUQueue returns a queue with places for three quarters of the processors, rounded up.
func newCPUQueue(processors int) *cpuQueue {
	q := &cpuQueue{places: processors - processors/4, lease: placeLease, since: time.Since, tenants: make(map[tenant]*tenantSteps)}
	if q.places == processors {
		q.pause = stepPause
	}
	return q
}

func (q *cpuQueue) user(t tenant) *cpuUser {
	return &cpuUser{queue: q, tenant: t, started: make(chan struct{}, 1)}
}

// crowded reports whether t should not begin a handshake, because limit steps wait and t has its
// share of them. One tenant thus cannot keep the others out. A limit of 0 is none.
func (q *cpuQueue) crowded(t tenant, limit int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	own := 0
	if steps := q.tenants[t]; steps != nil {
		own = len(steps.waiting)
	}
	return limit > 0 && q.waiting >= limit && own >= limit/(len(q.tenants)+1)
}

// begin waits until a step may start, and returns how long that took. ok is false if the handshake
// has waited for maxCPUWait in all.
func (u *cpuUser) begin() (waited time.Duration, ok bool) {
	q := u.queue
	q.mu.Lock()
	steps := q.tenants[u.tenant]
	if steps == nil {
		steps = new(tenantSteps)
		q.tenants[u.tenant] = steps
	}
	steps.waiting = append(steps.waiting, u)
	q.waiting++
	q.updateLocked(u.tenant, steps)
	immediate := len(u.started) > 0
	q.mu.Unlock()

	if immediate {
		<-u.started
		u.running = true
	} else {
		began := time.Now()
		if u.running = u.wait(steps); u.running {
			time.Sleep(q.pause)
		}
		waited = q.since(began)
		u.waited += waited
	}
	return waited, u.running
}

func (u *cpuUser) wait(steps *tenantSteps) bool {
	timeout := time.NewTimer(maxCPUWait - u.waited)
	defer timeout.Stop()
	select {
	case <-u.started:
		return true
	case <-timeout.C:
	}
	q := u.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.Index(steps.waiting, u)
	if at < 0 {
		<-u.started // sent under the lock
		return true
	}
	steps.waiting = slices.Delete(steps.waiting, at, at+1)
	q.waiting--
	q.updateLocked(u.tenant, steps)
	return false
}

// end ends the running step, if there is one.
func (u *cpuUser) end() {
	if !u.running {
		return
	}
	u.running = false
	q := u.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if at := slices.Index(q.holders, u); at >= 0 {
		q.holders = slices.Delete(q.holders, at, at+1)
	}
	steps := q.tenants[u.tenant]
	steps.running--
	q.updateLocked(u.tenant, steps)
}

// expire gives the places of long steps to the next ones.
func (q *cpuQueue) expire() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.expiring = false
	q.holders = slices.DeleteFunc(q.holders, func(u *cpuUser) bool { return time.Since(u.placed) >= q.lease })
	q.startLocked()
}

// updateLocked follows a change of a tenant's steps.
func (q *cpuQueue) updateLocked(t tenant, steps *tenantSteps) {
	if len(steps.waiting) == 0 && steps.running == 0 {
		delete(q.tenants, t)
	}
	q.queueLocked(steps)
	q.startLocked()
}

func (q *cpuQueue) queueLocked(steps *tenantSteps) {
	if !steps.inTurns && len(steps.waiting) > 0 && steps.running < q.places {
		steps.inTurns = true
		q.turns = append(q.turns, steps)
	}
}

// startLocked gives the free places to the tenants whose turn it is.
func (q *cpuQueue) startLocked() {
	for len(q.holders) < q.places && len(q.turns) > 0 {
		steps := popFirst(&q.turns)
		steps.inTurns = false
		if len(steps.waiting) == 0 { // they gave up
			continue
		}
		u := popFirst(&steps.waiting)
		q.waiting--
		steps.running++
		u.placed, q.holders = time.Now(), append(q.holders, u)
		u.started <- struct{}{}
		q.queueLocked(steps)
	}
	if len(q.turns) > 0 && !q.expiring {
		q.expiring = true
		time.AfterFunc(q.lease-time.Since(q.holders[0].placed), q.expire)
	}
}

func popFirst[T any](s *[]*T) *T {
	first := (*s)[0]
	(*s)[0], *s = nil, (*s)[1:]
	return first
}
