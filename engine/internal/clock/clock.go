package clock

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Hold is how long the system clock is doubted after a leap.
	Hold = time.Hour

	// Tolerance is the largest step of the system clock that is followed immediately.
	Tolerance = 10 * time.Second

	// MaxDowntime is the longest gap between two runs that is not taken for a leap. A clock that is earlier
	// than the last run is always taken for one. A new leader also doubts a clock that differs by more
	// than MaxDowntime from the previous leader's timestamps.
	MaxDowntime = 15 * time.Minute

	// maxLikelyDowntime is the longest gap that is more likely a stop than a wrong clock.
	maxLikelyDowntime = 31 * 24 * time.Hour
)

// The same in milliseconds, the unit of all numbers in this package.
const (
	holdMillis        = int64(Hold / time.Millisecond)
	toleranceMillis   = int64(Tolerance / time.Millisecond)
	maxDowntimeMillis = int64(MaxDowntime / time.Millisecond)
)

// noOffset is far from every real offset.
const noOffset = math.MinInt64 / 2

// A Clock is the engine's source of time. It is safe for concurrent use.
//
// It describes each time by its offset: its Unix milliseconds minus the elapsed milliseconds. The
// offset of a steady clock is constant.
type Clock struct {
	system  func() time.Time
	elapsed func() time.Duration
	start   time.Time // if both are the defaults; one reading of time.Now then has both

	agreed atomic.Int64            // own, or noOffset during a doubt; saves readers the lock
	future atomic.Pointer[setBack] // nil if no time was ahead of Now

	mu       sync.Mutex // guards the fields below
	own      int64      // offset of the own time
	last     int64      // offset of the system clock at the last observation
	downtime int64      // how far the own time may lag, because it was stopped

	doubting     bool
	sinceStart   bool  // the doubt began when the server started
	doubtedSince int64 // elapsed time of the last leap
	aheadFrom    int64 // the system clock's first reading in this doubt

	witnessed int64 // offset of the last time in the log, or noOffset
	anchored  bool  // the own time comes from a file, or was compared with the data
	adopted   bool  // the own time comes from a leap, and no entry of the log has agreed since

	wentBack bool // Now has gone back since the last Check
	leap     Leap // see Misplanned
	leaps    int  // counts the changes of leap
}

// New returns a Clock that trusts the system clock until it leaps. elapsed is a monotonic clock.
// Either may be nil for the operating system's.
func New(system func() time.Time, elapsed func() time.Duration) *Clock {
	c, start := &Clock{system: system, elapsed: elapsed, witnessed: noOffset}, time.Now()
	if system == nil {
		c.system = time.Now
	}
	if elapsed == nil {
		c.elapsed = func() time.Duration { return time.Since(start) }
	}
	if system == nil && elapsed == nil {
		c.start = start
	}
	c.own = c.system().UnixMilli() - c.elapsed().Milliseconds()
	c.last = c.own
	c.agreed.Store(c.own)
	return c
}

// Now returns the time for new data and for schedules.
func (c *Clock) Now() time.Time {
	system, lead := c.read()
	return minus(system, min(lead, 0))
}

// Trusted returns a time that has certainly been reached. It is never after Now.
func (c *Clock) Trusted() time.Time {
	system, lead := c.read()
	return minus(system, max(lead, 0))
}

// Lead returns how far a doubted system clock is ahead of the own time. It is negative if that
// clock is behind, and 0 if it is trusted.
func (c *Clock) Lead() time.Duration {
	system, lead := c.read()
	return system.Sub(minus(system, lead))
}

// MayHaveBeenOff reports whether the system clock is doubted only for a gap that a stop would explain.
func (c *Clock) MayHaveBeenOff() bool {
	lead := c.Lead()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sinceStart && lead > 0 && lead <= maxLikelyDowntime
}

// Passed reports whether a deadline in Unix milliseconds has passed by the system clock or the own
// time. That is certain if it has passed by both.
func (c *Clock) Passed(deadline int64) (passed, certain bool) {
	system, lead := c.read()
	return system.UnixMilli()-min(lead, 0) >= deadline, system.UnixMilli()-max(lead, 0) >= deadline
}

// minus subtracts milliseconds, which may be more than a Duration holds.
func minus(t time.Time, millis int64) time.Time {
	if millis == 0 {
		return t
	}
	return time.UnixMilli(t.UnixMilli() - millis)
}

// read returns the system clock's time, and its lead in milliseconds.
func (c *Clock) read() (system time.Time, lead int64) {
	var elapsed time.Duration
	system = c.system()
	if c.start.IsZero() {
		elapsed = c.elapsed()
	} else {
		elapsed = system.Sub(c.start)
	}
	if near(system.UnixMilli()-elapsed.Milliseconds(), c.agreed.Load()) {
		return system, 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.observe(), c.last - c.own
}

func near(a, b int64) bool { return max(a-b, b-a) <= toleranceMillis }

// observe reads the system clock, and begins or ends a doubt. c.mu must be held.
func (c *Clock) observe() time.Time {
	system, elapsed := c.system(), c.elapsed().Milliseconds()
	offset, nowWas, ownWas := system.UnixMilli()-elapsed, max(c.own, c.last), c.own
	from := c.aheadFrom
	switch lead := offset - c.own; {
	case lead >= -toleranceMillis && lead <= toleranceMillis+c.downtime:
		c.trust(offset)
	case !c.doubting || !near(offset, c.last):
		if c.last <= c.own || !c.doubting {
			c.aheadFrom = system.UnixMilli()
		}
		c.doubting, c.sinceStart, c.doubtedSince = true, false, elapsed
		c.agreed.Store(noOffset)
	case elapsed-c.doubtedSince >= holdMillis:
		c.trust(offset)
		c.adopted = true
		if lead < 0 {
			c.witnessed = noOffset // it may be this node's, from before the correction
		}
	}
	c.last = offset
	if now := max(c.own, c.last); nowWas-now > toleranceMillis {
		c.wentBack = true
		right := now
		if !c.doubting {
			// The own time may lag by a downtime. Then By is too large, and no attempt is late.
			right = min(ownWas, now)
		}
		c.noteLeap(Leap{From: from, To: elapsed + nowWas, By: nowWas - right}, elapsed+now)
	}
	return system
}

// trust makes the own time follow the system clock.
func (c *Clock) trust(offset int64) {
	c.own, c.downtime, c.doubting, c.sinceStart = offset, 0, false, false
	c.agreed.Store(offset)
}

// Check observes the system clock, and reports whether Now has gone back since the last call. It
// must be called more often than Tolerance, so that slow drift does not add up to a leap.
func (c *Clock) Check() (wentBack bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observe()
	wentBack, c.wentBack = c.wentBack, false
	return wentBack
}

// Witness notes the time of an entry of the log, in Unix milliseconds, as the entry is applied.
func (c *Clock) Witness(at int64) {
	c.Replayed(at)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.witnessed = at - c.elapsed().Milliseconds()
	if max(c.own-c.witnessed, c.witnessed-c.own) <= maxDowntimeMillis {
		c.anchored, c.adopted = true, false
	}
}

// Replayed is Witness for an entry of an earlier run, which says nothing about the present time.
func (c *Clock) Replayed(at int64) {
	if now := c.Now().UnixMilli(); at-now > toleranceMillis {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.noteLeap(Leap{From: at, To: at, By: at - now}, now)
	}
}

// BeginTerm doubts the system clock if it is far from the data. It must be called before this node
// adds any as the leader. newest returns the time of the newest data up to Now in Unix
// milliseconds, or 0. It is called only if the Clock has neither a file nor a witnessed time.
func (c *Clock) BeginTerm(newest func() int64) {
	c.mu.Lock()
	data, anchored := c.witnessed, c.anchored
	isFirst := !anchored || c.sinceStart // the clock has not agreed with the log in this run
	c.mu.Unlock()
	if data == noOffset && !anchored {
		if at := newest(); at != 0 {
			data = at - c.elapsed().Milliseconds()
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	ahead := data != noOffset && c.own-data > maxDowntimeMillis
	// If the own time once agreed with the log, it was the last leader's clock that leapt.
	behind := data-c.own > maxDowntimeMillis && (!c.anchored || c.adopted)
	if behind {
		c.leap = Leap{} // the witnessed times count as right
		c.future.Store(nil)
	}
	if ahead || behind {
		c.own, c.downtime, c.doubting = data, maxDowntimeMillis, false
		c.observe()
		c.sinceStart = c.doubting && isFirst
	}
	c.witnessed, c.anchored, c.adopted = noOffset, true, false
}
