package transport

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// evictionSamples is the number of connections among which a full pool chooses one to close.
	evictionSamples = 16

	// poolShares divides a full pool. A destination or owner with more than one part makes space first.
	poolShares = 64
)

// trim removes and returns the connections that exceed a bound of the pool, after newest was added.
func (p *pool) trim(newest *conn) (evicted []*conn) {
	if !p.hasTooManyHosts() && !p.hasTooManyConns() {
		return nil
	}
	p.evicting.Lock()
	defer p.evicting.Unlock()
	for p.hasTooManyHosts() {
		evicted = append(evicted, p.shardOfOldestHost().evictOldestHosts(1)...)
	}
	for p.hasTooManyConns() {
		if c := p.evictOne(newest); c != nil {
			evicted = append(evicted, c)
		}
	}
	return evicted
}

func (p *pool) hasTooManyHosts() bool { return p.hosts.Load() > p.maxHosts }

func (p *pool) hasTooManyConns() bool {
	return p.idle.Load() > p.idleConns || p.bytes.Load() > p.maxBytes
}

// shardOfOldestHost returns the shard that has the least recently used destination.
func (p *pool) shardOfOldestHost() *poolShard {
	oldest, returned := &p.shards[0], time.Time{}
	for i := range p.shards {
		s := &p.shards[i]
		s.mu.Lock()
		if _, stack, ok := s.stacks.GetOldest(); ok && (returned.IsZero() || stack.returned.Before(returned)) {
			oldest, returned = s, stack.returned
		}
		s.mu.Unlock()
	}
	return oldest
}

// evictOne removes and returns a connection, because newest does not fit, or a dial if newest is nil.
// It returns nil if an attempt has taken the chosen connection meanwhile.
func (p *pool) evictOne(newest *conn) *conn {
	c := p.chooseVictim(newest).conn
	if c == nil {
		return nil
	}
	s := p.shardOf(c.dest)
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.stack == nil {
		return nil
	}
	return s.evictLocked(c)
}

// A victim is a connection that could be evicted, with copies of the facts that its shard guards.
type victim struct {
	conn            *conn
	excess          int
	proven, lingers bool
	idle            time.Time
}

// noVictim has less excess than any connection.
var noVictim = victim{excess: -1}

// chooseVictim chooses the connection for evictOne, from all shards.
//
// Fairness comes first: of a sample, the largest excess over a part of the pool decides. Next, a
// connection that lingers goes first, and one that has carried only one request goes before one that was used again, so that hosts
// with a webhook an hour do not push out those with one a second. Among the former the choice is
// random: the oldest would leave no reuse at all when more hosts than fit take turns.
func (p *pool) chooseVictim(newest *conn) victim {
	// A shard is sampled in proportion to its size, because a greedy destination is in a single shard.
	var total int64
	var sums [shardCount]int64 // of the connections in each shard and those before it
	for i := range p.shards {
		total += p.shards[i].idle.Load()
		sums[i] = total
	}
	if total == 0 {
		return noVictim
	}
	chosen := noVictim
	for range evictionSamples {
		i, _ := slices.BinarySearch(sums[:], 1+rand.Int64N(total))
		v := p.shards[i].randomVictim()
		isLessUseful := v.lingers || chosen.proven && (!v.proven || v.idle.Before(chosen.idle))
		if v.excess > chosen.excess || v.excess == chosen.excess && !chosen.lingers && isLessUseful {
			chosen = v
		}
	}
	if newest != nil {
		s := p.shardOf(newest.dest)
		s.mu.Lock()
		defer s.mu.Unlock()
		if v := s.victimLocked(newest); v.excess > chosen.excess {
			return v
		}
	}
	return chosen
}

func (s *poolShard) randomVictim() victim {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.slots) == 0 {
		return noVictim
	}
	return s.victimLocked(s.slots[rand.IntN(len(s.slots))].conn)
}

// victimLocked returns the oldest connection of c's destination, if c is idle.
//
// Its excess is the weight that the destination and c's owner have beyond one part of the pool. That
// is a sum, so that a greedy destination also stands out among the destinations of one owner.
func (s *poolShard) victimLocked(c *conn) victim {
	if c.stack == nil {
		return noVictim
	}
	part := int(s.totals.idle.Load()) / poolShares
	excess := max(c.stack.weight-part, 0)
	if c.owner != 0 {
		excess += max(int(s.totals.weightOf(c.owner).Load())-part, 0)
	}
	oldest := c.stack.conns[0]
	return victim{conn: oldest, excess: excess, proven: oldest.proven, lingers: oldest.lingers, idle: oldest.idle}
}
