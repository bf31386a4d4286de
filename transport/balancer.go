package transport

import (
	"net/http"
	"time"
)

// balancers lets a retry reach another instance behind a TCP load balancer. Such a balancer chooses
// the instance for each connection, so a kept connection would lead to the failing one again.
//
// Only a retry replaces its connection. Closing it at the failure would make healthy URLs of the
// same host pay for the handshakes.
type balancers struct {
	unavailableAt timeMemo[destination] // of the latest 502, 503 or 504
}

func (b *balancers) noteStatus(d destination, status int) {
	if status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout {
		b.unavailableAt.set(d, time.Now())
	}
}

// isSuspect reports whether the destination has been unavailable since c was opened.
func (b *balancers) isSuspect(c *conn) bool { return !b.unavailableAt.get(c.dest).Before(c.made) }
