package dispatch

import (
	"net/http"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/scheduler"
)

// A message whose receiver asks for a short pause is retried at its end, beside its schedule. The
// schedule's second delay is five minutes, and a chat service asks for two seconds.
const (
	maxShortPause  = time.Minute
	maxShortPauses = 5 // of one message

	// shortPauseWarning explains the extra attempt to users. It is also the only record of the pause
	// that is neither encrypted nor dropped, so countShortPauses reads it. Do not reword it.
	shortPauseWarning = "the receiver has asked for a short pause, so this attempt does not count toward the retry schedule"
)

// countShortPauses returns how many attempts of a message after the attempt base have ended in a short pause.
func countShortPauses(attempts []delivery.Attempt, base int) (n int) {
	for _, a := range attempts {
		if a.Number > base && slices.Contains(a.Warnings, shortPauseWarning) {
			n++
		}
	}
	return n
}

// takesShortPause reports whether the current attempt is repeated after its Retry-After. A nearly full
// disk stores no warnings, so the pause could not be counted.
func (w *attempter) takesShortPause() bool {
	res, rec := &w.result, &w.record
	isAsked := res.Status == http.StatusTooManyRequests && res.HasRetryAfter && res.RetryAfter <= maxShortPause
	isRetried := rec.OfMessage() && rec.Policy.MaxAttempts > 1 && !w.isManual()
	return isAsked && isRetried && w.shortPauses < maxShortPauses && !w.opts.Core.Space.IsShort()
}

// dropFormerPause keeps the Retry-After of an endpoint's former URL from pausing its new one.
func (w *attempter) dropFormerPause() {
	old := w.route.endpoint
	if old == nil || w.ended.RetryAfter == 0 {
		return
	}
	app, err := w.opts.Catalog.ViewByID(account.ID(w.record.Account), old.App)
	if err != nil {
		return // the next attempt meets it too
	}
	if ep := app.Endpoint(old.ID); ep != nil && ep.Target != old.Target {
		w.ended = scheduler.Ended{}
	}
}
