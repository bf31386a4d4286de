package core

import (
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/transport"
)

// OutageCauses lists what can fail.
var OutageCauses = []transport.Outage{transport.OutageProxy, transport.OutageResolver, transport.OutageSockets}

// quietTime without a postponed attempt ends an outage. The scheduler retries a waiting delivery
// every second, and a failure that comes and goes should count as one outage.
const quietTime = 5 * time.Second

// An Outage is a failure on the server's side for which deliveries wait.
type Outage struct {
	Cause  transport.Outage
	Detail string // of the latest failure
	Since  time.Time

	latest time.Time
}

// Outages holds the current outages. The dispatcher notes each attempt that the transport has
// postponed for one. Its zero value is ready, and it is safe for concurrent use.
type Outages struct {
	mu      sync.Mutex
	current []Outage // at most one of each cause
}

// Note records that an attempt was postponed.
func (t *Outages) Note(cause transport.Outage, detail string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropEnded(now)
	if i := IndexOfOutage(t.current, cause); i >= 0 {
		t.current[i].Detail, t.current[i].latest = detail, now
		return
	}
	t.current = append(t.current, Outage{cause, detail, now, now})
}

// Current returns the outages that have not ended, the oldest first.
func (t *Outages) Current(now time.Time) []Outage {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropEnded(now)
	return slices.Clone(t.current)
}

func (t *Outages) dropEnded(now time.Time) {
	t.current = slices.DeleteFunc(t.current, func(o Outage) bool { return now.Sub(o.latest).Abs() >= quietTime })
}

// IndexOfOutage returns the place of the outage with a cause, or -1.
func IndexOfOutage(outages []Outage, cause transport.Outage) int {
	return slices.IndexFunc(outages, func(o Outage) bool { return o.Cause == cause })
}
