package dispatch

import (
	"bytes"
	"errors"
	"math"
	"sync"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// maxSmallBytes is the largest payload that needs no claim. The number of slots bounds such
// payloads, so they never wait for larger ones.
const maxSmallBytes = 16 << 10

// errDeferred means that the scheduler has refused the claim of an attempt.
var errDeferred = errors.New("the attempt must wait for its claim")

// A sharedPayload is the one decrypted copy of a large message that its attempts use.
type sharedPayload struct {
	attempts int // guarded by Dispatcher.mu

	reading sync.Mutex // held while content is read from the state, so that this happens once
	content *vault.Content
}

// isLarge reports whether the current attempt must claim its payload.
func (w *attempter) isLarge() bool { return w.record.BodyBytes > maxSmallBytes }

// admit makes the claim of the current attempt, if it needs one, or returns errDeferred.
func (w *attempter) admit() error {
	d, rec := w.dispatcher, &w.record
	rate := w.inheritedRate()
	if !w.isLarge() && (!rec.OfMessage() || w.next.InShare && rate == 0) {
		return nil
	}
	w.claim = scheduler.Claim{Group: w.request.Owner, Rate: rate, Payload: scheduler.ID(rec.ID)}
	if rec.OfMessage() {
		w.claim.Payload = scheduler.ID(rec.Message.ID)
	}
	if w.isLarge() {
		ep := w.route.endpoint
		w.claim.Bytes, w.claim.Paced = int64(rec.BodyBytes), ep != nil && (ep.ByCustomer || w.isPaid())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.sched.Admit(w.next.Item.ID, w.claim) {
		return errDeferred
	}
	if rec.OfMessage() && !w.next.InShare {
		d.kick(1) // the claim may have raised the lane's rate
	}
	if w.holding = w.isLarge(); w.holding && rec.OfMessage() {
		if w.shared = d.payloads[w.claim.Payload]; w.shared == nil {
			w.shared = new(sharedPayload)
			d.payloads[w.claim.Payload] = w.shared
		}
		w.shared.attempts++
	}
	return nil
}

// inheritedRate returns the application's rate, unless the endpoint has its own. It travels with
// the claim, so that changing it writes one record, and a start reads no application.
func (w *attempter) inheritedRate() uint16 {
	if ep := w.route.endpoint; ep == nil || ep.Rate > 0 {
		return 0
	}
	return uint16(min(max(w.route.app.Rate, 0), math.MaxUint16))
}

// releasePayload drops a large payload. The transport calls it once the request is written, so an
// attempt that only waits for its response holds none.
func (w *attempter) releasePayload() {
	if !w.holding {
		return
	}
	d, shared := w.dispatcher, w.shared
	w.request.Body, w.holding, w.shared = nil, false, nil
	d.mu.Lock()
	defer d.mu.Unlock()
	if shared != nil {
		shared.attempts--
		if shared.attempts == 0 {
			delete(d.payloads, w.claim.Payload)
		}
	}
	if w.extended {
		return // an early response needs the claim until the attempt ends
	}
	before := d.sched.Stats().ReadyLanes
	d.sched.Release(w.next.Item.ID, d.now())
	d.kick(d.sched.Stats().ReadyLanes - before)
}

// restorePayload takes a released payload again, so that the transport can resend the request. If
// that fails, the attempt fails and the retry sends the request.
func (w *attempter) restorePayload() bool { return w.holding || w.takePayload() == nil }

// takePayload makes the attempt's claim, and sets the request's body unless load has done so. It
// can return errDeferred and fanout.ErrPayloadGone.
func (w *attempter) takePayload() (err error) {
	if err := w.admit(); err != nil {
		return err
	}
	req := &w.request
	content := vault.Content{Payload: req.Body}
	switch {
	case w.shared != nil:
		content, err = w.joinPayload()
	case w.isLarge():
		content, err = w.readLarge()
	case w.record.OfMessage():
		err = w.opts.Core.Read(func(st *state.State) (err error) {
			content, err = w.opts.Reads.Payload(st, &w.found, &w.record, w.opts.Core.TrustedNow())
			return err
		})
	}
	req.Body, w.received = content.Payload, content.Received
	if w.holding {
		if w.written == nil {
			w.written, w.restore = w.releasePayload, w.restorePayload // they allocate, so they are kept
		}
		req.Written, req.Restore = w.written, w.restore
	}
	return err
}

// joinPayload returns the shared copy of a message's payload. The first attempt reads it.
func (w *attempter) joinPayload() (vault.Content, error) {
	w.shared.reading.Lock()
	defer w.shared.reading.Unlock()
	if w.shared.content == nil {
		content, err := w.readLarge()
		if err == nil {
			w.shared.content = &content
		}
		return content, err
	}
	// The payload may have been expunged since it was read.
	return *w.shared.content, w.opts.Core.Read(func(st *state.State) error {
		if m, err := st.History().Message(account.ID(w.record.Account), w.record.Message.ID); err == nil && !m.Expunged {
			return nil
		}
		found, _, err := w.findAgain(st) // an in-memory message may be missing from the history
		if err == nil {
			_, _, err = st.Payload(&found, &w.record, w.opts.Core.TrustedNow())
		}
		return err
	})
}

// readLarge returns the decrypted payload of a message or a send.
func (w *attempter) readLarge() (c vault.Content, err error) {
	err = w.opts.Core.Read(func(st *state.State) error {
		found, body, err := w.findAgain(st)
		c.Payload = body
		if err == nil && w.record.OfMessage() {
			c, err = w.opts.Reads.Payload(st, &found, &w.record, w.opts.Core.TrustedNow())
		}
		return err
	})
	c.Received = bytes.Clone(c.Received) // the request's headers must not keep a released payload alive
	if err == nil && !w.record.OfMessage() {
		c.Payload, err = w.openBody(c.Payload)
	}
	return c, err
}

// findAgain returns the current delivery with its stored body, which w.found may lack.
func (w *attempter) findAgain(st *state.State) (state.Stored, []byte, error) {
	return st.FindPending(account.ID(w.record.Account), w.record.ID, w.next.Item.Attempt)
}

// openBody checks and decrypts the stored body of a delivery.
func (w *attempter) openBody(stored []byte) ([]byte, error) {
	switch {
	case delivery.BodyCRC(stored) != w.record.BodyCRC:
		return nil, errors.New("the body does not match its checksum")
	case w.record.Sealed:
		return w.opts.Vault.OpenBody(w.cipher, stored)
	}
	return stored, nil
}
