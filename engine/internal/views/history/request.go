package history

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/internal/stored/inorder"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
)

const (
	// defaultLimit is the size of a page whose cursor has no limit.
	defaultLimit = 50

	// maxPayloadBytes ends a page early. The payload that crosses it is still in the page.
	maxPayloadBytes = 1 << 20
)

// A request is one read within an application.
type request struct {
	*Service
	state  *state.State
	stored state.HistoryReader
	query  state.HistoryQuery

	payloadBytes int // read so far
}

// read calls fn while the state is open.
func read[T any](s *Service, a account.ID, app fanout.ID, f fanout.Filter, c Cursor, fn func(*request) (T, error)) (result T, err error) {
	if c.Limit <= 0 {
		c.Limit = defaultLimit
	}
	q := state.HistoryQuery{Account: a, App: app, Filter: f, Cursor: c, Now: s.core.Now()}
	err = s.core.Read(func(st *state.State) error {
		result, err = fn(&request{Service: s, state: st, stored: st.History(), query: q})
		return err
	})
	return result, err
}

// readPage lists stored items and converts each with open.
func readPage[S, T any](s *Service, a account.ID, app fanout.ID, f fanout.Filter, c Cursor,
	open func(*request, *S) (T, error), list func(*request) (fanout.Page[S], error),
) (fanout.Page[T], error) {
	return read(s, a, app, f, c, func(r *request) (fanout.Page[T], error) {
		stored, err := list(r)
		page := fanout.Page[T]{Items: make([]T, len(stored.Items)), Done: stored.Done}
		ascending := r.query.Ascending()
		if ascending {
			slices.Reverse(stored.Items)
		}
		for i := 0; i < len(page.Items) && err == nil; i++ {
			if r.payloadBytes > maxPayloadBytes {
				page.Items, page.Done = page.Items[:i], false
				break
			}
			page.Items[i], err = open(r, &stored.Items[i])
		}
		if ascending {
			slices.Reverse(page.Items)
		}
		return page, err
	})
}

// resolve finds a message by its id or eventId.
func (r *request) resolve(ref string) (state.StoredMessage, error) {
	if id, ok := fanout.MessagePrefix.Parse(ref); ok {
		m, err := r.message(id)
		if errors.Is(err, fanout.ErrNotFound) { // an inbox's provider may use such ids
			if m, err := r.stored.EventID(r.query.Account, r.query.App, ref); err == nil {
				return m, nil
			}
		}
		return m, err
	}
	m, err := r.stored.EventID(r.query.Account, r.query.App, ref)
	if err != nil {
		return m, fmt.Errorf("message %q: %w", ref, err)
	}
	return m, nil
}

func (r *request) message(id fanout.ID) (state.StoredMessage, error) {
	short, exact := id.Short()
	m, err := r.stored.Message(r.query.Account, short)
	if err == nil && (!exact || m.App != r.query.App) {
		err = fanout.ErrNotFound
	}
	if err != nil {
		return state.StoredMessage{}, fmt.Errorf("message %s: %w", fanout.MessagePrefix.Format(id), err)
	}
	return m, nil
}

func (r *request) attempt(message, id fanout.ID) (state.StoredAttempt, error) {
	m, err := r.message(message)
	if err != nil {
		return state.StoredAttempt{}, err
	}
	short, exact := id.Short()
	at, err := r.stored.Attempt(m.Account, m.ID, short, r.query.Filter.WithContent)
	if err == nil && !exact {
		err = fanout.ErrNotFound
	}
	if err != nil {
		return state.StoredAttempt{}, fmt.Errorf("attempt %s: %w", fanout.AttemptPrefix.Format(id), err)
	}
	return at, nil
}

// openMessage converts a message, and adds its decrypted payload if the request asks for content.
func (r *request) openMessage(m *state.StoredMessage) (view fanout.Message, err error) {
	view = m.View(r.query.Now)
	if !r.query.Filter.WithContent {
		return view, nil
	}
	content, gone, err := r.content(m)
	view.Expired, r.payloadBytes = gone, r.payloadBytes+len(content.Payload)
	return view, cmp.Or(err, content.Fill(&view))
}

// content returns the decrypted payload of a message, unless it is gone.
func (r *request) content(m *state.StoredMessage) (c vault.Content, gone bool, err error) {
	payload, err := r.stored.PayloadOf(m, r.query.Now.UnixMilli())
	if errors.Is(err, fanout.ErrPayloadGone) {
		return c, true, nil
	}
	if err == nil {
		c, err = r.vault.OpenPayload(m.Account, m.ID, payload, m.Sealed)
	}
	if err != nil {
		return c, false, fmt.Errorf("payload of %s: %w", fanout.MessagePrefix.Format(fanout.IDOf(m.ID)), err)
	}
	return c, false, nil
}

// waitingWith returns the in-memory deliveries of a message.
func (r *request) waitingWith(message delivery.ID) []state.WaitingMessage {
	return r.state.WaitingWith(r.query.Account, r.query.App, func(id delivery.ID) bool { return id == message })
}

func (r *request) openAttempt(at *state.StoredAttempt) (view fanout.Attempt, err error) {
	view = at.Attempt
	m, err := r.message(at.Message)
	if err != nil && !errors.Is(err, fanout.ErrNotFound) { // retention may just have dropped it
		return view, err
	}
	if err == nil && r.query.Filter.WithContent {
		if view.Request, err = r.sentRequest(&m, at); err != nil {
			return view, fmt.Errorf("request of %s: %w", fanout.AttemptPrefix.Format(view.ID), err)
		}
	}
	view.Test = m.ReplayFrom == state.NeverReplayed
	if !at.Sealed || !r.query.Filter.WithContent {
		return view, nil
	}
	cipher, err := r.vault.Sealer(r.query.Account, at.Delivery)
	if err == nil {
		view.Response, err = cipher.Open(seal.Response, at.Response)
	}
	if err == nil {
		view.Record.ResponseHeaders, err = cipher.Open(seal.ResponseHeaders, at.Record.ResponseHeaders)
	}
	if err != nil {
		return view, fmt.Errorf("response of %s: %w", fanout.AttemptPrefix.Format(view.ID), err)
	}
	return view, nil
}

// sentRequest returns what a transformation has made of an attempt's request, or nil.
func (r *request) sentRequest(m *state.StoredMessage, at *state.StoredAttempt) (*fanout.SentRequest, error) {
	stored, err := r.stored.Request(m, at, r.query.Now.UnixMilli())
	if stored == nil {
		return nil, err
	}
	id := m.ID.ForEndpoint(at.Endpoint)
	sent, err := record.SentRequests.Decode(stored, r.vault.RecordCipher(m.Account, id[:]))
	r.payloadBytes += len(sent.Body)
	return &sent, err
}

func (r *request) openProgress(p *state.StoredProgress) (view fanout.Progress, err error) {
	view = fanout.Progress{Endpoint: p.Endpoint, Status: p.Status, Skipped: p.Skipped, Next: p.Next}
	if view.WaitingFor, err = r.reasonToWait(p.Delivery, p.Next); err != nil {
		return view, err
	}
	view.Message, err = r.openMessage(&p.Message)
	return view, err
}

// reasonToWait returns why the next attempt of a pending delivery has not started. id may be zero.
func (r *request) reasonToWait(id delivery.ID, due time.Time) (string, error) {
	if id.IsZero() {
		return "", nil
	}
	found, err := r.state.Find(r.query.Account, id)
	if errors.Is(err, state.ErrNotFound) || err == nil && found.Status.Final() {
		return "", nil // it has just finished
	}
	var rec delivery.Record
	if err == nil {
		err = found.Row.DecodeRecord(&rec)
	}
	if err != nil {
		return "", fmt.Errorf("delivery %s: %w", id, err)
	}
	if waits, err := r.state.WaitsForOrder(r.query.Account, &found, rec.OrderingKey); waits || err != nil {
		return inorder.Reason, err
	}
	why, _ := r.waitingFor(state.Lane{Account: r.query.Account, Destination: rec.Destination()}, found.Row.Record, id, due)
	return why, nil
}
