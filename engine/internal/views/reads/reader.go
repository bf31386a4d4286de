package reads

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// A WaitingFunc returns why a delivery's next attempt has not started, and the reason's scope.
type WaitingFunc func(l state.Lane, record []byte, id delivery.ID, due time.Time) (why, heldBy string)

// A Reader reads deliveries. It is safe for concurrent use.
type Reader struct {
	core       *core.Core
	vault      *vault.Vault
	waitingFor WaitingFunc
}

// New returns a Reader.
func New(c *core.Core, v *vault.Vault, waitingFor WaitingFunc) *Reader {
	return &Reader{core: c, vault: v, waitingFor: waitingFor}
}

// ReadOptions select the optional parts of a delivery to read.
type ReadOptions struct {
	Payload bool // headers and body
}

// findTries bounds the retries of a lookup whose delivery changes status during the read.
const findTries = 5

// Get returns a delivery, or ErrNotFound.
func (r *Reader) Get(a account.ID, id delivery.ID, o ReadOptions) (delivery.Delivery, error) {
	st, err := r.core.BeginRead()
	if err != nil {
		return delivery.Delivery{}, err
	}
	defer r.core.EndRead()
	for try := 1; ; try++ {
		found, err := st.Find(a, id)
		if errors.Is(err, state.ErrNotFound) {
			return delivery.Delivery{}, core.ErrNotFound
		}
		if err != nil {
			return delivery.Delivery{}, fmt.Errorf("engine: look up %s: %w", id, err)
		}
		d, err := st.View(&found)
		if err != nil {
			return delivery.Delivery{}, fmt.Errorf("engine: look up %s: %w", id, err)
		}
		if err := r.explainWait(st, a, &found, &d); err != nil {
			return delivery.Delivery{}, fmt.Errorf("engine: look up %s: %w", id, err)
		}
		warnOfDefault(st.Directory(), a, &d)
		if orphan, err := ofDeletedApp(st, &found); err != nil {
			return delivery.Delivery{}, fmt.Errorf("engine: application of %s: %w", id, err)
		} else if orphan {
			return withoutContent(d, o), nil
		}
		if !o.Payload {
			d.Headers = nil
			d.DropCallbackHeaders()
			return d, r.vault.OpenView(a, &d, &found.Row, false)
		}
		d.Body, err = st.Body(&found)
		if err == nil {
			if err := r.vault.OpenView(a, &d, &found.Row, true); err != nil {
				return d, err
			}
			err = r.addPayload(st, &found, &d)
			return d, err
		}
		if !errors.Is(err, state.ErrNotFound) {
			return delivery.Delivery{}, fmt.Errorf("engine: body of %s: %w", id, err)
		}
		// Either the delivery finished between the two reads and its body moved, or retention has
		// dropped the body.
		if try == findTries {
			d.BodyDropped = true
			return d, r.vault.OpenView(a, &d, &found.Row, false)
		}
	}
}

// ofDeletedApp reports whether a delivery carries a message of a deleted application. Its payload
// and responses are unreadable from the deletion on, although erasing them takes a while.
func ofDeletedApp(st *state.State, found *state.Stored) (_ bool, err error) {
	var rec delivery.Record
	if !delivery.HasParts(found.Row.Record) {
		return false, nil
	}
	if err := found.Row.DecodeRecord(&rec); err != nil || !rec.OfMessage() {
		return false, err
	}
	exists := record.HasApp(rec.Message.App, func(key []byte) []byte {
		value, failure := st.Records().Get(account.ID(rec.Account), key)
		err = errors.Join(err, failure)
		return value
	})
	return !exists, err
}

func withoutContent(d delivery.Delivery, o ReadOptions) delivery.Delivery {
	d.Headers, d.BodyDropped = nil, o.Payload
	for i := range d.Attempts {
		at := &d.Attempts[i]
		at.ResponseBody, at.ResponseHeaders, at.BodyTruncated = nil, nil, false
	}
	return d
}

// addPayload sets the body of d to the payload of its message, if it has one.
func (r *Reader) addPayload(st *state.State, found *state.Stored, d *delivery.Delivery) (err error) {
	var rec delivery.Record
	if err := found.Row.DecodeRecord(&rec); err != nil || !rec.OfMessage() {
		return err
	}
	d.Headers = []delivery.Header{ContentTypeOf(&rec.Message)}
	content, err := r.Payload(st, found, &rec, r.core.Now())
	if d.Body, d.BodyDropped = content.Payload, errors.Is(err, fanout.ErrPayloadGone); d.BodyDropped {
		return nil
	}
	return err
}

// ContentTypeOf returns the header that every attempt of a message has. The record has no headers.
func ContentTypeOf(m *delivery.MessagePart) delivery.Header {
	return delivery.Header{Name: "Content-Type", Value: cmp.Or(m.ContentType, "application/json")}
}

// Payload returns the decrypted payload for a delivery of a message, or fanout.ErrPayloadGone. The
// caller must not change the result.
func (r *Reader) Payload(st *state.State, found *state.Stored, rec *delivery.Record, now time.Time) (vault.Content, error) {
	stored, sealed, err := st.Payload(found, rec, now)
	if err != nil {
		return vault.Content{}, err
	}
	return r.vault.OpenPayload(account.ID(rec.Account), rec.Message.ID, stored, sealed)
}

// ScriptParams is Payload for the parameters of scripts. It also returns when the payload expires.
func (r *Reader) ScriptParams(st *state.State, found *state.Stored, rec *delivery.Record) (params []byte, expiresAt int64, err error) {
	content, err := r.Payload(st, found, rec, r.core.TrustedNow())
	if err == nil {
		params, err = content.ScriptParams()
	}
	if err == nil {
		expiresAt, err = st.PayloadExpiry(found, rec)
	}
	return params, expiresAt, err
}

// CheckBody returns core.ErrPayloadGone if a delivery's body is no longer kept.
func (r *Reader) CheckBody(st *state.State, found *state.Stored) error {
	var rec delivery.Record
	err := found.Row.DecodeRecord(&rec)
	if err == nil && rec.OfMessage() {
		_, err = r.Payload(st, found, &rec, r.core.Now())
	} else if err == nil {
		_, err = st.Body(found)
	}
	if errors.Is(err, state.ErrNotFound) || errors.Is(err, fanout.ErrPayloadGone) {
		return core.ErrPayloadGone
	}
	if err != nil {
		return fmt.Errorf("engine: body of %s: %w", rec.ID, err)
	}
	return nil
}

// List returns a page of an account's deliveries, newest first. The page starts after the
// given id, or at the newest delivery if after is zero.
func (r *Reader) List(a account.ID, f delivery.Filter, after delivery.ID, limit int) (delivery.Page, error) {
	return r.ListWith(state.ListOptions{}, a, &f, after, limit)
}

// ListWith is List with options. It sets their MatchPayload.
func (r *Reader) ListWith(o state.ListOptions, a account.ID, f *delivery.Filter, after delivery.ID, limit int) (delivery.Page, error) {
	st, err := r.core.BeginRead()
	if err != nil {
		return delivery.Page{}, err
	}
	defer r.core.EndRead()
	if f.Payload != "" {
		p := &payloadFilter{
			Reader: r, state: st, payloads: st.History().Payloads(), now: r.core.Now(),
			text: NewTextFinder(f.Payload), skipsCallbacks: f.HidesURLs, isDeleted: make(map[fanout.ID]bool),
		}
		defer p.payloads.Close() // each read has returned its error
		o.MatchPayload = p.matches
	}
	page, err := st.ListWith(o, a, f, after, limit)
	if err != nil {
		return delivery.Page{}, fmt.Errorf("engine: %w", err)
	}
	return page, nil
}

// explainWait sets the fields of d that say why its next attempt has not started.
func (r *Reader) explainWait(st *state.State, a account.ID, found *state.Stored, d *delivery.Delivery) (err error) {
	if d.Status.Final() {
		return nil
	}
	if d.WaitsForOrder, err = st.WaitsForOrder(a, found, d.OrderingKey); err != nil || d.WaitsForOrder {
		return err
	}
	var waits, paused bool
	if d.Queue != "" {
		waits, paused, err = st.Queues().Standing(a, d.Queue, found)
	}
	d.WaitingFor, d.HeldBy = r.waitingFor(state.Lane{Account: a, Destination: d.Lane}, found.Row.Record, d.ID, d.NextAttemptAt)
	switch inFlight := d.WaitingFor == ""; {
	case paused && !inFlight:
		d.WaitingFor, d.HeldBy = "paused", "queue"
	case waits && !inFlight:
		d.WaitingFor, d.HeldBy = "queue", "queue"
	}
	return err
}
