package history

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
)

var app = coretest.App

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newService returns a Service with encryption, an account and its data key.
func newService(t *testing.T) (*Service, account.ID, *seal.Box) {
	c := coretest.New(t)
	line, err := seal.NewKeyLine(rand.Reader, "test")
	must(t, err)
	keyring, err := seal.ParseKeyring([]byte(line))
	must(t, err)
	v, a := vault.New(c, keyring), coretest.NewAccount(t, c)
	must(t, v.AddDataKey(t.Context(), c.Term(), a))
	return New(c, v, func(state.Lane, []byte, delivery.ID, time.Time) (string, string) { return "", "" }), a, v.Box(a)
}

func ref(id delivery.ID) string { return fanout.MessagePrefix.Format(fanout.IDOf(id)) }

func TestServiceReadsSealedAndClearContent(t *testing.T) {
	s, a, box := newService(t)
	for _, box := range []*seal.Box{nil, box} {
		id, records := coretest.AcceptMessage(t, s.core, a, box, "payload", fanout.ID{1})
		attempt := coretest.FailAttempt(t, s.core, &records[0], box, "busy")
		m, err := s.Message(t.Context(), a, app, ref(id), true)
		must(t, err)
		at, err := s.Attempt(t.Context(), a, app, m.ID, attempt)
		must(t, err)
		if string(m.Payload) != "payload" || string(at.Response) != "busy" {
			t.Errorf("sealed=%v: payload %q, response %q", box != nil, m.Payload, at.Response)
		}
	}
}

func TestServiceHidesMessageFromOtherOwners(t *testing.T) {
	s, a, box := newService(t)
	id, records := coretest.AcceptMessage(t, s.core, a, box, "payload", fanout.ID{1})
	attempt := coretest.FailAttempt(t, s.core, &records[0], box, "busy")
	lookalike := fanout.IDOf(id)
	lookalike[19]++ // Short drops this byte
	for name, c := range map[string]struct {
		account      account.ID
		app, message fanout.ID
	}{
		"account":     {coretest.NewAccount(t, s.core), app, fanout.IDOf(id)},
		"application": {a, fanout.ID{9}, fanout.IDOf(id)},
		"id":          {a, app, lookalike},
	} {
		ctx := t.Context()
		var errs [6]error
		_, errs[0] = s.Message(ctx, c.account, c.app, fanout.MessagePrefix.Format(c.message), true)
		_, errs[1] = s.Attempt(ctx, c.account, c.app, c.message, attempt)
		_, errs[2] = s.AttemptsOfMessage(ctx, c.account, c.app, c.message, fanout.Filter{}, Cursor{})
		_, errs[3] = s.Destinations(ctx, c.account, c.app, c.message, Cursor{})
		errs[4] = s.ExpungePayload(ctx, c.account, c.app, c.message)
		errs[5] = s.ExpungeResponse(ctx, c.account, c.app, c.message, attempt)
		for i, err := range errs {
			if !errors.Is(err, fanout.ErrNotFound) {
				t.Errorf("another %s, call %d: %v, want ErrNotFound", name, i, err)
			}
		}
	}
}

func TestLargePayloadsShortenPagesWithoutGaps(t *testing.T) {
	s, a, box := newService(t)
	var ids []fanout.ID
	for range 4 {
		id, _ := coretest.AcceptMessage(t, s.core, a, box, strings.Repeat("x", maxPayloadBytes/2+1))
		ids = append(ids, fanout.IDOf(id))
	}
	for _, c := range []struct {
		cursor Cursor
		want   []fanout.ID
		done   bool
	}{
		{Cursor{}, []fanout.ID{ids[3], ids[2]}, false},
		{Cursor{From: ids[2]}, []fanout.ID{ids[1], ids[0]}, true},
		{Cursor{From: ids[0], Back: true}, []fanout.ID{ids[2], ids[1]}, false},
	} {
		page, err := s.Messages(t.Context(), a, app, fanout.Filter{WithContent: true}, c.cursor)
		must(t, err)
		if page.Done != c.done || !slices.EqualFunc(page.Items, c.want, func(m fanout.Message, id fanout.ID) bool { return m.ID == id }) {
			t.Errorf("%+v: wrong page of %d items, done=%v", c.cursor, len(page.Items), page.Done)
		}
	}
}

func TestExpungePayloadCancelsStoredAndInMemoryDeliveries(t *testing.T) {
	s, a, box := newService(t)
	id, records := coretest.AcceptMessage(t, s.core, a, box, "payload", fanout.ID{1}, fanout.ID{2})
	coretest.AcceptMessage(t, s.core, a, box, "other", fanout.ID{1})
	coretest.FailAttempt(t, s.core, &records[0], box, "busy")
	must(t, s.ExpungePayload(t.Context(), a, app, fanout.IDOf(id)))
	for i, rec := range records {
		if f, err := coretest.State(s.core).Find(a, rec.ID); err != nil || f.Status != delivery.Canceled {
			t.Errorf("delivery %d is %v, %v", i, f.Status, err)
		}
	}
	if n := s.core.State().Pending(); n != 1 {
		t.Errorf("%d deliveries are pending, want only the other message's delivery", n)
	}
	page, err := s.MessagesOfEndpoint(t.Context(), a, app, fanout.ID{1}, fanout.Filter{Status: new(fanout.Canceled), WithContent: true}, Cursor{})
	if p := page.Items; err != nil || len(p) != 1 || !p[0].Message.Expired || p[0].Message.Payload != nil || !p[0].Next.IsZero() {
		t.Errorf("want a canceled message without payload or retry: %+v, %v", page, err)
	}
	coretest.Verify(t, s.core)
}

func TestExpungeResponseErasesTheDeliverysCopy(t *testing.T) {
	s, a, box := newService(t)
	for _, response := range []string{"short", strings.Repeat("long", 500)} {
		id, records := coretest.AcceptMessage(t, s.core, a, box, "payload", fanout.ID{1})
		attempt := coretest.FailAttempt(t, s.core, &records[0], box, response)
		must(t, s.ExpungeResponse(t.Context(), a, app, fanout.IDOf(id), attempt))
		if at, err := s.Attempt(t.Context(), a, app, fanout.IDOf(id), attempt); err != nil || !at.Expunged || at.Response != nil || at.HTTPStatus != 503 {
			t.Errorf("attempt: %+v, %v", at, err)
		}
		f, err := coretest.State(s.core).Find(a, records[0].ID)
		must(t, err)
		if attempts, err := f.Row.DecodeAttempts(); err != nil || attempts[0].ResponseBody != nil {
			t.Errorf("the delivery's attempts: %+v, %v", attempts, err)
		}
	}
	coretest.Verify(t, s.core)
}
