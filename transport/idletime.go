package transport

import "time"

const (
	lessonMemory = 10 * time.Minute

	// minLearnedIdle is the shortest idle time that is learned. A connection that ends sooner has
	// probably ended for another reason.
	minLearnedIdle = time.Second

	// A connection lingers once it has been idle for lingerAfter, which few address translators are quicker
	// than. It may do so only if an ackWatch can see that one has dropped it. TCP keep-alive then prevents
	// most drops, and a full pool closes such connections first.
	lingerAfter = time.Minute

	// minLingerTimeout is the shortest timeout of a request that uses such a connection. It leaves time to
	// notice a drop, and to send the request again.
	minLingerTimeout = 5 * ackWait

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
	began   time.Time     // the origin of the lessons' times
	lessons hostMemo[lessons]
}

// lessons are the idle times learned about one destination.
type lessons struct{ closesAt, limit lesson }

// A lesson has no time.Time, which has a pointer.
type lesson struct {
	idle  time.Duration // 0: nothing was learned
	until time.Duration // since idleTimes.began
}

func newIdleTimes(longest time.Duration) *idleTimes {
	return &idleTimes{longest: longest, began: time.Now()}
}

func (t *idleTimes) newLesson(idle time.Duration, now time.Time) lesson {
	return lesson{idle, now.Sub(t.began) + lessonMemory}
}

// applies reports whether l was learned, and has not expired by now.
func (t *idleTimes) applies(l lesson, now time.Time) bool {
	return l.idle > 0 && now.Sub(t.began) < l.until
}

// announcedIdle returns how long to keep a connection whose receiver has announced a timeout. The
// value 0 stands for less than a second, which is enough for a busy connection.
func announcedIdle(seconds int64) time.Duration {
	const day = 24 * 60 * 60
	timeout := time.Duration(min(seconds, day)) * time.Second
	return max(timeout-min(timeout/4, time.Second), busyIdle)
}

// ownLimit returns how long c may be idle, whatever its receiver does.
func (t *idleTimes) ownLimit(c *conn) time.Duration {
	if c.mayLinger {
		return t.longest
	}
	return min(t.longest, lingerAfter)
}

// longestFor returns how long c may be idle, by ownLimit and by its receiver's announcement.
func (t *idleTimes) longestFor(c *conn) time.Duration {
	if c.announced > 0 {
		return min(c.announced, t.ownLimit(c))
	}
	return t.ownLimit(c)
}

// limit returns how long c may be idle.
func (t *idleTimes) limit(c *conn, now time.Time) time.Duration {
	if l := t.lessons.get(c.dest).limit; t.applies(l, now) {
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
	l := t.lessons.get(c.dest)
	crosses := idle > l.closesAt.idle-c.roundTrip-closeMargin && idle < l.closesAt.idle+closeMargin
	return !(crosses && t.applies(l.closesAt, now)) && !(idle >= l.limit.idle && t.applies(l.limit, now))
}

// noteClosed learns from an idle connection that was found closed. The kernel knows when the close
// arrived. HTTP/2 needs no lesson, because it reports a request that crossed the close.
func (t *idleTimes) noteClosed(c *conn, now time.Time) {
	if c.http2 != nil {
		return
	}
	state, ok := c.socket.acks()
	if idle := now.Sub(c.idle) - state.sinceLast; ok && idle >= minLearnedIdle-closeMargin {
		t.lessons.change(c.dest, func(l lessons) lessons { return lessons{t.newLesson(idle, now), l.limit} })
	}
}

// shorten limits the idle time of d's connections, after one has lost a request.
func (t *idleTimes) shorten(d destination, limit time.Duration, now time.Time) {
	if limit >= minLearnedIdle {
		t.lessons.change(d, func(l lessons) lessons { return lessons{l.closesAt, t.newLesson(limit, now)} })
	}
}
