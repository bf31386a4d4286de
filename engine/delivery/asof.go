package delivery

import (
	"cmp"
	"slices"
	"time"
)

// No row keeps its former states, so Filter.AsOf derives them. Where that is not possible, the delivery does
// not pass. A delivery that has failed to pass once never passes later, so a job affects nothing that its
// dry run has left out.

// past has what a row says about a delivery's former states, besides its attempts.
type past struct {
	firstTarget       string
	retargetedAt      int64 // as in Amended
	isRetargetedAgain bool
	isRevived         bool // it had ended or did not exist, and is pending only for a resend
}

func pastOf(w *Row, rec *Record) past {
	a := &w.Amended
	return past{cmp.Or(a.FirstURL, rec.Target.URL), a.RetargetedAt, a.RetargetedAgain, w.Resends.Waiting > 0 && !w.Resends.HasPlan}
}

// IsRetargetedSince reports whether a send got another URL at or after a time, which must not be zero.
func (d *Delivery) IsRetargetedSince(t time.Time) bool { return d.past.retargetedAt >= t.UnixMilli() }

func (f *Filter) matchAsOf(d *Delivery) bool {
	switch {
	case !d.CreatedAt.Before(f.AsOf):
		return false
	case d.UpdatedAt.Before(f.AsOf):
		return f.matchNow(d)
	case d.Status.Final(), d.past.isRevived, !d.ReplayDue.Before(f.AsOf):
		return false
	}
	n := slices.IndexFunc(d.Attempts, func(a Attempt) bool { return !a.CreatedAt.Before(f.AsOf) })
	if n < 0 {
		n = len(d.Attempts)
	}
	was := *d
	was.Status, was.LastStatus, was.UpdatedAt, was.Attempts = Queued, 0, d.CreatedAt, d.Attempts[:n]
	if n > 0 || !d.ReplayDue.IsZero() {
		was.Status = Retrying
	}
	if n > 0 {
		last := &d.Attempts[n-1]
		if last.NextAttemptAt.IsZero() && d.ReplayDue.Before(last.CreatedAt) {
			return false // it had ended
		}
		was.LastStatus, was.UpdatedAt = last.HTTPStatus, last.CreatedAt
	}
	return f.matchNow(&was) && f.matchFormerTargets(d, n)
}

// matchFormerTargets reports whether each URL that d has had since AsOf passes the filter. It had made
// earlierAttempts by then.
func (f *Filter) matchFormerTargets(d *Delivery, earlierAttempts int) bool {
	if f.TargetPrefix == "" && f.TargetContains == "" && f.Host == "" && (f.Destination == "" || d.FlowKey != "") {
		return true
	}
	passes := func(target string) bool {
		was := *d
		was.retarget(target)
		return f.matchTarget(&was)
	}
	if d.Message.ID.IsZero() {
		return !d.IsRetargetedSince(f.AsOf) || !d.past.isRetargetedAgain && passes(d.past.firstTarget)
	}
	// A message has the URL of its last attempt.
	return (earlierAttempts > 0 || passes(d.past.firstTarget)) &&
		!slices.ContainsFunc(d.Attempts[max(earlierAttempts-1, 0):], func(a Attempt) bool { return !passes(a.URL) })
}
