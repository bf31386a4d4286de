package fanout

import (
	"fmt"
	"testing"
)

func TestWildcardSelectsOnlyTheTypesBelowItsName(t *testing.T) {
	for _, ofInbox := range []bool{false, true} {
		ep := Endpoint{EventTypes: []string{"order.*", "user.role.*", "invoice.sent"}, HasWildcard: true, OfInbox: ofInbox}
		for eventType, want := range map[string]bool{
			"order.paid": true, "order.item.added": true, "order.x": true, "user.role.added": true, "invoice.sent": true,
			"order": false, "order.": false, "orders.paid": false, "my.order.paid": false, "Order.paid": false, "user.role": false, "user.new": false,
			"invoice.sent.again": ofInbox, "batch": ofInbox,
		} {
			if got := ep.Subscribes(eventType, nil); got != want {
				t.Errorf("inbox %t: subscribes to %s is %t, want %t", ofInbox, eventType, got, want)
			}
		}
	}
}

func TestWildcardDoesNotBypassChannels(t *testing.T) {
	ep := Endpoint{EventTypes: []string{"order.*"}, HasWildcard: true, Channels: []string{"eu"}}
	if !ep.Subscribes("order.paid", []string{"eu"}) || ep.Subscribes("order.paid", []string{"us"}) {
		t.Error("the endpoint must get order.paid in the channel eu only")
	}
}

// A program that embeds release 0.10.0 could store any text for an inbox's endpoint.
func TestStarFromAnEarlierReleaseSelectsNothing(t *testing.T) {
	ep := Endpoint{EventTypes: []string{"order.*", "*"}, OfInbox: true}
	if ep.Subscribes("order.paid", nil) {
		t.Error("an upgrade has changed what the endpoint receives")
	}
}

// BenchmarkSubscribes offers one message to 1,000 endpoints with ten entries each. A tenth subscribe.
func BenchmarkSubscribes(b *testing.B) {
	for _, bc := range []struct{ name, last string }{{"names", "paid"}, {"wildcards", "*"}} {
		endpoints := make([]Endpoint, 1000)
		for i := range endpoints {
			for j := range 10 {
				endpoints[i].EventTypes = append(endpoints[i].EventTypes, fmt.Sprintf("group%d.%s", (i+j)%100, bc.last))
			}
			endpoints[i].HasWildcard = bc.last == "*"
		}
		b.Run(bc.name, func(b *testing.B) {
			for b.Loop() {
				subscribers := 0
				for i := range endpoints {
					if endpoints[i].Subscribes("group42.paid", nil) {
						subscribers++
					}
				}
				if subscribers != 100 {
					b.Fatalf("%d subscribers, want 100", subscribers)
				}
			}
		})
	}
}
