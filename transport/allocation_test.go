//go:build !race

// The race detector changes how sync.Pool behaves, so this file excludes it.

package transport

import (
	"fmt"
	"net"
	"testing"
	"time"
)

func TestHeadDoesNotAllocate(t *testing.T) {
	req, s := benchRequest(300), newSigners()
	dest := destination{host: req.Host, port: req.Port, tls: true}
	buf := appendHead(nil, req, dest, "harepost", s, time.Unix(1700000000, 0))
	if n := testing.AllocsPerRun(200, func() { buf = appendHead(buf[:0], req, dest, "harepost", s, time.Unix(1700000000, 0)) }); n != 0 {
		t.Errorf("%.0f allocations, want none", n)
	}
}

// HMAC states are cached per secret, so allocations do not depend on the body size.
func TestSigningAllocations(t *testing.T) {
	for _, bytes := range []int{300, 64 << 10} {
		s, body, buf := newSigners(), make([]byte, bytes), make([]byte, 0, 1024)
		secrets := []string{secretA, secretB}
		sign := func() { buf = s.appendHeaders(buf[:0], secrets, "hr_test", body, time.Unix(1_790_000_000, 0)) }
		sign()
		if n := testing.AllocsPerRun(200, sign); n > 1 {
			t.Errorf("%d bytes, two secrets, both schemes: %.0f allocations, want at most 1", bytes, n)
		}
	}
}

// The allocations for an exchange stay within a fixed budget.
func TestExchangeAllocations(t *testing.T) {
	for name, limit := range map[string]float64{"empty": 0, "usual": 0, "chunked": 0, "busy": 0} {
		exchange := exchanging(t, targetResponses[name])
		exchange()
		if n := testing.AllocsPerRun(200, exchange); n > limit {
			t.Errorf("%s: %.0f allocations, want at most %.0f", name, n, limit)
		}
	}
}

func TestSigningMessageWithNewSecretDoesNotAllocate(t *testing.T) {
	const runs = 200
	var secrets []string
	for i := range runs + 1 {
		secrets = append(secrets, fmt.Sprintf("whsec_%0100d", i))
	}
	buf, body := make([]byte, 0, 1024), []byte(messageBody)
	if n := testing.AllocsPerRun(runs, func() {
		buf = appendMessageSignatures(buf[:0], secrets[:1], "", messageID, body, time.Unix(1700000000, 0))
		secrets = secrets[1:]
	}); n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}

// An attempt on an existing connection does not allocate. The race detector changes how sync.Pool
// behaves, so this file excludes it.
func TestDoDoesNotAllocate(t *testing.T) {
	addr := receiver(t, func(c net.Conn) {
		buf, answer := make([]byte, 16<<10), []byte(reply(200, "ok"))
		for {
			if _, err := c.Read(buf); err != nil { // a small request is one write, so one read
				return
			}
			if _, err := c.Write(answer); err != nil {
				return
			}
		}
	})
	tr := open(t)
	req := to(addr, "POST", "/hooks", `{"a":1}`)
	req.Headers = []Header{{"Content-Type", "application/json"}}
	req.IdempotencyKey = "key"
	var res Result
	attempt := func() {
		if tr.Do(req, &res); res.Outcome != Delivered {
			t.Fatal(res.Error())
		}
	}
	attempt()
	if n := testing.AllocsPerRun(500, attempt); n >= 1 {
		t.Errorf("%v allocations", n)
	}
	req.Secrets = []string{secretA}
	attempt()
	if n := testing.AllocsPerRun(500, attempt); n >= 3 {
		t.Errorf("%v allocations when signed", n)
	}
}

func TestAbsoluteFormDoesNotAllocate(t *testing.T) {
	p, dest := &Proxy{basic: "dTpw"}, destination{host: "hooks.example.com", port: 8080}
	head := make([]byte, 0, firstRead)
	if n := testing.AllocsPerRun(100, func() { p.absoluteForm(append(head, "GET / HTTP/1.1\r\n\r\n"...), "GET", dest) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
