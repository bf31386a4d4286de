package transport

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

// beyondBuffers is a body that the sockets of loopback cannot hold.
var beyondBuffers = make([]byte, 12<<20)

// An earlySite is a receiver that handles requests for /early before it has read their body.
type earlySite struct {
	tr       *Transport
	req      *Request
	arrivals atomic.Int32
}

// newEarlySite makes one delivery, so that the request is one that resend.go could send twice.
func newEarlySite(t *testing.T, scheme string, body []byte, early func(c net.Conn, body io.Reader)) *earlySite {
	s, ca := new(earlySite), newAuthority(t)
	serve := func(c net.Conn) {
		tcpOf(c).SetReadBuffer(128 << 10) // ends its growth
		for br := bufio.NewReader(c); ; {
			r, err := http.ReadRequest(br)
			if err != nil {
				return
			}
			if r.URL.Path == "/early" {
				s.arrivals.Add(1)
				early(c, r.Body)
				return
			}
			io.Copy(io.Discard, r.Body)
			io.WriteString(c, reply(200, ""))
		}
	}
	if scheme == "https" {
		serve = secureWith(ca, serve)
	}
	s.tr = openPatient(t, trust(ca), func(o *Options) { o.BodyDuration = time.Minute })
	s.req = to(receiver(t, serve), "POST", "/", "{}")
	s.req.Scheme, s.req.Timeout, s.req.MessageID = scheme, time.Minute, "msg_1"
	do(s.tr, s.req)
	s.req.URI, s.req.Body = "/early", body
	return s
}

func TestResponseBeforeTheEndOfTheRequestCounts(t *testing.T) {
	for _, scheme := range []string{"http", "https"} {
		for _, status := range []int{413, 401, 200} {
			for _, end := range []string{"stays", "closes", "resets"} {
				for _, body := range [][]byte{beyondBuffers[:900_000], beyondBuffers} {
					t.Run(fmt.Sprint(scheme, "/", status, "/", end, "/", len(body)), func(t *testing.T) {
						t.Parallel()
						testEarlyResponse(t, scheme, status, end, body)
					})
				}
			}
		}
	}
}

func testEarlyResponse(t *testing.T, scheme string, status int, end string, body []byte) {
	s := newEarlySite(t, scheme, body, func(c net.Conn, _ io.Reader) {
		io.WriteString(c, "HTTP/1.1 100 Continue\r\n\r\n"+reply(status, "enough"))
		switch end {
		case "stays":
			<-t.Context().Done()
		case "resets":
			resetting(c)
		}
	})
	if s.tr.stallTime = 10 * time.Millisecond; seesAcks {
		s.req.Timeout = time.Hour // an attempt that waits for its deadline fails the test
	} else if status == 200 {
		s.req.Timeout = 10 * time.Second
	}
	if res := do(s.tr, s.req); res.Status != status || string(res.Body) != "enough" || res.Timing.Resent || s.arrivals.Load() != 1 {
		t.Fatalf("after %d requests: %+v", s.arrivals.Load(), res)
	}
	s.req.URI, s.req.Body, s.req.Timeout = "/", nil, time.Minute
	if res := do(s.tr, s.req); res.Outcome != Delivered || res.Timing.Reused {
		t.Errorf("the next request: %+v", res)
	}
}

// A receiver that still reads after its 2xx gets the whole body. The receiver responds first and reads afterwards, or
// sends the request back while it reads.
func TestRequestIsCompletedAfterAnEarlySuccess(t *testing.T) {
	for _, scheme := range []string{"http", "https"} {
		for _, echoes := range []bool{false, true} {
			for _, body := range [][]byte{beyondBuffers[:900_000], beyondBuffers} {
				read := make(chan int64, 1)
				s := newEarlySite(t, scheme, body, func(c net.Conn, r io.Reader) {
					var n int64
					if echoes {
						fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", len(body))
						n, _ = io.Copy(c, r)
					} else {
						io.WriteString(c, reply(200, ""))
						n, _ = io.Copy(io.Discard, r)
					}
					read <- n
				})
				s.tr.stallTime, s.tr.listenAfter = time.Hour, 0
				if res, n := do(s.tr, s.req), <-read; res.Outcome != Delivered || n != int64(len(body)) {
					t.Errorf("%s, echo %t: %q, and the receiver has %d of %d bytes", scheme, echoes, res.Error(), n, len(body))
				}
			}
		}
	}
}

// A response that is read beside the write, but comes after the request, is an ordinary one.
func TestConnectionIsKeptAfterASlowWrite(t *testing.T) {
	for _, scheme := range []string{"http", "https"} {
		s := newEarlySite(t, scheme, beyondBuffers[:maxUnseenBytes/2], nil)
		s.req.URI, s.tr.listenAfter = "/", 0
		for range 20 {
			if res := do(s.tr, s.req); res.Outcome != Delivered {
				t.Fatalf("%s: %+v", scheme, res)
			}
		}
		if s.tr.Stats().Dials != 1 {
			t.Errorf("%s: %+v", scheme, s.tr.Stats())
		}
	}
}

func TestSmallRequestHasNoListener(t *testing.T) {
	s := newEarlySite(t, "https", nil, nil)
	if c := idleFor(t, s.tr, s.req, 0); c.listener != nil || c.wroteLarge {
		t.Error("a small request was prepared for an early response")
	}
}

// earlyHTTP2 responds to a request's head, lets end finish the stream, and reads no further.
func earlyHTTP2(ca *authority, window uint32, status string, end func(c net.Conn, f *http2.Framer, stream uint32), arrivals *atomic.Int32) func(net.Conn) {
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")}, NextProtos: []string{"h2"}}
	return ca.secure(config, func(c *tls.Conn) {
		io.CopyN(io.Discard, c, int64(len(http2.ClientPreface)))
		f := http2.NewFramer(c, c)
		f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: window})
		f.WriteWindowUpdate(0, 1<<30)
		for {
			frame, err := f.ReadFrame()
			if err != nil {
				return
			}
			if head, ok := frame.(*http2.HeadersFrame); ok {
				arrivals.Add(1)
				f.WriteHeaders(http2.HeadersFrameParam{StreamID: head.StreamID, BlockFragment: []byte(status), EndHeaders: true})
				f.WriteData(head.StreamID, true, []byte("enough"))
				end(c, f, head.StreamID)
				return
			}
		}
	})
}

func TestHTTP2ResponseBeforeTheEndOfTheRequestCounts(t *testing.T) {
	ca := newAuthority(t)
	for blocker, window := range map[string]uint32{"flow control": 1000, "the socket": 1 << 30} {
		for status, block := range map[int]string{200: status200, 413: "\x08\x03413"} {
			for _, end := range []string{"stays", "resets the stream", "resets both"} {
				t.Run(fmt.Sprint(blocker, "/", status, "/", end), func(t *testing.T) {
					t.Parallel()
					var arrivals atomic.Int32
					req := overTLS(to(receiver(t, earlyHTTP2(ca, window, block, func(c net.Conn, f *http2.Framer, stream uint32) {
						if end != "stays" {
							f.WriteRSTStream(stream, http2.ErrCodeNo)
						}
						if end == "resets both" {
							resetting(c)
						} else {
							<-t.Context().Done()
						}
					}, &arrivals)), "POST", "/", ""))
					req.Body, req.MessageID, req.Timeout = beyondBuffers, "msg_1", time.Hour
					if !seesAcks {
						req.Timeout = 10 * time.Second
					}
					tr := openForHTTP2(t, ca, req)
					tr.stallTime, tr.options.BodyDuration = 10*time.Millisecond, time.Minute
					if res := do(tr, req); res.Status != status || string(res.Body) != "enough" || arrivals.Load() != 1 || tr.Stats().OpenConns != 0 {
						t.Errorf("after %d requests, with %d connections: %+v", arrivals.Load(), tr.Stats().OpenConns, res)
					}
				})
			}
		}
	}
}

func TestHTTP2RequestIsCompletedAfterAnEarlySuccess(t *testing.T) {
	ca, read := newAuthority(t), make(chan int64, 1)
	addr, _ := serveHTTP2(t, ca, func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		n, _ := io.Copy(w, r.Body)
		read <- n
	}, "h2")
	req := overTLS(to(addr, "POST", "/", ""))
	req.Body, req.Timeout = bytes.Repeat([]byte("x"), 3<<20), time.Minute
	tr := open(t, trust(ca), func(o *Options) { o.BodyDuration = time.Minute })
	tr.stallTime = time.Hour
	if res, n := do(tr, req), <-read; res.Outcome != Delivered || n != 3<<20 {
		t.Errorf("%q, and the receiver has %d bytes", res.Error(), n)
	}
}

// The write fails before the receiver has got any of it, so the 200 in the socket is an old one.
func TestStrayResponseIsNotCreditedToAFailedWrite(t *testing.T) {
	peers := make(chan net.Conn, 1)
	tr := open(t)
	req := to(receiver(t, func(c net.Conn) { peers <- c; <-t.Context().Done() }), "POST", "/", "{}")
	res := &Result{Started: time.Now()}
	c, f := tr.dialer.dial(destination{host: req.Host, port: req.Port}, req, res)
	if f != nil {
		t.Fatal(f)
	}
	tr.pool.reserve()
	tr.pool.open.Add(1)
	io.WriteString(<-peers, reply(200, ""))
	for c.fresh() {
		runtime.Gosched()
	}
	c.socket.CloseWrite()
	if f, _ := tr.sendOn(c, req, res); f != faultUnsolicited || res.Status != 0 {
		t.Errorf("%v, %+v", f, res)
	}
}

// net/http would drop a response that it has not read yet, if its write failed first.
func TestHTTP2ResetIsReportedByReadOnly(t *testing.T) {
	c, err := net.Dial("tcp", receiver(t, func(c net.Conn) { c.Read(make([]byte, 1)); resetting(c) }).String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	frames := &smallFrames{Conn: c}
	frames.Write([]byte("x"))
	if _, err := frames.Read(make([]byte, 1)); !reset(err) {
		t.Fatalf("read: %v", err)
	}
	if _, err := frames.Write([]byte("x")); err != nil || !frames.wasReset.Load() {
		t.Errorf("write: %v, and the reset is noted: %t", err, frames.wasReset.Load())
	}
}
