package scheduler

const (
	// holdAfter 429s in a row begin a hold, which ends after maxRetryHold at the latest.
	holdAfter    = 3
	maxRetryHold = 300_000 // ms
	// A refused first attempt holds the retries for firstRetryHold, which doubles with each further
	// attempt of a delivery, up to its fourth. Even a policy of only five attempts thus lasts a minute
	// for a URL's only delivery.
	firstRetryHold = 5000 // ms
)

// A retryHold keeps a URL that responds only with 429 from using up the attempts of its deliveries.
// Such a limit often lasts a minute, and a delivery's first five attempts last 15 seconds. A send has 25 by
// default, but in a queue or a schedule it may have only five. First attempts continue at the URL's pace. If
// there are none, single retries probe it.
type retryHold struct {
	since   Time // of the first 429 in a row
	until   Time // when the next retry or replay may start
	refused uint8
}

func (h *retryHold) isActive(now Time) bool {
	return h.refused == holdAfter && now >= h.since && now-h.since < maxRetryHold
}

// attemptStarted makes an attempt the probe of an active hold.
func (h *retryHold) attemptStarted(attempt uint32, now Time) {
	if h.isActive(now) {
		wait := Time(firstRetryHold) << (min(max(attempt, 1), 4) - 1)
		h.until = min(max(h.until, now+wait), h.since+maxRetryHold)
	}
}

// attemptEnded counts a 429. Any other response ends the hold, as does a 429 that states its wait.
func (h *retryHold) attemptEnded(attempt uint32, e Ended, begun, now Time) {
	switch {
	case e.Verdict == NoVerdict:
	case e.Verdict != Throttled && begun <= h.since && h.since <= now: // a quicker 429 has overtaken this response
	case e.Verdict != Throttled || e.RetryAfter > 0:
		*h = retryHold{}
	default:
		if h.refused == 0 {
			h.since = now
		}
		h.refused = min(h.refused+1, holdAfter)
		h.attemptStarted(attempt, now)
	}
}

// retriesHeldUntil returns when the URL may start a retry or a replay. That is not after now if
// neither its breaker nor a retryHold delays them.
func (u *url) retriesHeldUntil(now Time) (until Time) {
	if u.breaker.state != Closed {
		until = u.breaker.probeAt
	}
	if u.retryHold.isActive(now) {
		until = max(until, u.retryHold.until)
	}
	return until
}
