package scheduler

const (
	// After maxContradictions, a Retry-After counts as any other refusal for randomPeriods times
	// memory. A limit that drops causes one contradiction.
	maxContradictions = 2
	randomPeriods     = 6
)

// pauses tells whether a receiver's Retry-After follows from a limit. The accepted rate between two
// pauses is a lower bound of any limit, so a refusal below that rate contradicts the limit.
type pauses struct {
	accepted       float32 // the highest such rate since the last contradiction
	contradictions uint8
	random         uint8 // for how many more expiries Retry-After is taken to be random
}

func (s *pauses) expire() { *s = pauses{random: max(s.random, 1) - 1} }

// isPauseEvidence reports whether a refusal with Retry-After is evidence of a limit by itself. It is
// not at a URL that keeps up with its traffic, nor if lower paces have failed to prevent such refusals.
// The pause is obeyed either way.
func (p *pacer) isPauseEvidence(now Time, r *result) bool {
	s := &p.pauses
	if s.random > 0 || p.keepsUp(r) {
		return false
	}
	switch {
	case p.pace == 0:
	case p.pace < s.accepted:
		s.accepted = 0
		s.contradictions++
	case p.afterPause:
		s.accepted = max(s.accepted, float32(p.total)/(p.lasted(now)+r.retryAfter))
	}
	if s.contradictions < maxContradictions {
		return true
	}
	*s = pauses{random: randomPeriods}
	p.pace, p.learnedAt = 0, now
	p.begin(climbing, now)
	return false
}

// countAsPlainRefusal learns from a refusal whose Retry-After is no evidence. The rates are measured
// anew from the end of the pause.
func (p *pacer) countAsPlainRefusal(now Time, r result) {
	end := now + milliseconds(r.retryAfter)
	r.retryAfter = 0
	p.count(&r)
	p.judge(now, &r)
	p.since, p.offered, p.total, p.failed = end, meter{}, 0, 0
}
