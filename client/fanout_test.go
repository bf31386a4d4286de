package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
)

// newShop returns two clients for a new account with the application "shop": the account's own, and
// the operator's.
func newShop(t *testing.T) (own, operator *client.Client) {
	operator, err := client.New(live.Shared().URL, "", client.Options{AdminToken: live.AdminToken})
	must.NoError(t, err)
	t.Cleanup(operator.CloseIdleConnections)
	account, err := operator.CreateAccount(t.Context(), t.Name())
	must.NoError(t, err)
	own, err = client.New(live.Shared().URL, account.APIKey, client.Options{})
	must.NoError(t, err)
	t.Cleanup(own.CloseIdleConnections)
	_, err = own.CreateApp(t.Context(), client.App{Name: "Shop", UID: "shop", ThrottleRate: 500})
	must.NoError(t, err)
	return own, operator.ForAccount(account.AccountID)
}

func collect[T any](t *testing.T, items iter.Seq2[T, error]) (all []T) {
	t.Helper()
	for item, err := range items {
		must.NoError(t, err)
		all = append(all, item)
	}
	return all
}

func eventually(t *testing.T, condition func() (bool, error)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must.NoError(t, harness.Poll(ctx, 5*time.Millisecond, condition))
}

func wantError(t *testing.T, err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v with %q", err, want, text)
	}
}

func TestApplicationsAreCreatedChangedAndDeleted(t *testing.T) {
	c, operator := newShop(t)
	ctx := t.Context()
	_, err := c.CreateApp(ctx, client.App{Name: "Other", UID: "shop"})
	wantError(t, err, client.ErrConflict, "uid")
	_, err = c.CreateApp(ctx, client.App{Name: "Other", UID: "no spaces"})
	wantError(t, err, client.ErrInvalid, "uid: ")
	shop, err := operator.EnsureApp(ctx, client.App{Name: "Other", UID: "shop"})
	same(t, shop.Name, err, "Shop")

	changed, err := c.ChangeApp(ctx, "shop", client.AppChange{UID: new(""), ThrottleRate: new(0), Metadata: &map[string]string{"plan": "free"}})
	want := client.App{ID: shop.ID, Name: "Shop", Metadata: map[string]string{"plan": "free"}, CreatedAt: shop.CreatedAt}
	same(t, changed, err, want)
	same(t, collect(t, operator.Apps(ctx)), nil, []client.App{want})

	link, err := c.CreatePortalLink(ctx, shop.ID, client.PortalOptions{Expiry: time.Hour, ReadOnly: true})
	must.NoError(t, err)
	customer, err := client.New(live.Shared().URL, link.Token, client.Options{})
	must.NoError(t, err)
	defer customer.CloseIdleConnections()
	seen, err := customer.App(ctx, shop.ID)
	same(t, seen, err, want)
	_, err = customer.CreateEndpoint(ctx, shop.ID, client.Endpoint{URL: "https://a.example/"}, client.EndpointOptions{})
	wantError(t, err, client.ErrForbidden, "")

	must.NoError(t, c.DeleteApp(ctx, shop.ID))
	_, err = c.App(ctx, shop.ID)
	wantError(t, err, client.ErrNotFound, "")
}

func TestEndpointsAreCreatedChangedAndDeleted(t *testing.T) {
	c, operator := newShop(t)
	ctx := t.Context()
	paid, err := c.PutEventType(ctx, client.EventType{Name: "paid", Description: "Paid.", GroupName: "Orders"})
	same(t, collect(t, c.EventTypes(ctx)), err, []client.EventType{paid})

	given := client.Endpoint{URL: "http://127.0.0.1:8000/a", UID: "main", EventTypes: []string{"paid"}, Channels: []string{"eu"}, ThrottleRate: 5}
	e, err := operator.CreateEndpoint(ctx, "shop", given, client.EndpointOptions{})
	given.ID, given.CreatedAt, given.Metadata = e.ID, e.CreatedAt, map[string]string{}
	same(t, e, err, given)

	e, err = c.ChangeEndpoint(ctx, "shop", "main", client.EndpointChange{EventTypes: &[]string{}, ThrottleRate: new(0), Disabled: new(true)})
	given.EventTypes, given.ThrottleRate, given.Disabled = nil, 0, true
	same(t, e, err, given)
	same(t, collect(t, c.Endpoints(ctx, "shop")), nil, []client.Endpoint{given})

	old, err := c.EndpointSecret(ctx, "shop", "main")
	must.NoError(t, errors.Join(err, c.RotateEndpointSecret(ctx, "shop", "main", 0), c.SetEndpointHeaders(ctx, "shop", "main", nil)))
	if secret, err := c.EndpointSecret(ctx, "shop", "main"); err != nil || secret == old || !strings.HasPrefix(secret, "whsec_") {
		t.Errorf("after the rotation: %q, %v", secret, err)
	}
	must.NoError(t, c.DeleteEndpoint(ctx, "shop", "main"))
	_, err = c.Endpoint(ctx, "shop", "main")
	wantError(t, err, client.ErrNotFound, "")
}

func TestMessageFailsIsFoundAndIsRecovered(t *testing.T) {
	c, operator := newShop(t)
	ctx, start := t.Context(), time.Now().Add(-time.Minute)
	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	var repaired atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if err := webhook.VerifyStandard(r.Header, body, []string{secret}, time.Hour, time.Now()); err != nil || r.Header.Get("X-Tenant") != "7" {
			t.Errorf("received %v: %v", r.Header, err)
		}
		if !repaired.Load() {
			http.Error(w, "not yet", http.StatusInternalServerError)
		}
	}))
	defer receiver.Close()
	defer receiver.CloseClientConnections()
	send := func(m client.NewMessage) client.Message {
		m.EventType = "paid"
		sent, err := c.SendMessage(ctx, "shop", m)
		must.NoError(t, err)
		return sent
	}
	await := func(message, status string) {
		t.Helper()
		eventually(t, func() (bool, error) {
			m, err := c.Message(ctx, "shop", message)
			return err == nil && m.Delivery.Status == status, err
		})
	}

	missed := send(client.NewMessage{Payload: map[string]int{"order": 1}})
	e, err := c.CreateEndpoint(ctx, "shop", client.Endpoint{URL: receiver.URL}, client.EndpointOptions{Secret: secret, Headers: map[string]string{"X-Tenant": "7"}})
	must.NoError(t, err)
	order := client.NewMessage{Payload: map[string]string{"order": "ord_123"}, EventID: "e2", Tags: []string{"eu"}, IdempotencyKey: "once"}
	sent := send(order)
	same(t, send(order), nil, sent)

	eventually(t, func() (bool, error) {
		health, err := c.EndpointHealth(ctx, "shop", e.ID)
		return health.Cause != nil && health.Cause.HTTPStatus == 500 && health.Cause.MessageID == sent.ID, err
	})
	if a := collect(t, c.MessageAttempts(ctx, "shop", "e2"))[0]; a.Status != "fail" || a.EndpointID != e.ID || a.Response != "not yet\n" {
		t.Errorf("the attempt is %+v", a)
	}
	found := collect(t, c.Messages(ctx, "shop", client.MessageFilter{Since: start, Tag: "eu", PayloadContains: "ORD_123", WithPayloads: true}))
	if len(found) != 1 || string(found[0].Payload) != `{"order":"ord_123"}` {
		t.Errorf("found %+v", found)
	}
	found = collect(t, c.Messages(ctx, "shop", client.MessageFilter{Status: "unmatched"}))
	if len(found) != 1 || found[0].ID != missed.ID || found[0].Payload != nil {
		t.Errorf("found %+v", found)
	}

	repaired.Store(true)
	job, err := operator.RecoverEndpoint(ctx, "shop", e.ID, start)
	must.NoError(t, err)
	_, err = operator.WaitJob(ctx, client.Job{JobID: job, Status: client.JobRunning}, nil)
	must.NoError(t, err)
	await("e2", "delivered")
	_, err = c.ReplayMissing(ctx, "shop", e.ID, start)
	must.NoError(t, err)
	await(missed.ID, "delivered")
	must.NoError(t, c.ResendMessage(ctx, "shop", missed.ID, e.ID))
	eventually(t, func() (bool, error) { return len(collect(t, c.MessageAttempts(ctx, "shop", missed.ID))) >= 2, nil })
}

func TestMessagesAreListedNewestFirstAcrossPages(t *testing.T) {
	c, _ := newShop(t)
	const n = 251
	start := time.Now().Add(-time.Minute)
	results := make(chan error)
	for i := range n {
		go func() {
			_, err := c.SendMessage(t.Context(), "shop", client.NewMessage{EventType: "paid", Payload: struct{}{}, EventID: fmt.Sprint("e", i)})
			results <- err
		}()
	}
	for range n {
		must.NoError(t, <-results)
	}
	all := collect(t, c.Messages(t.Context(), "shop", client.MessageFilter{Since: start}))
	must.Equal(t, "messages", len(all), n)
	for i := 1; i < n; i++ {
		if all[i].ID >= all[i-1].ID {
			t.Fatalf("%s follows %s", all[i].ID, all[i-1].ID)
		}
	}
}

func TestMessageIsRetriedOnlyWithAKey(t *testing.T) {
	busy, accepted := response{status: 503, body: `{"code":"unavailable","detail":"busy"}`}, response{status: 202, body: `{"id":"msg_1"}`}
	m := client.NewMessage{EventType: "paid", Payload: struct{}{}}
	o := client.Options{Retries: 1, RetryDelay: time.Nanosecond}
	_, err := serve(t, busy).client(o).SendMessage(t.Context(), "shop", m)
	wantError(t, err, client.ErrUnavailable, "busy")
	o.GenerateKeys = true
	sent, err := serve(t, busy, accepted).client(o).SendMessage(t.Context(), "shop", m)
	same(t, sent.ID, err, "msg_1")
}

func TestMessageBatchHasAResultForEachMessage(t *testing.T) {
	c, operator := newShop(t)
	message := func(app, eventID string) client.BatchMessage {
		return client.BatchMessage{App: app, NewMessage: client.NewMessage{EventType: "paid", EventID: eventID, Payload: strings.NewReader(`{"a":"<"}`)}}
	}
	first, err := c.SendMessages(t.Context(), client.MessageBatch{Messages: []client.BatchMessage{message("shop", "a"), message("gone", "b")}})
	must.NoError(t, errors.Join(err, first[0].Err))
	wantError(t, first[1].Err, client.ErrNotFound, "gone")
	m, err := c.Message(t.Context(), "shop", "a")
	same(t, []string{m.ID, string(m.Payload)}, err, []string{first[0].ID, `{"a":"<"}`})
	again, err := operator.SendMessages(t.Context(), client.MessageBatch{Messages: []client.BatchMessage{message("shop", "a")}})
	same(t, []any{again[0].ID, again[0].Duplicate}, err, []any{m.ID, true})

	_, err = c.SendMessages(t.Context(), client.MessageBatch{Messages: []client.BatchMessage{message("shop", "c"), message("shop", "no spaces")}})
	wantError(t, err, client.ErrInvalid, "[1].eventId")
	keyed := message("shop", "")
	keyed.IdempotencyKey = "k"
	if _, err = c.SendMessages(t.Context(), client.MessageBatch{Messages: []client.BatchMessage{keyed}}); err == nil {
		t.Error("a message's own idempotency key was dropped")
	}
}

func TestMessageBatchIsRetriedOnlyIfThatIsSafe(t *testing.T) {
	limited := response{status: 202, body: `{"results":[{"id":"msg_1"},{"status":429,"code":"rate_limited","detail":"later"}]}`}
	accepted := response{status: 202, body: `{"results":[{"id":"msg_1","duplicate":true},{"id":"msg_2"}]}`}
	m := client.BatchMessage{App: "shop", NewMessage: client.NewMessage{EventType: "paid", Payload: struct{}{}}}
	batch, o := client.MessageBatch{Messages: []client.BatchMessage{m, m}}, client.Options{Retries: 1, RetryDelay: time.Nanosecond}
	results, err := serve(t, limited).client(o).SendMessages(t.Context(), batch)
	must.NoError(t, err)
	wantError(t, results[1].Err, client.ErrRateLimited, "later")
	batch.IdempotencyKey = "k"
	results, err = serve(t, limited, accepted).client(o).SendMessages(t.Context(), batch)
	same(t, []any{results[0].Duplicate, results[1].ID}, err, []any{false, "msg_2"})
	results, err = serve(t, limited, limited).client(o).SendMessages(t.Context(), batch)
	must.NoError(t, err)
	wantError(t, results[1].Err, client.ErrRateLimited, "later")
}

// A message with the event id "batch" has the same path as the route for batches.
func TestMessageWithTheEventIDBatchCanBeRead(t *testing.T) {
	c, operator := newShop(t)
	sent, err := c.SendMessage(t.Context(), "shop", client.NewMessage{EventType: "paid", EventID: "batch", Payload: struct{}{}})
	must.NoError(t, err)
	for _, reader := range []*client.Client{c, operator} {
		m, err := reader.Message(t.Context(), "shop", "batch")
		same(t, m.ID, err, sent.ID)
	}
}
