package transport

import (
	"bytes"
	"io"
	"net/http"
	"runtime"
	"testing"
	"time"
	"weak"
)

// The receiver responds only when the payload has left the sender's memory.
func TestWrittenRequestHoldsNoPayload(t *testing.T) {
	const size = 200 << 10
	ca := newAuthority(t)
	for _, protocol := range []string{"http/1.1", "h2"} {
		written, tr := make(chan weak.Pointer[byte], 1), open(t, trust(ca))
		addr, _ := serveHTTP2(t, ca, func(_ http.ResponseWriter, r *http.Request) {
			if n, _ := io.Copy(io.Discard, r.Body); n != size {
				t.Errorf("%s: received %d bytes, want %d", protocol, n, size)
			}
			select {
			case payload := <-written:
				if runtime.GC(); payload.Value() != nil {
					t.Errorf("%s: the payload is still in memory", protocol)
				}
			case <-r.Context().Done():
			}
		}, protocol)
		req := overTLS(to(addr, "POST", "/", ""))
		req.Body, req.Timeout = bytes.Repeat([]byte("x"), size), time.Minute
		payload := weak.Make(&req.Body[0])
		req.Written = func() {
			req.Body = nil
			written <- payload
		}
		if res := do(tr, req); res.Outcome != Delivered {
			t.Errorf("%s: %+v", protocol, res)
		}
	}
}
