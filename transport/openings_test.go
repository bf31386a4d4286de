package transport

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestNewConnectionsAreCountedByReason(t *testing.T) {
	taken := func(t *testing.T, tr *Transport, req *Request) *conn {
		return tr.pool.get(idleFor(t, tr, req, 0).dest)
	}
	idle := func(d time.Duration) func(*testing.T, *Transport, *Request) {
		return func(t *testing.T, tr *Transport, req *Request) { idleFor(t, tr, req, d) }
	}
	for name, tc := range map[string]struct {
		first   string // the first response
		between func(t *testing.T, tr *Transport, req *Request)
		want    string
	}{
		"in use": {reply(200, ""), func(t *testing.T, tr *Transport, req *Request) {
			c := taken(t, tr, req)
			t.Cleanup(func() { tr.pool.drop(c, reasonFailed) })
		}, "busy"},
		"Connection: close": {reply(200, "", "Connection: close"), nil, "receiver_closed"},
		"announced timeout": {reply(200, "", "Keep-Alive: timeout=5"), idle(2 * time.Minute), "receiver_closed"},
		"our idle time":     {reply(200, ""), idle(longestIdle()), "expired"},
		"our idle time, by the sweep": {reply(200, ""), func(_ *testing.T, tr *Transport, _ *Request) {
			tr.pool.sweep(time.Now().Add(longestIdle()))
		}, "expired"},
		"no space": {reply(200, ""), func(t *testing.T, tr *Transport, req *Request) {
			c := taken(t, tr, req)
			tr.pool.maxBytes = 0
			tr.pool.put(c, time.Now())
		}, "pool_full"},
		"closed while idle": {reply(200, ""), func(t *testing.T, tr *Transport, req *Request) {
			c := taken(t, tr, req)
			c.socket.CloseWrite() // the receiver closes in turn
			discard(c)
			tr.pool.put(c, time.Now())
			tr.pool.sweep(time.Now().Add(2 * time.Minute))
		}, "receiver_closed"},
		"not HTTP": {"hello\r\n\r\n", nil, "failed"},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int64
			tr := open(t)
			req := to(receiver(t, responding(func(*http.Request, string) string {
				if requests.Add(1) == 1 {
					return tc.first
				}
				return reply(200, "")
			})), "POST", "/", "{}")
			if do(tr, req); tc.between != nil {
				tc.between(t, tr, req)
			}
			do(tr, req)
			var text strings.Builder
			tr.WriteMetrics(&text)
			for _, label := range reasonLabels {
				want := 0
				if label == "first" || label == tc.want {
					want = 1
				}
				if line := fmt.Sprintf("opened_total{reason=%q} %d\n", label, want); !strings.Contains(text.String(), line) {
					t.Fatalf("%q is missing in\n%s", line, &text)
				}
			}
		})
	}
}
