package scheduler

// An attempt that hangs while others succeed says nothing about the receiver: its payload is the cause. With a
// timeout of 30 s, a few such payloads would otherwise fill their URL's window, lower its pace and open its breaker.

// isOvertaken reports whether a slow attempt has failed although one that began later has succeeded. The
// pacer and the breaker ignore such a failure. A job's success may be a guess, see jobRuns, and so does not count.
func (c *control) isOvertaken(begun Time, e *Ended) bool {
	if c.expectsLong || !e.isSlow() {
		return false
	}
	return e.Verdict.failed() && e.RetryAfter == 0 && c.breaker.state == Closed && c.successBegunAt() > begun
}

// hangingFactor estimates the attempts that hang from those that are overlong. The others have begun within
// slowAfter, and alone can fill the narrow window of a paced URL. With 1, batches at a receiver's rate limit
// wait for 20 minutes instead of seconds.
const hangingFactor = 2

// noteHanging updates url.hanging after an attempt has ended. Only a quick success excuses other attempts:
// those in flight, and the next. An outage that begins while nothing hangs thus gets no further attempts.
func (u *url) noteHanging(l *lane, e Ended) {
	if e.Verdict != Healthy {
		return
	}
	u.hanging = 0
	if e.Took.Milliseconds() < stallTime {
		u.hanging = uint16(min(hangingFactor*l.overlong, u.flights+1, 1<<15))
	}
}

// excusedAttempts returns how many of the URL's attempts do not count against its limits, because they hang
// while it responds quickly. A configured parallelism counts them all.
func (g *registry) excusedAttempts(u *url, l *lane) int32 {
	if u.hanging == 0 || u.expectsLong || u.breaker.state != Closed || l.limits.set.Parallelism != 0 {
		return 0
	}
	return min(int32(u.hanging), u.flights, hangingFactor*l.overlong, (overlongShare-1)*g.maxInFlight(l))
}
