package e2e

import (
	"bufio"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

// An inbox is an HTTPS target with its own host name that records its requests.
type inbox struct {
	url string // https://name:port
	got chan inboxRequest
}

// An inboxRequest is a request that an inbox received.
type inboxRequest struct {
	at     time.Time
	method string
	uri    string
	host   string
	header http.Header
	body   []byte
}

// inboxCapacity is how many unread requests an inbox buffers. Further requests block.
const inboxCapacity = 4096

// inbox starts an inbox on 127.0.0.1 with the name host. The handler is called with the number of
// each request, counted from 1.
func (w *world) inbox(t testing.TB, host string, answer func(n int, rw http.ResponseWriter, r *http.Request)) *inbox {
	t.Helper()
	in := &inbox{got: make(chan inboxRequest, inboxCapacity)}
	var mu sync.Mutex
	count := 0
	srv := &http.Server{
		ErrorLog: log.New(io.Discard, "", 0), // some tests cause failed handshakes
		Handler: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			if err != nil {
				return // the server was killed while it sent the request
			}
			mu.Lock()
			count++
			n := count
			mu.Unlock()
			select {
			case in.got <- inboxRequest{time.Now(), r.Method, r.RequestURI, r.Host, r.Header, body}:
				answer(n, rw, r)
			case <-r.Context().Done():
			}
		}),
	}
	ln := listenLoopback(t, "127.0.0.1:0")
	in.url = w.name(host, ln.Addr())
	serving := tls.NewListener(ln, &tls.Config{Certificates: []tls.Certificate{w.ca.Valid(host)}})
	var done sync.WaitGroup
	done.Go(func() { srv.Serve(serving) })
	t.Cleanup(func() { srv.Close(); done.Wait() })
	return in
}

// name makes host resolve to addr, and returns the URL of a target there.
func (w *world) name(host string, addr net.Addr) string {
	tcp := addr.(*net.TCPAddr)
	w.setDNS(host, "A", tcp.IP.String())
	return "https://" + host + ":" + strconv.Itoa(tcp.Port)
}

func listenLoopback(t testing.TB, address string) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return ln
}

// respondWith responds with the statuses in order, and then with the last one.
func respondWith(statuses ...int) func(int, http.ResponseWriter, *http.Request) {
	return func(n int, rw http.ResponseWriter, _ *http.Request) {
		rw.WriteHeader(statuses[min(n, len(statuses))-1])
	}
}

// next waits for the next request and returns it.
func (in *inbox) next(t testing.TB) inboxRequest {
	t.Helper()
	select {
	case l := <-in.got:
		return l
	case <-time.After(cmdtest.Timeout):
		t.Fatalf("no request to %s", in.url)
		return inboxRequest{}
	}
}

// empty fails the test if the inbox has unread requests.
func (in *inbox) empty(t testing.TB) {
	t.Helper()
	select {
	case l := <-in.got:
		t.Errorf("unexpected request to %s: %s %s", in.url, l.method, l.uri)
	default:
	}
}

// target starts an HTTPS target that writes raw responses. serve receives each connection after the
// handshake and one request. The connection is closed when serve returns.
func (w *world) target(t testing.TB, host string, serve func(*tls.Conn)) (url string) {
	t.Helper()
	return w.targetWith(t, host, w.ca.Valid(host), serve)
}

// targetWith is target with any certificate.
func (w *world) targetWith(t testing.TB, host string, cert tls.Certificate, serve func(*tls.Conn)) (url string) {
	t.Helper()
	config := &tls.Config{Certificates: []tls.Certificate{cert}}
	ln := serveConns(t, "127.0.0.1:0", func(c net.Conn) {
		secure := tls.Server(c, config)
		if secure.Handshake() != nil {
			return
		}
		req, err := http.ReadRequest(bufio.NewReader(secure))
		if err != nil {
			return
		}
		if _, err := io.Copy(io.Discard, req.Body); err == nil {
			serve(secure)
		}
	})
	return w.name(host, ln)
}

// serveConns accepts connections until the test ends. Then it closes them, and waits until serve
// has returned for each.
func serveConns(t testing.TB, address string, serve func(net.Conn)) net.Addr {
	t.Helper()
	ln := listenLoopback(t, address)
	var mu sync.Mutex
	open := map[net.Conn]bool{}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			open[c] = true
			mu.Unlock()
			all.Go(func() {
				serve(c)
				c.Close()
				mu.Lock()
				delete(open, c)
				mu.Unlock()
			})
		}
	})
	t.Cleanup(func() {
		ln.Close()
		mu.Lock()
		for c := range open {
			c.Close()
		}
		mu.Unlock()
		all.Wait()
	})
	return ln.Addr()
}

// writeAndClose writes text and closes the connection.
func writeAndClose(text string) func(*tls.Conn) {
	return func(c *tls.Conn) { io.WriteString(c, text) }
}

// writeAndWait writes text, and waits until the other side closes the connection.
func writeAndWait(text string) func(*tls.Conn) {
	return func(c *tls.Conn) {
		io.WriteString(c, text)
		io.Copy(io.Discard, c)
	}
}
