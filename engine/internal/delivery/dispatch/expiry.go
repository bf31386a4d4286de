package dispatch

import (
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/transport"
)

// A send expires in one of two ways. Its expires_at has passed when an attempt is due, or an attempt
// fails and its retry would come too late. Either way, a further record ends the delivery.
const (
	expiredCode   = "expired: "
	expiryPassed  = expiredCode + "the delivery's expires_at had passed"
	retryTooLate  = expiredCode + "the next retry would have come after the delivery's expires_at"
	afterLastFail = "; the last attempt failed with "
)

// canExpire reports whether the current delivery has an expiry that applies.
func (w *attempter) canExpire() bool { return w.record.ExpiresAt != 0 && !w.found.Row.Replayed }

// expired returns the ending of a send whose expires_at has passed.
func (w *attempter) expired() *ending {
	end := &ending{delivery.DeadLetter, delivery.OutcomeFailed, expiryPassed}
	row, _ := w.currentRow() // an error only costs the detail
	attempts, _ := row.DecodeAttempts()
	for _, a := range slices.Backward(attempts) {
		if !strings.HasPrefix(a.Error, expiredCode) { // a change may have overtaken an earlier expiry
			end.text += afterLastFail + a.Error
			break
		}
	}
	return end
}

// beforeExpiry returns due, or half of the time that is left if the send would expire first. It is for a
// delay that the server has stretched, which must not cost the send its remaining attempts.
func (w *attempter) beforeExpiry(now, due time.Time) time.Time {
	end := time.UnixMilli(w.record.ExpiresAt)
	if !w.canExpire() || due.Before(end) {
		return due
	}
	return now.Add(max(end.Sub(now)/2, time.Second)).Truncate(time.Millisecond)
}

// expireEarly follows the result of a failed attempt with the send's expiry, if the retry would come
// after that. The send's callbacks and its queue then need not wait for a retry that is never made.
func (w *attempter) expireEarly(done *attemptResult, failed *delivery.Attempt) {
	switch {
	case !w.canExpire(), failed.NextAttemptAt.UnixMilli() < w.record.ExpiresAt:
		return
	case failed.Manual, w.opts.Core.Clock.Lead() != 0:
		return
	case done.large && w.profile.ReportsRequest: // waiting for a second place in largeReports could deadlock
		return
	}
	row, err := w.currentRow()
	if err != nil || row.Amended.Revision() != failed.Revision || row.Replayed || row.Resends.Waiting > 0 {
		return // it was canceled, changed or resent during the attempt
	}
	end := delivery.Attempt{
		Number: failed.Number + 1, Revision: failed.Revision, URL: failed.URL, StartedAt: failed.CreatedAt, CreatedAt: failed.CreatedAt,
		Outcome: delivery.OutcomeFailed, Error: retryTooLate + afterLastFail + failed.Error,
	}
	w.result, w.span, w.warnings = transport.Result{}, nil, nil // they belong to the failed attempt
	done.next = w.encode(done.lane, &end, delivery.DeadLetter)
}

// currentRow reads the row of the current delivery again, with all its attempts.
func (w *attempter) currentRow() (row delivery.Row, err error) {
	err = w.opts.Core.Read(func(st *state.State) error {
		found, err := st.FindPendingRow(account.ID(w.record.Account), w.record.ID, w.next.Item.Attempt)
		row = found.Row
		return err
	})
	return row, err
}
