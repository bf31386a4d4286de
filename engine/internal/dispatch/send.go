package dispatch

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/transport"
)

// resolveSend completes the request from the record of a send.
func (w *attempter) resolveSend() (err error) {
	c, rec, req := w.opts.Core, &w.record, &w.request
	a := account.ID(rec.Account)
	w.route.policy = backoff{}
	// Read the clock anew, because queueing the previous record may have blocked.
	if rec.ExpiresAt != 0 && !w.found.Row.Replayed {
		if passed, certain := c.Clock.Passed(rec.ExpiresAt); certain {
			w.route.ending = expired
			return nil
		} else if passed {
			return errUndecided
		}
	}
	if err := w.takePayload(); err != nil {
		return err
	}
	if rec.HasCallbacks() {
		w.captureResponse()
	}
	for _, h := range rec.Headers {
		req.Headers = append(req.Headers, transport.Header(h))
	}
	req.Credentials = len(req.Headers) > 0 && w.opts.Trusted(a)
	req.IdempotencyKey = rec.IdempotencyKey
	req.ScheduleID, req.PlannedAt = rec.ScheduleID, rec.PlannedAt
	req.RetryOn = rec.Policy.RetryOn.Append(req.RetryOn)
	if !rec.Sign {
		return nil
	}
	owner, _ := c.State().Directory().Account(a)
	req.Secrets = owner.LiveSecrets(req.Secrets, c.Now())
	for i, kept := range req.Secrets {
		if req.Secrets[i], err = w.opts.Vault.OpenSecret(a, kept); err != nil {
			return err
		}
	}
	return nil
}
