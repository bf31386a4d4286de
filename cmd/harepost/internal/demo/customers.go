package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
)

const (
	sampleApp = "acme" // the customer whose portal the demo opens
	lostOrder = 123    // is refused once by pathLedger

	pathLedger = "/erp"
	pathDown   = "/shop-hooks" // fails until pathRepair is requested
	pathRepair = "/repair"
	pathStock  = "/stock" // refuses the first attempt of every busyEvery-th later order

	busyEvery = 13

	pollingEndpoint, sampleConsumer = "reports", "dashboard" // of sampleApp
)

// A sampleCustomer is a made-up application with one typical trouble.
type sampleCustomer struct {
	uid, name string
	endpoints []client.Endpoint // their URLs are paths
	every     int               // it gets the events of every n-th order

	complaint, search string // what the customer reports, and the text that finds the cause
}

var sampleCustomers = []sampleCustomer{
	{
		uid: sampleApp, name: "Acme Inc.", every: 1,
		endpoints: []client.Endpoint{
			{URL: pathLedger, Description: "Accounting", EventTypes: []string{"order.created", "invoice.paid"}},
			{URL: "/events", Description: "Production"},
			{URL: "/review", UID: "review", Description: "Review of large orders (filter)"},
			{URL: "/chat", UID: "chat", Description: "Team chat (script)", EventTypes: []string{"order.created"}},
			{URL: pathStock, UID: "stock", Description: "Stock (in order)"},
			{Polling: true, UID: pollingEndpoint, Description: "Reports, from a private network"},
		},
		complaint: "Acme's accounting never got order " + orderID(lostOrder) + ".", search: sampleApp + " " + orderID(lostOrder),
	},
	{
		uid: "birch", name: "Birch Books", every: 1,
		endpoints: []client.Endpoint{{URL: pathDown, Description: "Shop"}},
		complaint: "Birch Books gets nothing: its server is down.", search: "birch",
	},
	{
		uid: "cedar", name: "Cedar Clinic", every: 4,
		endpoints: []client.Endpoint{{URL: "/webhooks", Description: "Turned off for a migration", Disabled: true}},
		complaint: "Cedar Clinic gets nothing, although its server is up.", search: "cedar",
	},
	{
		uid: "dune", name: "Dune Bikes", every: 2,
		endpoints: []client.Endpoint{{URL: "/billing", Description: "Billing", EventTypes: []string{"invoice.paid"}}},
		complaint: "Dune Bikes gets invoices, but no orders.", search: "dune",
	},
}

// sampleSettings are the requests that complete the endpoints of sampleApp.
var sampleSettings = []struct {
	method, path string // below the endpoints
	body         any
}{
	{http.MethodPut, "review/filter", object{"filter": object{"data": object{"total_cents": object{"$gte": 7000}}}}},
	{http.MethodPatch, "chat/transformation", object{"enabled": true, "code": chatScript}},
	{http.MethodPut, "stock/order", svixapi.Order{Ordered: true, OnFailure: "block"}},
}

const chatScript = `function handler(webhook) {
  const { order, total_cents } = webhook.payload;
  webhook.payload = { text: "New order " + order + ": " + (total_cents / 100).toFixed(2) + " EUR" };
  return webhook;
}
`

func orderID(order int) string { return fmt.Sprintf("ord_%d", order) }

// customerServers are the receivers of all sample customers.
type customerServers struct {
	repairURL            string
	hasRefused, repaired atomic.Bool
	busyOrder            atomic.Int64 // the last that pathStock has refused
}

func (c *customerServers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var event sampleEvent
	body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<20))
	_ = json.Unmarshal(body, &event) // a test event may have another shape
	switch path := r.URL.Path; {
	case path == pathRepair:
		c.repaired.Store(true)
		fmt.Fprintln(w, "The server is up. Now replay the endpoint's messages.")
	case path == pathDown && !c.repaired.Load():
		respondWith(http.StatusServiceUnavailable, "no backend is available")(w, r)
	case path == pathLedger && event.Order == lostOrder && !c.hasRefused.Swap(true):
		w.Header().Set("Webhook-Delivery", "abort-message")
		respondWith(http.StatusConflict, "the ledger is locked for the month's closing")(w, r)
	case path == pathStock && event.Order >= firstOrder+initialOrders && event.Order%busyEvery == 0 && c.busyOrder.Swap(int64(event.Order)) != int64(event.Order):
		respondWith(http.StatusServiceUnavailable, "the stock is being updated")(w, r)
	}
}

// createCustomers gives each customer a port of its own.
func (s *samples) createCustomers(ctx context.Context) error {
	for _, customer := range sampleCustomers {
		url, err := s.serve(&s.customers)
		if err != nil {
			return err
		}
		if _, err := s.api.CreateApp(ctx, client.App{Name: customer.name, UID: customer.uid}); err != nil {
			return err
		}
		for _, e := range customer.endpoints {
			if e.URL == pathDown {
				s.customers.repairURL = url + pathRepair
			}
			if !e.Polling {
				e.URL = url + e.URL
			}
			if _, err := s.api.CreateEndpoint(ctx, customer.uid, e, client.EndpointOptions{}); err != nil {
				return err
			}
		}
	}
	for _, setting := range sampleSettings {
		if _, err := s.fanOut.Do(ctx, setting.method, svixapi.AppPath(sampleApp)+"/endpoint/"+setting.path, setting.body, nil); err != nil {
			return fmt.Errorf("%s: %w", setting.path, err)
		}
	}
	return nil
}

// consume reads and confirms the messages of the polling endpoint.
func (s *samples) consume(ctx context.Context) error {
	page, err := s.api.Poll(ctx, sampleApp, pollingEndpoint, sampleConsumer, client.PollOptions{})
	if err != nil || len(page.Data) == 0 {
		return err
	}
	return s.api.CommitOffset(ctx, sampleApp, pollingEndpoint, sampleConsumer, page.Data[len(page.Data)-1].Offset)
}

// notifyCustomers sends an order's event as a message, which its order's id finds.
func (s *samples) notifyCustomers(ctx context.Context, event sampleEvent) error {
	m := client.NewMessage{EventType: event.Type, Payload: event, EventID: orderID(event.Order)}
	for _, customer := range sampleCustomers {
		if event.Order%customer.every != 0 {
			continue
		}
		if _, err := s.api.SendMessage(ctx, customer.uid, m); err != nil {
			return err
		}
	}
	return nil
}
