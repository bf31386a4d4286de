package transport

import "math/rand/v2"

const (
	// evictionSamples is the number of connections among which a full pool chooses one to close.
	evictionSamples = 16

	// poolShares divides a full pool. A destination or owner with more than one part makes space first.
	poolShares = 64
)

// victimLocked chooses the connection to close because newest does not fit, or a dial if it is nil.
//
// Fairness comes first: of a sample, the largest excess over a part of the pool decides. Next, a
// connection that has carried only one request goes before one that was used again, so that hosts
// with a webhook an hour do not push out those with one a second. Among the former the choice is
// random: the oldest would leave no reuse at all when more hosts than fit take turns.
func (p *pool) victimLocked(newest *conn) *conn {
	var victim *conn
	largest := -1
	for range evictionSamples {
		c := p.slots[rand.IntN(len(p.slots))].conn
		excess, oldest := p.excessLocked(c), c.stack.conns[0]
		winsTie := excess == largest && victim.proven && (!oldest.proven || oldest.idle.Before(victim.idle))
		if excess > largest || winsTie {
			victim, largest = oldest, excess
		}
	}
	if newest != nil && newest.stack != nil && p.excessLocked(newest) > largest {
		return newest.stack.conns[0]
	}
	return victim
}

// excessLocked returns the weight that c's destination and its owner have beyond one part of the pool.
// It is a sum, so that a greedy destination also stands out among the destinations of one owner.
func (p *pool) excessLocked(c *conn) int {
	part := len(p.slots) / poolShares
	return max(c.stack.weight-part, 0) + max(p.owners[c.owner]-part, 0)
}
