package peernet

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/test/randtest"
)

// A testServer serves internal HTTP and can be restarted at the same address.
type testServer struct {
	t       *testing.T
	dir, id string
	address string
	handler fasthttp.RequestHandler
	options InternalServerOptions

	layer  *StreamLayer
	server *InternalServer
}

func startServer(t *testing.T, dir, id string, h fasthttp.RequestHandler) *testServer {
	t.Helper()
	o := &testServer{t: t, dir: dir, id: id, address: "127.0.0.1:0", handler: h}
	o.options.Logger = slog.New(slog.DiscardHandler)
	o.open()
	t.Cleanup(func() { o.kill() })
	return o
}

func (o *testServer) open() {
	o.t.Helper()
	o.layer = listenAs(o.t, o.dir, o.id, func(s *StreamOptions) { s.Bind = o.address })
	o.address = o.layer.Addr().String()
	o.server = ServeInternal(o.layer.HTTPListener(), o.handler, o.options)
}

// shutDown stops the server gracefully.
func (o *testServer) shutDown() {
	o.t.Helper()
	if err := o.server.Shutdown(o.t.Context()); err != nil {
		o.t.Error(err)
	}
	o.layer.Close()
}

// kill stops the server without finishing active requests.
func (o *testServer) kill() {
	o.layer.Close()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	o.server.Shutdown(ctx)
}

// clientOf makes a client of node id.
func clientOf(t *testing.T, dir, id string, o InternalClientOptions) *InternalClient {
	t.Helper()
	c := NewInternalClient(listenAs(t, dir, id, nil), o)
	t.Cleanup(func() { c.Close(); c.Close() })
	return c
}

// post sends a POST and returns the response's status and body.
func post(ctx context.Context, c *InternalClient, address, body string) (int, string, error) {
	var req fasthttp.Request
	var resp fasthttp.Response
	req.Header.SetMethod("POST")
	req.SetRequestURI("/v1/x")
	req.Header.SetHost("cluster")
	req.SetBodyString(body)
	err := c.Do(ctx, address, &req, &resp)
	return resp.StatusCode(), string(resp.Body()), err
}

// secured runs a test without and with TLS.
func secured(t *testing.T, test func(t *testing.T, dir string)) {
	t.Run("plain", func(t *testing.T) { noLeaks(t); test(t, "") })
	t.Run("tls", func(t *testing.T) { noLeaks(t); test(t, certDir(t, "n1", "n2")) })
}

func TestInternalRoundTrip(t *testing.T) {
	secured(t, func(t *testing.T, dir string) {
		o := startServer(t, dir, "n1", func(ctx *fasthttp.RequestCtx) {
			switch {
			case string(ctx.Path()) == "/panic":
				panic("on purpose")
			case string(ctx.Path()) == "/204":
				ctx.SetStatusCode(204)
			default:
				ctx.Response.Header.Set("X-Peer", PeerOf(ctx))
				ctx.Response.Header.SetBytesV("X-Uri", ctx.Request.Header.RequestURI())
				ctx.Response.Header.SetBytesV("X-Auth", ctx.Request.Header.Peek("Authorization"))
				ctx.Response.Header.SetBytesV("X-Method", ctx.Method())
				ctx.SetBody(ctx.PostBody())
			}
		})
		c := clientOf(t, dir, "n2", InternalClientOptions{})
		peer := ""
		if dir != "" {
			peer = "n2"
		}
		big := strings.Repeat("0123456789abcdef", 1<<20) // 16 MiB
		for _, x := range []struct{ method, uri, body string }{
			{"GET", "/v1/deliveries?limit=2&after=%2F", ""},
			{"POST", "/v1/../v1//sends?a=b+c", "{}"},
			{"PUT", "/v1/x", big},
			{"HEAD", "/v1/x", ""},
			{"DELETE", "/204", ""},
			{"GET", "/panic", ""},
			{"POST", "/v1/again", big},
		} {
			var req fasthttp.Request
			var resp fasthttp.Response
			req.Header.SetMethod(x.method)
			req.SetRequestURI(x.uri)
			req.Header.SetHost("cluster")
			req.Header.Set("Authorization", "Bearer key")
			req.SetBodyString(x.body)
			if err := c.Do(t.Context(), o.address, &req, &resp); err != nil {
				t.Fatalf("%s %s: %v", x.method, x.uri, err)
			}
			status := 200
			switch x.uri {
			case "/204":
				status = 204
			case "/panic":
				status = 500
			default:
				for name, want := range map[string]string{"X-Peer": peer, "X-Uri": x.uri, "X-Auth": "Bearer key", "X-Method": x.method} {
					if got := string(resp.Header.Peek(name)); got != want {
						t.Errorf("%s %s: %s is %q, want %q", x.method, x.uri, name, got, want)
					}
				}
			}
			if resp.StatusCode() != status {
				t.Errorf("%s %s: %d, want %d", x.method, x.uri, resp.StatusCode(), status)
			}
			if got := string(resp.Body()); got != x.body {
				t.Errorf("%s %s: a body of %d bytes, want %d", x.method, x.uri, len(got), len(x.body))
			}
			if got := resp.Header.ContentType(); len(got) > 0 {
				t.Errorf("%s %s: the client invents the content type %q", x.method, x.uri, got)
			}
		}
		// Only the panic required a second connection.
		if n := c.layer.conns; len(n) > 2 {
			t.Errorf("%d connections are open", len(n))
		}
	})
}

func TestInternalBounds(t *testing.T) {
	secured(t, func(t *testing.T, dir string) {
		o := startServer(t, dir, "n1", func(ctx *fasthttp.RequestCtx) { ctx.SetBodyString(strings.Repeat("x", 2<<20)) })
		c := clientOf(t, dir, "n2", InternalClientOptions{RequestBytes: internalBodyBytes + 2<<20})
		if status, _, err := post(t.Context(), c, o.address, strings.Repeat("x", internalBodyBytes+1<<20)); err != nil || status != 413 {
			t.Errorf("a body that is too large for the server: %d, %v", status, err)
		}
		if _, _, err := post(t.Context(), c, o.address, strings.Repeat("x", internalBodyBytes+3<<20)); !errors.Is(err, ErrNotSent) {
			t.Errorf("a body that is too large for the client: %v", err)
		}
		small := clientOf(t, dir, "n2", InternalClientOptions{ResponseBytes: 1 << 20})
		if _, _, err := post(t.Context(), small, o.address, ""); !errors.Is(err, ErrUnknown) {
			t.Errorf("a response that is too large: %v", err)
		}
		var req fasthttp.Request
		req.SetRequestURI("/v1/x")
		req.Header.SetHost("cluster")
		req.Header.Set("X-Large", strings.Repeat("x", 100<<10))
		var resp fasthttp.Response
		if err := c.Do(t.Context(), o.address, &req, &resp); err != nil || resp.StatusCode() != 431 {
			t.Errorf("a head that is too large: %d, %v", resp.StatusCode(), err)
		}
		req.Header.Del("X-Large")
		req.SetBodyStream(strings.NewReader("x"), 1)
		if err := c.Do(t.Context(), o.address, &req, &resp); !errors.Is(err, ErrNotSent) {
			t.Errorf("a body that is a stream: %v", err)
		}
	})
}

// The server restarts while the client has pooled connections. Every call succeeds and is handled
// once.
func TestInternalServerRestarts(t *testing.T) {
	secured(t, func(t *testing.T, dir string) {
		var handled atomic.Int64
		o := startServer(t, dir, "n1", func(ctx *fasthttp.RequestCtx) { handled.Add(1) })
		c := clientOf(t, dir, "n2", InternalClientOptions{})
		for i := range 6 {
			var wg sync.WaitGroup
			for range 8 { // that many connections
				wg.Go(func() {
					if _, _, err := post(t.Context(), c, o.address, strings.Repeat("x", i*100_000)); err != nil {
						t.Errorf("after %d restarts: %v", i, err)
					}
				})
			}
			wg.Wait()
			if i%2 == 0 {
				o.shutDown()
			} else {
				o.kill()
			}
			o.open()
		}
		if handled.Load() != 48 {
			t.Errorf("%d requests were handled of 48", handled.Load())
		}
	})
}

// serveScript serves each accepted connection with the next function and then closes it. wait
// returns when all functions have.
func serveScript(t *testing.T, l net.Listener, conns ...func(c net.Conn)) (wait func()) {
	var wg sync.WaitGroup
	wg.Go(func() {
		for _, serve := range conns {
			c, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer c.Close()
				c.SetDeadline(time.Now().Add(patience))
				serve(c)
			})
		}
	})
	return wg.Wait
}

func readRequest(c net.Conn) {
	var req fasthttp.Request
	req.Read(bufio.NewReader(c))
}

const empty200 = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

// The server closes a pooled connection after the client has checked it. The client retries only if
// the server sent goodbye.
func TestInternalGoodbye(t *testing.T) {
	secured(t, func(t *testing.T, dir string) {
		for _, size := range []int{0, 16 << 20} {
			for _, polite := range []bool{true, false} {
				n1 := listenAs(t, dir, "n1", nil)
				c := clientOf(t, dir, "n2", InternalClientOptions{})
				wait := serveScript(t, n1.HTTPListener(),
					func(c net.Conn) {
						readRequest(c)
						io.WriteString(c, empty200)
						// The next request begins to arrive and is not read.
						p := c.(*peerConn)
						for p.socket.quiet() {
							runtime.Gosched() // poll, because a blocking read would consume data
						}
						if polite {
							c.Write([]byte{goodbye})
						}
					},
					func(c net.Conn) {
						readRequest(c)
						io.WriteString(c, empty200)
					})
				address := n1.Addr().String()
				if _, body, err := post(t.Context(), c, address, ""); err != nil || body != "ok" {
					t.Fatalf("the first request: %q, %v", body, err)
				}
				_, body, err := post(t.Context(), c, address, strings.Repeat("x", size))
				if polite && (err != nil || body != "ok") {
					t.Errorf("%d bytes, goodbye: %q, %v", size, body, err)
				}
				if !polite && !errors.Is(err, ErrUnknown) {
					t.Errorf("%d bytes, closed: %v", size, err)
				}
				n1.Close()
				wait()
			}
		}
	})
}

// TestInternalCutOff has the server close a new connection in every phase.
func TestInternalCutOff(t *testing.T) {
	secured(t, func(t *testing.T, dir string) {
		say := func(text string) func(net.Conn) {
			return func(c net.Conn) { readRequest(c); io.WriteString(c, text) }
		}
		large := strings.Repeat("x", 16<<20)
		for _, x := range []struct {
			name, body string
			serve      func(net.Conn)
			want       error
		}{
			{"before it reads", "", func(net.Conn) {}, ErrUnknown},
			{"goodbye on a new connection", "", say("Q"), ErrNotSent},
			{"in a small request", "x", func(c net.Conn) { c.Read(make([]byte, 20)) }, ErrUnknown},
			{"in a large request", large, func(c net.Conn) { io.CopyN(io.Discard, c, 1<<20) }, ErrUnknown},
			{"after a small request", "x", readRequest, ErrUnknown},
			{"after a large request", large, readRequest, ErrUnknown},
			{"in the status line", "", say("HTTP/1.1 20"), ErrUnknown},
			{"in the head", "", say("HTTP/1.1 200 OK\r\nContent-Le"), ErrUnknown},
			{"in the body", "", say("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf"), ErrUnknown},
			{"in a chunk", "", say("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\na\r\nhalf"), ErrUnknown},
			{"between chunks", "", say("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n"), ErrUnknown},
			{"garbage", "", say("no HTTP at all\r\n\r\n"), ErrUnknown},
			{"after the response", "", say(empty200), nil},
			{"two responses", "", say(empty200 + empty200), nil},
			{"a refusal of a large request", large, func(c net.Conn) {
				c.Read(make([]byte, 100))
				io.WriteString(c, "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
				io.CopyN(io.Discard, c, 8<<20)
			}, nil},
			{"a success of half a request", large, func(c net.Conn) {
				c.Read(make([]byte, 100))
				io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
			}, ErrUnknown},
		} {
			n1 := listenAs(t, dir, "n1", nil)
			c := clientOf(t, dir, "n2", InternalClientOptions{})
			wait := serveScript(t, n1.HTTPListener(), x.serve, func(net.Conn) { t.Errorf("%s: it was sent twice", x.name) })
			_, _, err := post(t.Context(), c, n1.Addr().String(), x.body)
			if !errors.Is(err, x.want) {
				t.Errorf("%s: %v, want %v", x.name, err, x.want)
			}
			if x.name == "two responses" && len(c.layer.conns) != 0 {
				t.Errorf("%s: the connection is kept", x.name)
			}
			c.Close()
			n1.Close()
			wait()
		}
	})
}

func TestInternalNotSent(t *testing.T) {
	noLeaks(t)
	dir := certDir(t, "n1", "n2")
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	gone.Close()
	c := clientOf(t, dir, "n2", InternalClientOptions{ConnectTimeout: 50 * time.Millisecond})
	if _, _, err := post(t.Context(), c, gone.Addr().String(), "x"); !errors.Is(err, ErrNotSent) {
		t.Errorf("no listener: %v", err)
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if _, _, err := post(t.Context(), c, silent.Addr().String(), "x"); !errors.Is(err, ErrNotSent) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("no response to the handshake: %v", err)
	}
	n1 := startServer(t, dir, "n1", func(*fasthttp.RequestCtx) { t.Error("the handler was reached") })
	stranger := clientOf(t, certDir(t, "n2"), "n2", InternalClientOptions{})
	if _, _, err := post(t.Context(), stranger, n1.address, "x"); !errors.Is(err, ErrNotSent) {
		t.Errorf("another CA: %v", err)
	}
	refused := listenAs(t, dir, "n2", nil)
	forceCert(refused, loadCA(t, dir).issue(nil, "n2"))
	if _, _, err := post(t.Context(), NewInternalClient(refused, InternalClientOptions{}), n1.address, "x"); !errors.Is(err, ErrNotSent) || !strings.Contains(err.Error(), "refused this node's certificate") {
		t.Errorf("a certificate that the server refuses: %v", err)
	}
	c.Close()
	if _, _, err := post(t.Context(), c, n1.address, "x"); !errors.Is(err, ErrNotSent) {
		t.Errorf("a closed client: %v", err)
	}
	if len(c.pools) != 0 {
		t.Errorf("%d addresses are remembered", len(c.pools))
	}
}

// TestInternalDeadlines ends calls in every phase, by deadline and by cancel.
func TestInternalDeadlines(t *testing.T) {
	secured(t, func(t *testing.T, dir string) {
		for _, x := range []struct {
			name, body string
			serve      func(net.Conn)
		}{
			{"not read", strings.Repeat("x", 16<<20), func(c net.Conn) { c.Read(make([]byte, 1)) }},
			{"not answered", "x", readRequest},
			{"half a head", "x", func(c net.Conn) { readRequest(c); io.WriteString(c, "HTTP/1.1 200 OK\r\n") }},
			{"half a body", "x", func(c net.Conn) {
				readRequest(c)
				io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf")
			}},
		} {
			for _, cancel := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, cancel %t", x.name, cancel), func(t *testing.T) {
					t.Parallel()
					n1 := listenAs(t, dir, "n1", nil)
					c := clientOf(t, dir, "n2", InternalClientOptions{})
					reached, over := make(chan struct{}), make(chan struct{})
					wait := serveScript(t, n1.HTTPListener(), func(c net.Conn) {
						x.serve(c)
						close(reached)
						<-over
					})
					ctx, stop := context.WithTimeout(t.Context(), 300*time.Millisecond)
					want := context.DeadlineExceeded
					if cancel {
						stop()
						ctx, stop = context.WithCancel(t.Context())
						want = context.Canceled
						go func() { <-reached; stop() }()
					}
					_, _, err := post(ctx, c, n1.Addr().String(), x.body)
					if !errors.Is(err, ErrUnknown) && !(errors.Is(err, ErrNotSent) && !cancel) || !errors.Is(err, want) {
						t.Errorf("%s: %v, want %v", x.name, err, want)
					}
					stop()
					close(over)
					n1.Close()
					wait()
				})
			}
		}
	})
}

// Calls wait for a free connection, and fail immediately once too many are waiting.
func TestInternalQueue(t *testing.T) {
	noLeaks(t)
	inside, answer := make(chan struct{}), make(chan struct{})
	o := startServer(t, "", "n1", func(*fasthttp.RequestCtx) {
		inside <- struct{}{}
		<-answer
	})
	c := clientOf(t, "", "n2", InternalClientOptions{AddressConns: 2, AddressWaiters: 1, Addresses: 1})
	var wg sync.WaitGroup
	call := func() {
		wg.Go(func() {
			if _, _, err := post(t.Context(), c, o.address, "x"); err != nil {
				t.Error(err)
			}
		})
	}
	call()
	call()
	<-inside
	<-inside
	if _, _, err := post(t.Context(), c, c.layer.Addr().String(), "x"); !errors.Is(err, ErrNotSent) || !strings.Contains(err.Error(), "1 other addresses") {
		t.Errorf("a second address: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := post(ctx, c, o.address, "x"); !errors.Is(err, ErrNotSent) || !errors.Is(err, context.Canceled) {
		t.Errorf("waiting for a connection: %v", err)
	}
	p := c.pools[o.address]
	c.mu.Lock()
	p.callers++ // simulate a waiting call
	c.mu.Unlock()
	if _, _, err := post(t.Context(), c, o.address, "x"); !errors.Is(err, ErrNotSent) || !strings.Contains(err.Error(), "1 calls wait") {
		t.Errorf("call over the waiter limit: %v", err)
	}
	c.removeCaller(o.address, p)
	call() // waits until another call returns its connection
	answer <- struct{}{}
	<-inside
	close(answer)
	wg.Wait()
	if len(p.idle) > 2 {
		t.Errorf("%d connections", len(p.idle))
	}
}

// A burst of calls, as after an election, stays within the server's limit of handshakes.
func TestInternalClientLimitsConcurrentDials(t *testing.T) {
	secured(t, func(t *testing.T, dir string) {
		layer := listenAs(t, dir, "n1", func(s *StreamOptions) { s.Handshakes, s.HandshakeTimeout = 2*maxConcurrentDials, time.Minute })
		server := ServeInternal(layer.HTTPListener(), func(*fasthttp.RequestCtx) {}, InternalServerOptions{Logger: slog.New(slog.DiscardHandler)})
		t.Cleanup(func() { layer.Close(); server.Shutdown(context.Background()) })
		c := clientOf(t, dir, "n2", InternalClientOptions{ConnectTimeout: time.Minute})
		var wg sync.WaitGroup
		for range 200 {
			wg.Go(func() {
				if _, _, err := post(t.Context(), c, layer.Addr().String(), "x"); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
	})
}

// Unused connections are closed after IdleDuration.
func TestInternalIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewInternalClient(&StreamLayer{}, InternalClientOptions{})
		add := func(address string) {
			p := c.pools[address]
			if p == nil {
				p = &addressPool{}
				c.pools[address] = p
			}
			near, far := net.Pipe()
			t.Cleanup(func() { far.Close() })
			c.put(p, &peerConn{Conn: near, socket: &socket{}, layer: c.layer})
		}
		count := func(address string) int {
			c.mu.Lock()
			defer c.mu.Unlock()
			if p := c.pools[address]; p != nil {
				return len(p.idle)
			}
			return -1
		}
		add("a")
		time.Sleep(20 * time.Second)
		add("a")
		add("b")
		synctest.Sleep(10 * time.Second)
		if count("a") != 1 || count("b") != 1 {
			t.Errorf("after 30 s: %d and %d", count("a"), count("b"))
		}
		synctest.Sleep(20 * time.Second)
		if count("a") != -1 || count("b") != -1 || c.sweep != nil {
			t.Errorf("after 50 s: %d and %d", count("a"), count("b"))
		}
		add("a")
		c.Close()
	})
}

// The server restarts at random under load. A successful request was handled exactly once, a
// request with ErrNotSent never, and a request with ErrUnknown at most once.
func TestInternalOutcomesAreTrue(t *testing.T) {
	secured(t, func(t *testing.T, dir string) {
		seed := randtest.Seed(t)
		requests := randtest.Scaled(t, 2000)
		handled := make([]atomic.Int32, requests)
		o := startServer(t, dir, "n1", func(ctx *fasthttp.RequestCtx) {
			body, _, _ := bytes.Cut(ctx.PostBody(), []byte{' '})
			if i, err := strconv.Atoi(string(body)); err == nil {
				handled[i].Add(1)
			}
			ctx.SetBody(body)
		})
		address := o.address
		c := clientOf(t, dir, "n2", InternalClientOptions{AddressConns: 16})
		outcomes := make([]error, requests)
		var next atomic.Int64
		ended := make(chan struct{}, requests)
		var wg sync.WaitGroup
		for w := range 16 {
			wg.Go(func() {
				random := rand.New(rand.NewPCG(seed, uint64(w)))
				for {
					i := int(next.Add(1)) - 1
					if i >= requests {
						return
					}
					size := random.IntN(100)
					if random.IntN(20) == 0 {
						size = random.IntN(1 << 20)
					}
					_, body, err := post(t.Context(), c, address, fmt.Sprintf("%d %s", i, strings.Repeat("x", size)))
					if outcomes[i] = err; err == nil && body != strconv.Itoa(i) {
						t.Errorf("request %d got response %q", i, body)
					}
					ended <- struct{}{}
				}
			})
		}
		random := rand.New(rand.NewPCG(seed, 99))
		restarts := 0
		for left := requests; left > 0; {
			for range min(left, 1+random.IntN(100)) {
				<-ended
				left--
			}
			if random.IntN(2) == 0 {
				o.shutDown()
			} else {
				o.kill()
			}
			o.open()
			restarts++
		}
		wg.Wait()
		o.shutDown() // wait for the handlers
		answered, notSent, unknown := 0, 0, 0
		for i, err := range outcomes {
			n := handled[i].Load()
			switch {
			case err == nil:
				answered++
				if n != 1 {
					t.Errorf("request %d got a response and was handled %d times", i, n)
				}
			case errors.Is(err, ErrNotSent):
				notSent++
				if n != 0 {
					t.Errorf("request %d was not sent and handled %d times: %v", i, n, err)
				}
			case errors.Is(err, ErrUnknown):
				unknown++
				if n > 1 {
					t.Errorf("request %d was handled %d times: %v", i, n, err)
				}
			default:
				t.Errorf("request %d ended otherwise: %v", i, err)
			}
		}
		t.Logf("%d restarts: %d answered, %d not sent, %d unknown", restarts, answered, notSent, unknown)
	})
}

// A fakeConn records writes. Each Read calls reading and returns one byte.
type fakeConn struct {
	net.Conn
	reading func()
	written []byte
}

func (c *fakeConn) Read(b []byte) (int, error) { c.reading(); b[0] = 'G'; return 1, nil }
func (c *fakeConn) Write(b []byte) (int, error) {
	c.written = append(c.written, b...)
	return len(b), nil
}
func (c *fakeConn) SetWriteDeadline(time.Time) error { return nil }
func (c *fakeConn) Close() error                     { return nil }

// goodbye is written only if Read has returned no byte of the current request.
func TestServedConnSaysGoodbye(t *testing.T) {
	server := &InternalServer{conns: make(map[*servedConn]struct{})}
	read := func(c *servedConn) int { n, _ := c.Read(make([]byte, 1)); return n }
	answered := func(c *servedConn) { server.connState(c, fasthttp.StateIdle) }
	for name, x := range map[string]struct {
		before func(c *servedConn)
		want   string
	}{
		"new":                         {func(*servedConn) {}, "Q"},
		"closed twice":                {func(c *servedConn) { c.Close() }, "Q"},
		"in a request":                {func(c *servedConn) { read(c) }, ""},
		"after a response":            {func(c *servedConn) { read(c); read(c); answered(c) }, "Q"},
		"in the next request":         {func(c *servedConn) { read(c); answered(c); read(c) }, ""},
		"a response that comes late":  {func(c *servedConn) { read(c); c.Close(); answered(c) }, ""},
		"a request that comes late":   {func(c *servedConn) { c.Close(); answered(c) }, "Q"},
		"a response without requests": {func(c *servedConn) { answered(c) }, "Q"},
	} {
		inner := &fakeConn{reading: func() {}}
		c := &servedConn{Conn: inner, server: server}
		x.before(c)
		c.Close()
		if string(inner.written) != x.want {
			t.Errorf("%s: %q, want %q", name, inner.written, x.want)
		}
		if n := read(c); n != 0 {
			t.Errorf("%s: a request is read after the close", name)
		}
	}
	// Data is discarded if Close happens during Read.
	inner := &fakeConn{}
	c := &servedConn{Conn: inner, server: server}
	inner.reading = func() { c.Close() }
	if n, err := c.Read(make([]byte, 1)); n != 0 || !errors.Is(err, net.ErrClosed) || string(inner.written) != "Q" {
		t.Errorf("closed while reading: %d, %v, wrote %q", n, err, inner.written)
	}
}
