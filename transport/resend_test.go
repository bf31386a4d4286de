package transport

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

// openPatient returns a Transport for which every close is quick, however slow the machine is.
func openPatient(t *testing.T, change ...func(*Options)) *Transport {
	tr := open(t, change...)
	tr.raceWindow = time.Hour
	return tr
}

// idleFor makes the newest kept connection to req's target look idle for d, and returns it.
func idleFor(t *testing.T, tr *Transport, req *Request, d time.Duration) *conn {
	t.Helper()
	c := tr.pool.get(destination{host: req.Host, port: req.Port, tls: req.Scheme == "https"})
	if c == nil {
		t.Fatal("no idle connection")
	}
	tr.pool.put(c, time.Now().Add(-d))
	return c
}

// breaking responds with 200, but ends the connection with end at the first breaks requests for
// /break. It counts those requests.
func breaking(breaks int64, arrivals *atomic.Int64, end func(net.Conn)) func(net.Conn) {
	return func(c net.Conn) {
		br := bufio.NewReader(c)
		for {
			r, err := http.ReadRequest(br)
			if err != nil {
				return
			}
			if r.URL.Path == "/break" && arrivals.Add(1) <= breaks {
				end(c)
				return
			}
			if n, _ := io.Copy(io.Discard, r.Body); n != r.ContentLength {
				return
			}
			io.WriteString(c, reply(200, ""))
		}
	}
}

// tcpOf returns the TCP connection underlying c.
func tcpOf(c net.Conn) *net.TCPConn {
	if tc, ok := c.(*tls.Conn); ok {
		c = tc.NetConn()
	}
	return c.(*net.TCPConn)
}

func resetting(c net.Conn) {
	tcpOf(c).SetLinger(0)
	tcpOf(c).Close()
}

func closing(c net.Conn) { c.Close() }

// A keep-alive connection that is closed under a request costs no attempt.
func TestRequestThatCrossesACloseIsResent(t *testing.T) {
	ca := newAuthority(t)
	ends := map[string]func(net.Conn){"close": closing, "close without an alert": func(c net.Conn) { tcpOf(c).Close() }, "reset": resetting}
	for _, scheme := range []string{"http", "https"} {
		for name, end := range ends {
			for _, tc := range []struct {
				body int
				idle time.Duration // negative: the write is batched
			}{{2, -time.Minute}, {2, 30 * time.Second}, {1 << 20, 30 * time.Second}} {
				var arrivals atomic.Int64
				serve := breaking(1, &arrivals, end)
				if scheme == "https" {
					serve = secureWith(ca, serve)
				}
				tr, req := openPatient(t, trust(ca)), to(receiver(t, serve), "POST", "/", "{}")
				req.Scheme = scheme
				do(tr, req)
				idleFor(t, tr, req, tc.idle)
				req.URI, req.Body = "/break", make([]byte, tc.body)
				res := do(tr, req)
				if res.Outcome != Delivered || !res.Timing.Resent || res.Timing.Reused || arrivals.Load() != 2 || tr.Stats().Resends != 1 {
					t.Errorf("%s, %s, %+v: %q, %+v, arrived %d times", scheme, name, tc, res.Error(), res.Timing, arrivals.Load())
				}
			}
		}
	}
}

// An attempt sends its request at most twice. It sends again only after a refusal of the protocol or the TLS session,
// or if no byte of a response has come before a quick close or missing acknowledgements.
func TestRequestIsResentOnlyOnceAndOnlyInTheRace(t *testing.T) {
	ca := newAuthority(t)
	halfRecord := func(c net.Conn) { io.WriteString(tcpOf(c), "\x17\x03\x03\x00\x20abc"); tcpOf(c).Close() }
	for name, tc := range map[string]struct {
		end         func(net.Conn)
		first, late bool // the connection is new; the close comes after the window
		message     string
		arrivals    int64
		code        Code
	}{
		"the second connection closes too": {end: closing, arrivals: 2},
		"a message, likewise":              {end: closing, message: "msg_1", arrivals: 2},
		"a new connection":                 {end: closing, first: true, arrivals: 1},
		"a message on a new connection":    {end: closing, first: true, message: "msg_1", arrivals: 2},
		"a late close":                     {end: closing, late: true, arrivals: 1},
		"a message's late close":           {end: closing, late: true, message: "msg_1", arrivals: 1},
		"one byte of a response":           {end: send("H"), arrivals: 1},
		"one byte for a message":           {end: send("H"), message: "msg_1", arrivals: 1},
		"an interim response":              {end: send("HTTP/1.1 100 Continue\r\n\r\n"), arrivals: 1},
		"half a TLS record":                {end: halfRecord, arrivals: 1},
		"a 408 for this request":           {end: send(reply(408, "", "Connection: close")), arrivals: 1, code: CodeHTTPStatus},
	} {
		var arrivals atomic.Int64
		tr := openPatient(t, trust(ca))
		req := overTLS(to(receiver(t, secureWith(ca, breaking(10, &arrivals, tc.end))), "POST", "/", "{}"))
		if !tc.first {
			do(tr, req)
		}
		if tc.late {
			tr.raceWindow = 0
		}
		req.URI, req.MessageID = "/break", tc.message
		res := do(tr, req)
		if res.Code != cmp.Or(tc.code, CodeConnectionReset) || !res.Connected || arrivals.Load() != tc.arrivals || res.Timing.Resent != (tc.arrivals == 2) {
			t.Errorf("%s: %q, %+v, arrived %d times", name, res.Error(), res.Timing, arrivals.Load())
		}
	}
}

func TestResendOpensANewTunnel(t *testing.T) {
	var arrivals atomic.Int64
	addr := receiver(t, breaking(1, &arrivals, closing))
	proxy := serveProxy(t, addr)
	tr := openPatient(t, proxy.use)
	req := to(addr, "POST", "/", "{}")
	req.Host = "203.0.113.1"
	do(tr, req)
	req.URI = "/break"
	res := do(tr, req)
	if tunnels := proxy.targets(); res.Outcome != Delivered || !res.Timing.Resent || len(tunnels) != 2 {
		t.Errorf("%q, %+v, through %q", res.Error(), res.Timing, tunnels)
	}
}

// The host is to blame if the second connection cannot be made.
func TestResendReportsTheSecondConnection(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	tr := openPatient(t)
	req := to(receiverOn(t, ln, breaking(1, new(atomic.Int64), func(net.Conn) { ln.Close() })), "POST", "/", "{}")
	do(tr, req)
	req.URI = "/break"
	if res := do(tr, req); res.Code != CodeConnectionRefused || res.Connected || !res.Timing.Resent {
		t.Errorf("%+v", res)
	}
	req.MessageID = "msg_1"
	before := tr.Stats().Dials
	if res := do(tr, req); res.Code != CodeConnectionRefused || res.Timing.Resent || tr.Stats().Dials != before+2 {
		t.Errorf("a refused message after %d dials: %+v", tr.Stats().Dials-before, res)
	}
}

func TestResendNeedsAReleasedBodyAgain(t *testing.T) {
	body := bytes.Repeat([]byte("x"), 2*joinedBytes)
	for _, restore := range []string{"succeeds", "fails", "is missing"} {
		var arrivals atomic.Int64
		tr := openPatient(t)
		req := to(receiver(t, func(c net.Conn) {
			br := bufio.NewReader(c)
			for {
				_, got, err := readRequest(br)
				if err != nil || got == string(body) && arrivals.Add(1) == 1 {
					return
				}
				io.WriteString(c, reply(200, ""))
			}
		}), "POST", "/", "{}")
		do(tr, req)
		req.Body, req.Written = body, func() { req.Body = nil }
		if restore != "is missing" {
			req.Restore = func() bool { req.Body = body; return restore == "succeeds" }
		}
		res, want := do(tr, req), restore == "succeeds"
		if (res.Outcome == Delivered) != want || res.Timing.Resent != want || (arrivals.Load() == 2) != want {
			t.Errorf("Restore %s: %q, %+v, arrived %d times", restore, res.Error(), res.Timing, arrivals.Load())
		}
	}
}

// status200 is a header block of HTTP/2.
const status200 = "\x88"

// framing speaks HTTP/2. It responds with 200 to each complete request, unless special reports
// that it has dealt with the stream.
func framing(special func(c net.Conn, f *http2.Framer, stream uint32) bool) func(net.Conn) {
	return func(c net.Conn) {
		if _, err := io.CopyN(io.Discard, c, int64(len(http2.ClientPreface))); err != nil {
			return
		}
		f := http2.NewFramer(c, c)
		f.WriteSettings()
		for {
			frame, err := f.ReadFrame()
			if err != nil {
				return
			}
			if data, ok := frame.(*http2.DataFrame); ok && data.StreamEnded() && !special(c, f, data.StreamID) {
				f.WriteHeaders(http2.HeadersFrameParam{StreamID: data.StreamID, BlockFragment: []byte(status200), EndHeaders: true, EndStream: true})
			}
		}
	}
}

// framed is framing over TLS.
func framed(ca *authority, special func(c net.Conn, f *http2.Framer, stream uint32) bool) func(net.Conn) {
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")}, NextProtos: []string{"h2"}}
	return ca.secure(config, func(c *tls.Conn) { framing(special)(c) })
}

// openForHTTP2 returns a Transport that knows that req's target needs HTTP/2.
func openForHTTP2(t *testing.T, ca *authority, req *Request) *Transport {
	tr := openPatient(t, trust(ca))
	tr.dialer.protocols.set(destination{host: req.Host, port: req.Port, tls: true}, bothHTTPs, time.Now())
	return tr
}

func TestUnprocessedHTTP2RequestIsResent(t *testing.T) {
	ca := newAuthority(t)
	type action func(c net.Conn, f *http2.Framer, stream uint32)
	resetWith := func(code http2.ErrCode) action {
		return func(_ net.Conn, f *http2.Framer, stream uint32) { f.WriteRSTStream(stream, code) }
	}
	goAwayWith := func(code http2.ErrCode) action {
		return func(_ net.Conn, f *http2.Framer, stream uint32) { f.WriteGoAway(max(stream, 2)-2, code, nil) }
	}
	for name, tc := range map[string]struct {
		do     action
		resent string // on which connections
	}{
		"REFUSED_STREAM":       {resetWith(http2.ErrCodeRefusedStream), "new kept late"},
		"GOAWAY":               {goAwayWith(http2.ErrCodeNo), "new kept late"},
		"GOAWAY with an error": {goAwayWith(http2.ErrCodeEnhanceYourCalm), "new kept late"},
		"a close":              {func(c net.Conn, _ *http2.Framer, _ uint32) { c.Close() }, "kept"},
		"GOAWAY that includes the stream": {func(c net.Conn, f *http2.Framer, stream uint32) {
			f.WriteGoAway(stream, http2.ErrCodeNo, []byte("REFUSED_STREAM"))
			closeWrite(c)
		}, "kept"},
		"another reset": {resetWith(http2.ErrCodeInternal), ""},
		"a close after an interim response": {func(c net.Conn, f *http2.Framer, stream uint32) {
			const status100 = "\x08\x03100"
			f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: []byte(status100), EndHeaders: true})
			closeWrite(c)
		}, ""},
	} {
		for _, connection := range []string{"new", "kept", "late"} {
			var breaks atomic.Int64
			req := overTLS(to(receiver(t, framed(ca, func(c net.Conn, f *http2.Framer, stream uint32) bool {
				if breaks.Add(-1) < 0 {
					return false
				}
				tc.do(c, f, stream)
				return true
			})), "POST", "/", "{}"))
			tr := openForHTTP2(t, ca, req)
			if connection != "new" {
				do(tr, req)
			}
			if connection == "late" {
				tr.raceWindow = 0
			}
			breaks.Store(1)
			res, want := do(tr, req), strings.Contains(tc.resent, connection)
			if res.Timing.Resent != want || (res.Outcome == Delivered) != want {
				t.Errorf("%s on a %s connection: %q, %+v", name, connection, res.Error(), res.Timing)
			}
			if breaks.Store(2); want {
				if res := do(tr, req); res.Code != CodeConnectionReset || breaks.Load() != 0 {
					t.Errorf("%s, twice: %q, %d requests", name, res.Error(), 2-breaks.Load())
				}
			}
		}
	}
}
