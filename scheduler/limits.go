package scheduler

// LaneLimits are the configured limits of a lane or URL. They cap the adaptive limits.
type LaneLimits struct {
	Parallelism int     // maximum attempts in flight; 0: Options.LaneConcurrency
	Rate        float64 // maximum starts per second; 0: unlimited
	Paused      bool    // nothing is started
}

// normalized returns l with invalid values replaced by zero.
func (l LaneLimits) normalized() LaneLimits {
	if !(l.Rate > 0) { // also true for NaN
		l.Rate = 0
	}
	l.Parallelism = max(l.Parallelism, 0)
	return l
}

// limits enforces the configured rate of a lane or URL.
type limits struct {
	set  LaneLimits
	gate gate
}

func (l *limits) heldUntil(now Time) Time { return l.gate.opensAt(now, l.set.Rate) }

func (l *limits) attemptStarted(now Time) { l.gate.started(now, l.set.Rate, paceBurst) }

// change replaces the configured limits. Lifting a pause begins a slow start.
func (l *limits) change(set LaneLimits, c *control, now Time) {
	if l.set.Paused && !set.Paused {
		c.resumed(now)
	}
	l.set = set
}

// keepLimits stores set in m, or deletes the entry if set is zero.
func keepLimits(m map[LaneKey]LaneLimits, k LaneKey, set LaneLimits) {
	if set == (LaneLimits{}) {
		delete(m, k)
	} else {
		m[k] = set
	}
}

// SetLimits configures a lane's limits, which persist even without traffic. The zero value removes
// them. Lifting a pause begins a slow start.
func (s *Scheduler) SetLimits(k LaneKey, set LaneLimits, now Time) {
	s.now = now
	set = set.normalized()
	keepLimits(s.limits, k, set)
	r, ok := s.byKey[k]
	if !ok {
		return
	}
	l := s.lanes.at(r)
	l.limits.change(set, &l.control, now)
	s.refreshURLs(r, l)
	if l.account != 0 {
		s.refreshLane(r, l)
	}
}

// SetURLLimits is like SetLimits for one URL, in all lanes of the account. It scans all URLs.
func (s *Scheduler) SetURLLimits(account, hash uint64, set LaneLimits, now Time) {
	s.now = now
	set = set.normalized()
	key := LaneKey{account, hash}
	if s.urlLimits[key] == set {
		return
	}
	keepLimits(s.urlLimits, key, set)
	s.eachURL(account, func(r urlRef, u *url) {
		if u.hash != hash {
			return
		}
		u.limits.change(set, &u.control, now)
		s.refresh(r, u)
	})
}
