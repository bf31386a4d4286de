package scheduler

const (
	// maxBucketPause is the longest Retry-After that is taken to come from a token bucket. Longer
	// ones mostly end a fixed window.
	maxBucketPause = 4 // s
	// minRun is the fewest accepted attempts from which a rate is estimated.
	minRun = 4
	// smallBucket is the size that is assumed after one run, in seconds of the rate. A guess that is
	// too high ends in a second run, which gives the rate.
	smallBucket = 0.08
	// A bucket's rate counts as known if its bounds are within a factor of maxSpread. It then gets
	// bucketShare of their mean.
	maxSpread   = 1.4
	bucketShare = 0.985
	// Otherwise the upper bound is held for measureTime, which yields closer bounds.
	measureTime = 2 // s
)

// A run is the accepted attempts from the start of traffic, or the end of a Retry-After, to the
// refusal that brings the next Retry-After.
type run struct{ attempts, seconds float32 }

// runUntil returns the run from since to the refusal r.
func (p *pacer) runUntil(r *result, since Time) run {
	return run{float32(p.total - 1), float32(max(r.begun-since, 1)) / 1000}
}

// countOvertaken adds a success to the short run if that run's refusal has overtaken it.
func (p *pacer) countOvertaken(r *result) {
	if r.ok && p.phase == checking && p.afterPause && p.shortRun != (run{}) {
		p.shortRun.attempts++
	}
}

// offered is an upper bound of a token bucket's rate.
func (r run) offered() float32 { return (r.attempts + 1) / r.seconds }

// accepted is a lower bound of a token bucket's rate, and equals it if the bucket is too large to
// fill during the pause of pause seconds.
func (r run) accepted(pause float32) float32 { return r.attempts / (pause + r.seconds) }

// rateAfter returns bounds of a token bucket's rate, from this run and a shorter one. Both have used
// what the bucket held at their start, so the extra attempts show the rate.
func (r run) rateAfter(shorter run, pause float32) (low, high float32) {
	extra, longer := r.attempts-shorter.attempts, r.seconds-shorter.seconds
	uncertain := 1 + r.offered()*tickMs/1000 // the wheel starts attempts in groups
	return max(r.accepted(pause), (extra-uncertain)/longer), max(r.accepted(pause), (extra+uncertain)/longer)
}

// measureBucket sets the level after a refusal with a short Retry-After, and reports whether it
// could. Each such refusal costs a pause, so a search by cuts and raises would lose many seconds.
func (p *pacer) measureBucket(now Time, r *result) bool {
	if p.total <= minRun {
		return false
	}
	if p.phase == climbing && p.pace == 0 && p.offered.last == 0 { // the first burst
		p.before = p.level
		p.guessRate(now, r, p.runUntil(r, p.offered.since))
		return true
	}
	if !p.afterPause {
		return false
	}
	this := p.runUntil(r, p.since)
	if p.shortRun == (run{}) || this.seconds < 1.3*p.shortRun.seconds {
		if p.phase == holding {
			p.shortRun = this
			return false
		}
		p.guessRate(now, r, this)
		return true
	}
	if r.latency < p.latency { // the refusal has overtaken successes
		this.attempts += float32(r.inFlight) * (1 - r.latency/p.latency)
	}
	low, high := this.rateAfter(p.shortRun, r.retryAfter)
	if high > this.offered() || p.phase == holding && high < 0.6*p.pace {
		return false // it is no token bucket, or the run had too few deliveries to keep it empty
	}
	pace, lasting := bucketShare*(low+high)/2, pauseShare*r.retryAfter
	switch {
	case high == this.accepted(r.retryAfter) && this.seconds < r.retryAfter:
		// The longer run has gained nothing, as in a fixed window that lasts as long as the pause.
		pace = bucketShare * this.attempts / r.retryAfter
	case high > maxSpread*low:
		pace, lasting = high, measureTime
	case p.shortRun.attempts > pace*r.retryAfter:
		lasting = measureTime // a bucket this large loses nothing in a pause, so raises are free
	}
	p.pace = max(pace, minPace)
	p.window = min(max(p.window, 2*p.pace*p.latency+1), r.maxInFlight)
	p.proven, p.step = p.level, 0
	p.refusedRaises = p.refusalsToHold(lasting)
	p.begin(holding, now+milliseconds(r.retryAfter))
	p.learnedAt = p.since
	return true
}

// guessRate cuts the pace after a single run, which cannot tell a bucket's rate from its size.
func (p *pacer) guessRate(now Time, r *result, this run) {
	window := p.window
	p.cut(now, r)
	guess := this.attempts / (this.seconds + smallBucket)
	p.level, p.shortRun, p.largeCut = level{max(guess, minPace), window}, this, true
	p.proven = p.level
}
