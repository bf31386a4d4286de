package polls

import (
	"maps"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
)

// leases has the pages that consumers were given. There is at most one for each consumer. Under the
// empty name, it has the last iterator of an endpoint's callers without a consumer.
type leases struct {
	mu      sync.Mutex
	held    map[consumerKey]lease
	sweepAt int // the size at which expired leases are dropped
}

type lease struct {
	last         fanout.Position // its confirmation ends the lease
	term         uint64          // another leader may have moved or deleted the consumer since
	since, until time.Time
}

// isLive is false too if the clock was set back, so that a wrong clock stalls no consumer.
func (l *lease) isLive(term uint64, now time.Time) bool {
	return l.term == term && !now.Before(l.since) && now.Before(l.until)
}

func (ls *leases) get(key consumerKey, c *core.Core) (l lease, isLive bool) {
	ls.mu.Lock()
	l = ls.held[key]
	ls.mu.Unlock()
	return l, l.isLive(c.Term(), c.Now())
}

func (ls *leases) take(key consumerKey, last fanout.Position, c *core.Core, d time.Duration) {
	term, now := c.Term(), c.Now()
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.held == nil {
		ls.held = make(map[consumerKey]lease)
	}
	if len(ls.held) >= ls.sweepAt {
		maps.DeleteFunc(ls.held, func(_ consumerKey, l lease) bool { return l.term != term || now.After(l.until) })
		ls.sweepAt = 2*len(ls.held) + 64
	}
	ls.held[key] = lease{last, term, now, now.Add(d)}
}

func (ls *leases) end(key consumerKey) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	delete(ls.held, key)
}
