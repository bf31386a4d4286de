package scheduler

import "math"

// A rank is a new URL's precedence within its lane. Neither /password-reset nor /users/7/reset waits behind a
// backlog to /orders/N. After its first attempt, a URL takes turns with that backlog from another band. It can
// still wait after a restart, with an ordering key, and behind mixed routes or more than Options.URLs.
type rank uint8

const (
	rankInTurn  rank = iota // the oldest goes first
	rankPassing             // the backlog belongs to another route; see voteForRoute and lane.spares
	rankFixed               // its path has no id
)

// rankStep separates the tags of two ranks. It is far above any due time.
const rankStep = 1 << 60

// notePath records what an added item says about its URL's path.
func (u *url) notePath(it Item) {
	switch {
	case u.hash == 0: // the shared queue has many paths
	case it.FixedPath:
		u.rank = rankFixed
	case it.Route != 0:
		u.route = it.Route
	}
}

// rankOffset returns what a URL's rank adds to its tag in bandUnknown.
func (u *url) rankOffset(l *lane) int64 {
	r := u.rank
	if r == rankInTurn && l.spares(u.route) {
		r = rankPassing // only until the route's first 429
	}
	return int64(rankFixed-r) * rankStep
}

// voteForRoute counts a new URL's route, and reports whether the backlog is a bulk to another route.
//
// The count is a majority vote in which other routes weigh double, and the lead never exceeds the backlog.
// A route is the bulk while it leads by half of the backlog. So mixed routes keep their order, and the vote lets
// at most a third of the URLs pass in the long run. URLs that were read from disk have route 0. Such a URL
// does not pass, and no URL passes a bulk of them, because the route may be the same.
func (t *urlTurns) voteForRoute(route uint8, backlog int) bool {
	t.bulkLead = min(t.bulkLead, uint16(min(backlog, math.MaxUint16-1)))
	if t.bulkLead == 0 || route == t.bulkRoute {
		t.bulkRoute = route
		t.bulkLead++
		return false
	}
	t.bulkLead -= min(t.bulkLead, 2)
	return route != 0 && t.bulkRoute != 0 && 2*int(t.bulkLead) > backlog
}
