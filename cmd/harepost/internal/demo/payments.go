package demo

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/provider"
)

const (
	sampleInbox = "stripe"

	duplicateEvery = 4 // the provider repeats the event of every n-th payment
	refusalEvery   = 7 // and signs a further request with a wrong secret
)

// payments plays both sides of the sample inbox: a provider that signs as Stripe does, and the shop's
// handler.
type payments struct {
	http     *http.Client
	secret   string
	inboxURL string
	sent     int
}

// createInbox starts the handler, and creates an inbox that forwards to it.
func (s *samples) createInbox(ctx context.Context) error {
	s.payments = &payments{http: s.fanOut.HTTP, secret: "whsec_" + rand.Text()}
	url, err := s.serve(s.payments)
	if err != nil {
		return err
	}
	inbox, err := s.api.CreateInbox(ctx, client.Inbox{UID: sampleInbox, Provider: "stripe"}, client.InboxOptions{Secret: s.payments.secret, ForwardTo: url + "/webhooks/stripe"})
	s.payments.inboxURL = inbox.URL
	return err
}

// ServeHTTP is the handler. It accepts only requests with the provider's signature.
func (p *payments) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	in := provider.Incoming{Method: r.Method, Now: time.Now()}
	in.Body, _ = io.ReadAll(io.LimitReader(r.Body, 1<<20))
	for name := range r.Header {
		in.Headers = append(in.Headers, provider.Header{Name: name, Value: r.Header.Get(name)})
	}
	if refusal := provider.Find("stripe").Receive(&in, []string{p.secret}, "").Refusal; refusal != nil {
		respondWith(http.StatusBadRequest, "Stripe-Signature is not valid: "+refusal.Code)(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, `{"verified":"Stripe-Signature"}`)
}

// send posts the provider's event for a paid order.
func (p *payments) send(ctx context.Context, event sampleEvent) error {
	p.sent++
	body, err := json.Marshal(object{
		"id": fmt.Sprint("evt_", event.Order), "object": "event", "type": "payment_intent.succeeded",
		"data": object{"object": object{"amount": event.TotalCents, "currency": "eur", "metadata": object{"order": orderID(event.Order)}}},
	})
	if err == nil && p.sent%refusalEvery == 0 {
		err = p.post(ctx, body, "whsec_of_the_test_mode", http.StatusUnauthorized)
	}
	if err == nil {
		err = p.post(ctx, body, p.secret, http.StatusOK)
	}
	if err == nil && p.sent%duplicateEvery == 0 {
		err = p.post(ctx, body, p.secret, http.StatusOK)
	}
	return err
}

// post signs a request, and checks the status of the inbox's response.
func (p *payments) post(ctx context.Context, body []byte, secret string, want int) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.inboxURL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	provider.Find("stripe").Sign(&provider.Outgoing{Method: req.Method, URL: p.inboxURL, Body: body, Now: time.Now()}, []string{secret}, req.Header.Set)
	resp, err := p.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != want {
		return fmt.Errorf("the inbox responded with %d instead of %d: %s", resp.StatusCode, want, text)
	}
	return nil
}
