package scheduler

import "math"

const (
	// A success is slow if it takes over slowSuccess, and over slowFactor times the receiver's usual
	// time. Without this, a receiver that slows down under load gives 57 % of its capacity.
	slowFactor  = 2
	slowSuccess = 0.1 // s
	// slowLead is by how many the slow successes must outnumber the others to suggest a queue. An
	// average would not do, because a single outlier can double it.
	slowLead = 8
	// Half the window halves the latency of a queue, and leaves other latency as it is. easedLatency
	// lies between the two.
	easedLatency = 0.75

	// A success was overtaken if the one before it began within the last 1/overtakeFactor of its time.
	// That is common if the receiver's own times vary, and all but impossible behind a queue.
	overtakeFactor = 4
)

// queueing estimates from the latency of successes whether attempts wait in a queue at the receiver.
// A queue brings no more successes, and its attempts may time out and be run twice.
type queueing struct {
	latency    float32 // average, in seconds
	recent     float32 // the same over fewer successes
	last       float32 // of the latest success
	minLatency float32 // the lowest average, which is taken for the time without a queue
	served     float32 // successes within the last minLatency: the attempts that are worked on concurrently
	lead       uint8   // slow successes minus the others, from 0 to slowLead
}

// observe adds a success that came passed after the one before.
func (q *queueing) observe(passed Time, window float32, r *result) {
	if q.latency == 0 {
		q.latency, q.recent, q.minLatency = r.latency, r.latency, r.latency
	}
	q.latency += (r.latency - q.latency) / averageOver
	q.recent += (r.latency - q.recent) / (slowLead / 2)
	q.minLatency = min(q.minLatency, q.latency)
	// The first successes of varied times are the fastest of many, so their average is far too low.
	wasOvertaken := overtakeFactor*(q.last+float32(passed)/1000) < r.latency && q.last > 0
	if r.expectsLong || wasOvertaken {
		q.minLatency, q.lead = q.latency, 0
	}
	q.last = r.latency
	q.served = 1 + q.served*max(0, 1-float32(passed)/max(1000*q.minLatency, 1))

	if !r.expectsLong && r.latency > slowSuccess && r.latency > slowFactor*q.minLatency {
		q.lead = min(q.lead+1, leadAt(window))
	} else if q.lead > 0 {
		q.lead--
	}
}

// slow reports whether most successes take much longer than they did with fewer in flight.
func (p *pacer) slow() bool { return p.lead >= leadAt(p.window) }

// leadAt returns the lead that suggests a queue. A wide window has more successes, and so more
// runs of slow ones by chance.
func leadAt(window float32) uint8 { return uint8(min(max(slowLead, window), math.MaxUint8-1)) }

// widest returns how wide a success lets the window become: slowFactor times the attempts that the
// receiver works on, so that a queue at most doubles the latency. A success within stallTime is far
// from any timeout, and sets no such bound. Requests that take over a third of their timeout can still time out.
func (p *pacer) widest(r *result) float32 {
	if r.expectsLong || milliseconds(r.latency) < stallTime {
		return r.maxInFlight
	}
	return min(max(p.window, slowFactor*p.served), r.maxInFlight)
}

// ease halves the window of a destination that has become slow, on trial.
func (p *pacer) ease(now Time) {
	p.before, p.latencyBefore, p.learnedAt = p.level, p.recent, now
	p.window = max(p.window/2, 1)
	p.begin(easing, now)
}

// judgeEasing keeps half the window if that has shortened the latency, and so has cost little
// throughput. Otherwise the receiver has become slower for another reason.
func (p *pacer) judgeEasing(now Time) {
	if p.total-p.failed < slowLead {
		return
	}
	p.step, p.lead, p.learnedAt = 0, 0, now
	if p.recent < easedLatency*p.latencyBefore {
		p.begin(holding, now)
		return
	}
	p.level = p.before
	p.latency, p.minLatency = p.recent, p.recent
	p.begin(climbing, now)
}
