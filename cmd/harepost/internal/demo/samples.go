package demo

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/harepost/harepost/client"
)

const (
	firstOrder    = 101
	initialOrders = 24              // sent before the console's address is printed
	orderInterval = 5 * time.Second // between later orders
)

var sampleEventTypes = []struct{ name, description string }{
	{"order.created", "A customer has placed an order."},
	{"order.shipped", "An order has left the warehouse."},
	{"invoice.paid", "The payment for an order has arrived."},
}

// A sampleEvent is the payload of the sample sends and messages.
type sampleEvent struct {
	Type       string `json:"type"`
	Order      int    `json:"order"`
	TotalCents int    `json:"total_cents"`
}

type object = map[string]any

// samples fills the console and the portal with the traffic of a made-up shop.
type samples struct {
	api     *client.Client
	targets []string // one for each of sampleServices
	orders  int      // sent so far

	customers customerServers
	receivers
}

// start starts the receivers, creates the initial data and returns a link to the portal.
func (s *samples) start(ctx context.Context) (portalURL string, err error) {
	for _, service := range sampleServices {
		url, err := s.serve(service)
		if err != nil {
			return "", err
		}
		s.targets = append(s.targets, url+"/webhooks/"+service.name)
	}
	if err := errors.Join(s.createEventTypes(ctx), s.createCustomers(ctx)); err != nil {
		return "", err
	}
	for range initialOrders {
		if err := s.sendOrder(ctx); err != nil {
			return "", err
		}
	}
	link, err := s.api.CreatePortalLink(ctx, sampleApp, client.PortalOptions{})
	return link.URL, err
}

func (s *samples) createEventTypes(ctx context.Context) error {
	for _, t := range sampleEventTypes {
		schema, err := json.Marshal(object{
			"type": "object", "examples": []sampleEvent{{t.name, firstOrder, 4990}},
			"properties": object{
				"type":        object{"type": "string", "description": "The event type"},
				"order":       object{"type": "integer", "description": "The order's number"},
				"total_cents": object{"type": "integer", "description": "The total, including tax"},
			},
		})
		if err == nil {
			_, err = s.api.PutEventType(ctx, client.EventType{Name: t.name, Description: t.description, Schemas: map[string]json.RawMessage{"1": schema}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendOrder sends the next order's event to every service and to the customers.
func (s *samples) sendOrder(ctx context.Context) error {
	order := firstOrder + s.orders
	s.orders++
	event := sampleEvent{sampleEventTypes[order%len(sampleEventTypes)].name, order, 990 + order*37%90*100}
	var sends []client.Send
	for i, service := range sampleServices {
		sends = append(sends, client.Send{Target: s.targets[i], Body: event, Sign: true, Labels: []string{event.Type}, Delivery: &service.policy})
	}
	results, err := s.api.SendBatch(ctx, sends)
	for _, r := range results {
		if r.Err != nil {
			err = r.Err
		}
	}
	if err != nil {
		return err
	}
	return s.notifyCustomers(ctx, event)
}
