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
	unavailableAt hostMemo[time.Duration] // of the latest 502, 503 or 504, since processStart
}

// processStart lets a hostMemo hold monotonic times without a pointer.
var processStart = time.Now()

func (b *balancers) noteStatus(d destination, status int) {
	if status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout {
		b.unavailableAt.change(d, func(time.Duration) time.Duration { return time.Since(processStart) })
	}
}

// isSuspect reports whether the destination has been unavailable since c was opened.
func (b *balancers) isSuspect(c *conn) bool {
	at := b.unavailableAt.get(c.dest)
	return at != 0 && c.made.Sub(processStart) <= at
}
