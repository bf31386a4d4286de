package dispatch

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/profile"
	"github.com/harepost/harepost/transport"
)

// resolveSend completes the request from the record of a send.
func (w *attempter) resolveSend() (err error) {
	c, rec, req := w.opts.Core, &w.record, &w.request
	a := account.ID(rec.Account)
	w.route.policy, w.formula = backoff{}, formulaOf(rec)
	if w.formula.expression != "" {
		w.route.policy = &w.formula
	}
	// Read the clock anew, because queueing the previous record may have blocked.
	if w.canExpire() {
		if passed, certain := c.Clock.Passed(rec.ExpiresAt); certain {
			w.route.ending = w.expired()
			return nil
		} else if passed {
			return errUndecided
		}
	}
	if rec.CallbackOf != "" {
		if isOutdated, err := w.checkReplay(); err != nil {
			return err
		} else if isOutdated {
			w.route.ending = callbackOutdated
			return nil
		}
	}
	if err := w.takePayload(); err != nil {
		return err
	}
	if rec.Credential != "" {
		if err := w.resolveCredential(); err != nil {
			return err
		}
	}
	if rec.HasCallbacks() {
		w.captureResponse()
	}
	for _, h := range rec.Headers {
		req.Headers = append(req.Headers, transport.Header(h))
	}
	req.Credentials = len(req.Headers) > 0 && w.opts.Trusted(a)
	if events := w.opts.EventTarget; a == core.OperatorAccount && events != nil {
		// The API has checked the address of this account's other sends.
		req.OperatorURL = rec.Target.Host == events.Host && rec.Target.Port == events.Port
	}
	req.Job, req.IdempotencyKey = true, rec.IdempotencyKey
	req.ScheduleID, req.PlannedAt = rec.ScheduleID, rec.PlannedAt
	req.RetryOn = rec.Policy.RetryOn.Append(req.RetryOn)
	if w.profile.Signer == profile.QStashKeys {
		return w.resolveQStash()
	}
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

// resolveQStash gives the request QStash's headers, signed with the account's current key.
func (w *attempter) resolveQStash() error {
	rec, q := &w.record, &w.request.QStash
	*q = transport.QStash{
		Enabled: true, URL: rec.Target.URL, Retried: w.retried(),
		Group: rec.QStash.Group, Schedule: rec.ScheduleID, CallerIP: rec.QStash.CallerIP, HideHeaders: rec.QStash.HideHeaders,
	}
	keys, err := w.opts.Catalog.FindQStashKeys(account.ID(rec.Account))
	if keys != nil { // they exist from the send's acceptance until the account's deletion
		q.Key = keys.Current
	}
	return err
}

// retried returns how many planned retries the delivery has used, including the current attempt.
func (w *attempter) retried() int {
	row := &w.found.Row
	return max(int(w.next.Item.Attempt)-1-row.Base-row.Resends.Made-row.Resends.Waiting, 0)
}
