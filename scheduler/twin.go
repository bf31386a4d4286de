package scheduler

// A laneID names one of the two lanes that a LaneKey can have: for its paced items, or for its
// unpaced ones. Each is the other's twin.
//
// Twins read the same disk queue with their own cursors, and have their own URLs. So nothing that
// delays the paced lane reaches the unpaced one. They share what is configured: pauses and quotas
// are kept by key, and this file makes both count against one rate and one parallelism.
type laneID struct {
	LaneKey
	unpaced bool
}

func (l *lane) id() laneID { return laneID{l.key, l.isUnpaced()} }

// url returns the key of one of the lane's URLs.
func (k laneID) url(hash uint64) urlKey { return urlKey{k.LaneKey, hash, k.unpaced} }

func (k laneID) twin() laneID { return laneID{k.LaneKey, !k.unpaced} }

// lanesOf returns the lanes of a key. The first is 0 only if there is none, and is the paced one of twins.
func (g *registry) lanesOf(k LaneKey) (first, second laneRef) {
	if r, ok := g.byKey[laneID{k, false}]; ok {
		return r, g.lanes.at(r).twin
	}
	return g.byKey[laneID{k, true}], 0
}

// eachLane calls fn with the lanes of a key. fn may remove them.
func (g *registry) eachLane(k LaneKey, fn func(r laneRef, l *lane)) {
	for _, unpaced := range [...]bool{false, true} {
		if r, ok := g.byKey[laneID{k, unpaced}]; ok {
			fn(r, g.lanes.at(r))
		}
	}
}

// twinURL returns the same URL in the lane's twin if they share configured limits, or 0.
func (g *registry) twinURL(u *url, l *lane) urlRef {
	if l.twin == 0 || u.limits.set == (LaneLimits{}) {
		return 0
	}
	return g.byURL[l.id().twin().url(u.hash)]
}

// shareRates passes a start or a refund on to the twins of a URL and its lane. Next notices that
// they must wait.
func (g *registry) shareRates(u *url, l *lane) {
	if l.twin == 0 {
		return
	}
	g.lanes.at(l.twin).limits.gate = l.limits.gate
	if r := g.twinURL(u, l); r != 0 {
		g.urls.at(r).limits.gate = u.limits.gate
	}
}

// refreshTwins refreshes the twins of a URL and its lane, whose share of a parallelism may have
// changed. Either may be 0, or have been removed.
func (s *Scheduler) refreshTwins(ur urlRef, lr laneRef) {
	if u := s.urls.at(ur); u.lane != 0 {
		s.refreshURL(ur, u)
	}
	if l := s.lanes.at(lr); l.account != 0 {
		s.refreshLane(lr, l)
	}
}

// countActive updates activeKeys after a change to the lane's numbers of URLs.
func (g *registry) countActive(l *lane) {
	is := l.idle < l.urls
	if !g.lanes.at(l.twin).isActive {
		g.activeKeys += int(b2i(is) - b2i(l.isActive))
	}
	l.isActive = is
}

// addUnpaced adds the view o of an unpaced lane or URL to the view v of its twin. The breaker, the pace
// and the Retry-After of v are not changed.
func (v *LaneView) addUnpaced(o *LaneView) {
	if o.Waits && (!v.Waits || o.OldestDue < v.OldestDue) {
		v.Waits, v.OldestDue, v.Reason, v.HeldBy, v.HasQuota, v.Crowding = true, o.OldestDue, o.Reason, o.HeldBy, o.HasQuota, o.Crowding
		v.LacksSlots = o.LacksSlots
	}
	if o.Successes+o.Failures > v.Successes+v.Failures {
		v.P50, v.P99, v.Slow = o.P50, o.P99, o.Slow
	}
	if o.FailingSince != 0 {
		v.FailingSince = earliest(v.FailingSince, o.FailingSince)
	}
	v.InMemory, v.Held, v.InFlight, v.Long = v.InMemory+o.InMemory, v.Held+o.Held, v.InFlight+o.InFlight, v.Long+o.Long
	v.Successes, v.Failures, v.Throughput = v.Successes+o.Successes, v.Failures+o.Failures, v.Throughput+o.Throughput
	v.HasFutileRetries = v.HasFutileRetries || o.HasFutileRetries
	v.URLs, v.Ended = max(v.URLs, o.URLs), v.Ended+o.Ended
	if o.InFlight+o.Successes+o.Failures > 0 { // otherwise it may only be searching the disk queue
		v.Limit = max(v.Limit, o.Limit, v.InFlight)
	}
}
