package listen

import (
	"net"
	"testing"
)

// Forwarding to listen's own address would loop forever.
func TestForwarderDetectsLoops(t *testing.T) {
	f := func(to, own string, loop bool) {
		t.Helper()
		forward, err := newForwarder(to)
		if err != nil {
			t.Fatal(err)
		}
		address, err := net.ResolveTCPAddr("tcp", own)
		if err != nil {
			t.Fatal(err)
		}
		if err := forward.checkLoop(t.Context(), address); (err != nil) != loop {
			t.Errorf("%s from %s: %v, want a loop: %v", to, own, err, loop)
		}
	}
	f("http://127.0.0.1:9000", "127.0.0.1:9000", true)
	f("http://127.0.0.1:9000/hook", "127.0.0.1:9000", true)
	f("http://localhost:9000/", "127.0.0.1:9000", true)
	f("http://[::ffff:127.0.0.1]:9000/", "127.0.0.1:9000", true)
	f("http://127.0.0.1/", "127.0.0.1:80", true)
	f("https://127.0.0.1/", "127.0.0.1:443", true)
	f("http://127.0.0.1:9000/", "0.0.0.0:9000", true)
	f("http://0.0.0.0:9000/", "127.0.0.1:9000", true)
	f("http://[::1]:9000/", "[::]:9000", true)
	f("http://127.0.0.1:3000", "127.0.0.1:9000", false)
	f("http://127.0.0.2:9000", "127.0.0.1:9000", false)
	f("http://[::1]:9000", "127.0.0.1:9000", false)
	f("http://192.0.2.1:9000", "0.0.0.0:9000", false)
}
