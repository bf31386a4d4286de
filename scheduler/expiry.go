package scheduler

// What a pacer has learned expires after memory without new evidence. A real limit renews the
// evidence in time, because no level is held for over maxHolding, and no trial lasts over maxTrial.
const (
	memory     = 50_000 // ms; a burst that comes a minute after a short Retry-After finds no pace
	maxHolding = 25_000 // ms
	maxTrial   = 8000   // ms
)

// isExpired reports whether the evidence for the pace is too old. Raises that a backlog uses continue
// until they double the pace. Dropping a low pace instead would flood a receiver that still has a limit.
func (p *pacer) isExpired(now Time) bool {
	if now-p.learnedAt < memory || p.off {
		return false
	}
	isUsed := p.pace > 0 && float32(p.total+1) >= 0.8*p.pace*p.lasted(now)
	return p.phase != raising || !isUsed || p.step >= 1
}

// expire forgets an expired pace, and the failures that were counted toward a new one. The window
// stays, because successes widen it again.
func (p *pacer) expire(now Time) {
	if !p.isExpired(now) {
		return
	}
	failsAsBefore := p.phase == climbing && float32(p.failed) > p.chance/2*float32(p.total)
	if !failsAsBefore {
		p.chance = 0
	}
	p.pace, p.retryAfter, p.refusedRaises, p.assumeLimit, p.shortRun = 0, 0, 0, false, run{}
	p.pauses.expire()
	p.learnedAt = now
	p.begin(climbing, now)
}
