package transport

import (
	"net"
	"net/http"
	"sync/atomic"
	"testing"
)

// The receiver is a balancer whose first connection leads to an instance that responds with status.
func TestRetryAfterUnavailableInstanceUsesNewConnection(t *testing.T) {
	for status, wantNew := range map[int]bool{502: true, 503: true, 504: true, 500: false, 429: false} {
		var connections atomic.Int32
		addr := receiver(t, func(c net.Conn) {
			response := reply(http.StatusOK, "")
			if connections.Add(1) == 1 {
				response = reply(status, "")
			}
			responding(always(response))(c)
		})
		tr, req := open(t), to(addr, "POST", "/", "{}")
		do(tr, req)
		if res := do(tr, req); !res.Timing.Reused {
			t.Errorf("after %d, a first attempt has opened a connection", status)
		}
		req.Attempt = 2
		if res := do(tr, req); res.Timing.Reused == wantNew || (res.Outcome == Delivered) != wantNew {
			t.Errorf("after %d, the retry got %d; it has used the kept connection: %t", status, res.Status, res.Timing.Reused)
		}
		if res := do(tr, req); !res.Timing.Reused || tr.Stats().OpenConns != 1 {
			t.Errorf("after %d, a further retry has not used the one kept connection: %+v", status, tr.Stats())
		}
	}
}
