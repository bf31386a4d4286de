package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	lessonHosts  = 32768 // destinations in idleTimes
	lessonMemory = 10 * time.Minute

	// minLearnedIdle is the shortest idle time that is learned. A connection that ends sooner has
	// probably ended for another reason.
	minLearnedIdle = time.Second

	// closeMargin allows for the imprecision of a receiver's timer.
	closeMargin = 250 * time.Millisecond
)

// idleTimes decides after how much idle time a connection may still be used. It learns from the
// way in which a destination's connections end.
//
// A close that arrives on an idle connection is harmless, unless a request crosses it. So only the
// moment of that close is avoided, and a receiver that starts to keep connections longer gains
// immediately. A lost request shows that connections can end unnoticed, and sets a limit. Both
// lessons expire after lessonMemory.
type idleTimes struct {
	longest time.Duration // Options.IdleConnDuration

	mu      sync.Mutex
	lessons *simplelru.LRU[destination, lessons]
}

// lessons are the idle times learned about one destination.
type lessons struct{ closesAt, limit lesson }

type lesson struct {
	idle  time.Duration
	until time.Time
}

func newIdleTimes(longest time.Duration) *idleTimes {
	return &idleTimes{longest: longest, lessons: newLRU[destination, lessons](lessonHosts)}
}

// announcedIdle returns how long to keep a connection whose receiver has announced a timeout. The
// value 0 stands for less than a second, which is enough for a busy connection.
func announcedIdle(seconds int64) time.Duration {
	const day = 24 * 60 * 60
	timeout := time.Duration(min(seconds, day)) * time.Second
	return max(timeout-min(timeout/4, time.Second), busyIdle)
}

// longestFor returns how long c may be idle, by the option and by its receiver's announcement.
func (t *idleTimes) longestFor(c *conn) time.Duration {
	if c.announced > 0 {
		return min(c.announced, t.longest)
	}
	return t.longest
}

// limit returns how long c may be idle.
func (t *idleTimes) limit(c *conn, now time.Time) time.Duration {
	if l := t.get(c.dest).limit; now.Before(l.until) {
		return min(l.idle, t.longestFor(c))
	}
	return t.longestFor(c)
}

// allows reports whether a request may be sent on the idle connection c at now.
func (t *idleTimes) allows(c *conn, now time.Time) bool {
	idle := now.Sub(c.idle)
	if idle >= t.longestFor(c) {
		return false
	}
	if idle < minLearnedIdle-closeMargin {
		return true
	}
	l := t.get(c.dest)
	crosses := idle > l.closesAt.idle-c.roundTrip-closeMargin && idle < l.closesAt.idle+closeMargin
	return !(crosses && now.Before(l.closesAt.until)) && !(idle >= l.limit.idle && now.Before(l.limit.until))
}

// noteClosed learns from an idle connection that was found closed. The kernel knows when the close
// arrived. HTTP/2 needs no lesson, because it reports a request that crossed the close.
func (t *idleTimes) noteClosed(c *conn, now time.Time) {
	if c.http2 != nil {
		return
	}
	state, ok := c.socket.acks()
	if idle := now.Sub(c.idle) - state.sinceLast; ok && idle >= minLearnedIdle-closeMargin {
		t.change(c.dest, func(l *lessons) { l.closesAt = lesson{idle, now.Add(lessonMemory)} })
	}
}

// shorten limits the idle time of d's connections, after one has lost a request.
func (t *idleTimes) shorten(d destination, limit time.Duration, now time.Time) {
	if limit >= minLearnedIdle {
		t.change(d, func(l *lessons) { l.limit = lesson{limit, now.Add(lessonMemory)} })
	}
}

func (t *idleTimes) get(d destination) lessons {
	t.mu.Lock()
	defer t.mu.Unlock()
	l, _ := t.lessons.Get(d)
	return l
}

func (t *idleTimes) change(d destination, change func(*lessons)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l, _ := t.lessons.Get(d)
	change(&l)
	t.lessons.Add(d, l)
}
