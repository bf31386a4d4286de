package scheduler

// A Quota allows a number of starts in each period, without spacing them. A period begins with the
// first start after the previous one has ended. The zero Quota is none.
type Quota struct{ Starts, Seconds int32 }

// A QuotaUsage counts the starts in the latest period of a Quota.
type QuotaUsage struct {
	Period uint64 // its number, which orders usages whatever the clock does
	Since  Time
	Starts int32 // 0: no period has begun
}

// QuotaUsage returns the usage of a lane's quota. For a URL's, k is its account and hash, which must
// differ from the destinations of lanes with a quota. The period may have ended.
func (s *Scheduler) QuotaUsage(k LaneKey, now Time) QuotaUsage {
	s.now = now
	return s.usageOf(k)
}

// SetQuotaUsage replaces the usage of a configured quota, if used is of a later period. That restores
// a stored usage, or resets the present one.
func (s *Scheduler) SetQuotaUsage(k LaneKey, used QuotaUsage, now Time) {
	s.now = now
	if used.Period <= s.usages[k].Period || !s.hasQuota(k) {
		return
	}
	s.usages[k] = used
	s.eachLane(k, s.refreshLane)
	if s.urlLimits[k].Quota != (Quota{}) {
		s.eachURL(k.Account, func(r urlRef, u *url) {
			if u.hash == k.Destination {
				s.refresh(r, u)
			}
		})
	}
}

func (g *registry) hasQuota(k LaneKey) bool {
	return g.limits[k].Quota != Quota{} || g.urlLimits[k].Quota != Quota{}
}

// dropUnusedUsage forgets the usage of a quota that was removed.
func (g *registry) dropUnusedUsage(k LaneKey) {
	if !g.hasQuota(k) {
		delete(g.usages, k)
	}
}

func (g *registry) usageOf(k LaneKey) QuotaUsage {
	used := g.usages[k]
	if used.Since > g.now { // the clock was set back
		used.Since = g.now
		g.usages[k] = used
	}
	return used
}

// urlKeyOf returns the key of a URL's limits.
func (g *registry) urlKeyOf(u *url) LaneKey { return LaneKey{g.lanes.at(u.lane).key.Account, u.hash} }

// quotaHeldUntil returns the end of the period if q is used up, and otherwise 0.
func (g *registry) quotaHeldUntil(k LaneKey, q Quota) Time {
	if q.Starts == 0 {
		return 0
	}
	if used := g.usageOf(k); used.Starts >= q.Starts {
		return used.Since + Time(q.Seconds)*1000
	}
	return 0
}

// urlQuotaHeldUntil is quotaHeldUntil for a URL.
func (g *registry) urlQuotaHeldUntil(u *url) Time {
	if u.limits.set.Quota.Starts == 0 {
		return 0
	}
	return g.quotaHeldUntil(g.urlKeyOf(u), u.limits.set.Quota)
}

// useQuota counts a start against q, and reports whether that is a quota.
func (g *registry) useQuota(k LaneKey, q Quota) bool {
	if q.Starts == 0 {
		return false
	}
	used := g.usageOf(k)
	if used.Starts == 0 || g.now >= used.Since+Time(q.Seconds)*1000 {
		used = QuotaUsage{Period: used.Period + 1, Since: g.now}
	}
	used.Starts++
	g.usages[k] = used
	return true
}

// refundQuota undoes the start at begun, if the present period has counted it.
func (g *registry) refundQuota(k LaneKey, q Quota, begun Time) {
	if q.Starts == 0 {
		return
	}
	if used := g.usageOf(k); used.Starts > 0 && begun >= used.Since {
		used.Starts--
		g.usages[k] = used
	}
}
