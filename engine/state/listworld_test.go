package state

import (
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/test/must"
)

// A listWorld builds a state with messages of several accounts and applications.
type listWorld struct {
	*State
	t       testing.TB
	now     time.Time
	entries []Entry
}

func newListWorld(t testing.TB, accounts int) *listWorld {
	w := &listWorld{State: openState(t, vfs.NewMem(), Options{MemTableBytes: 16 << 20, CacheBytes: 64 << 20}), t: t, now: epoch}
	w.add(command.AppendUseProtocol(nil, protocol.Release0_3, "0.3.0"))
	for a := range account.ID(accounts) {
		owner := account.Account{ID: a + 1, Secrets: []account.Secret{{Text: "whsec_eA=="}}}
		key := account.Key{Account: a + 1, ID: account.KeyID(a + 1)}
		copy(key.Hash[:], owner.ID.String())
		w.add(command.AppendCreateAccount(nil, &owner, &key))
	}
	return w
}

func (w *listWorld) add(cmd []byte) {
	if w.entries = append(w.entries, Entry{Command: cmd}); len(w.entries) == 500 {
		w.apply()
	}
}

func (w *listWorld) apply() {
	for i := range w.entries {
		w.entries[i].Index = w.Applied() + 1 + uint64(i)
	}
	must.NoError(w.t, w.Apply(w.entries))
	w.entries = nil
}

// message adds a message whose one delivery has reached a status, after the time took.
func (w *listWorld) message(a account.ID, app byte, eventType string, status delivery.Status, took time.Duration) delivery.ID {
	w.now = w.now.Add(time.Second)
	m := command.Message{
		Account: a, ID: delivery.FirstID(w.now), App: [20]byte{app}, EventType: eventType,
		ExpiresAt: w.now.Add(120 * time.Hour).UnixMilli(), Payload: []byte("{}"),
	}
	part := delivery.MessagePart{ID: m.ID, App: m.App, Endpoint: [20]byte{app, 1}, EventType: eventType}
	rec := delivery.Record{ID: m.ID.ForEndpoint(part.Endpoint), Account: uint64(a), FlowKey: "ep", Message: part}
	m.Records = [][]byte{delivery.AppendRecord(nil, &rec)}
	if w.add(command.AppendMessage(nil, &m)); status == delivery.Queued {
		return rec.ID
	}
	ended := w.now.Add(took)
	at := delivery.Attempt{Number: 1, Outcome: delivery.OutcomeFailed, Error: "timeout: no response", StartedAt: ended, CreatedAt: ended}
	c := command.Attempt{Account: a, ID: rec.ID, Number: 1, Status: status, UpdatedAt: ended.UnixMilli(), URL: "https://a.example/"}
	switch status {
	case delivery.Delivered:
		at.Outcome, at.Error = delivery.OutcomeDelivered, ""
	case delivery.Retrying:
		c.NextDue, at.NextAttemptAt = ended.UnixMilli(), ended
	}
	w.add(command.AppendAttempt(nil, &c, &at))
	return rec.ID
}

// page returns a lister that has read one page.
func (w *listWorld) page(a account.ID, f delivery.Filter, after delivery.ID, limit int) *lister {
	l := &lister{filter: &f, limit: limit}
	l.bounds(after)
	must.NoError(w.t, l.scan(w.State, a))
	return l
}

// allOldestFirst is all in the other direction.
func (w *listWorld) allOldestFirst(a account.ID, f delivery.Filter, limit int) (ids []delivery.ID) {
	for after := (delivery.ID{}); ; {
		page, err := w.ListWith(ListOptions{OldestFirst: true}, a, &f, after, limit)
		must.NoError(w.t, err)
		for _, d := range page.Deliveries {
			ids = append(ids, d.ID)
		}
		if after = page.Next; after.IsZero() {
			return ids
		}
	}
}

// all follows a list to its end, and returns its ids, oldest first.
func (w *listWorld) all(a account.ID, f delivery.Filter, limit int) (ids []delivery.ID) {
	for after := (delivery.ID{}); ; {
		page := w.page(a, f, after, limit).page
		for _, d := range page.Deliveries {
			ids = append(ids, d.ID)
		}
		if after = page.Next; after.IsZero() {
			slices.Reverse(ids)
			return ids
		}
	}
}
