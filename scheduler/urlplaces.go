package scheduler

// isFull reports whether a lane with this number of URLs has no place for another.
//
// Far URLs, whose first item is due much later, count for at most half of the places. So reminders for
// tomorrow leave the other half to today's work. The far URLs beyond that half keep their state too, because
// an item on disk is late if the shared cursor must first pass a backlog. leaveFar bounds their number.
func (g *registry) isFull(l *lane, urls int32) bool {
	return int(urls) >= g.opts.URLs && int(urls-l.far) >= g.opts.URLs/2
}

// hasPlace reports whether a new URL of the lane gets its own state. A URL with configured limits always
// does, because the shared queue would ignore them.
func (g *registry) hasPlace(l *lane, hash uint64) bool {
	return !g.isFull(l, l.urls-l.idle) || g.urlLimits[LaneKey{l.key.Account, hash}] != LaneLimits{}
}

// setFar updates the lane's count of far URLs.
func (l *lane) setFar(u *url, isFar bool) {
	l.far += b2i(isFar) - b2i(u.isFar)
	u.isFar = isFar
}

// forgetIdleURLs evicts idle URLs while the lane is full. Each call examines a few URLs, starting where
// the previous call stopped. It keeps a URL whose next attempt would have to wait.
func (g *registry) forgetIdleURLs(l *lane) {
	for examined := 0; examined < 16 && g.isFull(l, l.urls); examined++ {
		if l.hand == 0 {
			l.hand = l.firstURL
		}
		r := l.hand
		u := g.urls.at(r)
		l.hand = u.next
		if u.isIdle && u.hash != 0 && u.breaker.state == Closed && max(u.holdUntil, u.limits.heldUntil(g.now)) <= g.now {
			g.removeURL(r, u)
		}
	}
}
