package transport

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

const (
	chunked200    = ok200 + "Transfer-Encoding: chunked\r\n\r\n"
	untilClose200 = ok200 + "Connection: close\r\n\r\n"
	lastChunk     = "0\r\n\r\n"
)

func chunkOf(bytes int) string { return fmt.Sprintf("%x\r\n%s\r\n", bytes, strings.Repeat("x", bytes)) }

// afterRequest returns a receiver's function that reads one request, and then calls serve.
func afterRequest(serve func(net.Conn)) func(net.Conn) {
	return func(c net.Conn) {
		if _, _, err := readRequest(bufio.NewReader(c)); err == nil {
			serve(c)
		}
	}
}

// A job that streams its 2xx is read to its end. With a BodyDuration of 1 ns, any body that needs a second read is
// too slow for an ordinary attempt. A receiver's write of 15 MiB succeeds only if the attempt reads most of it.
func TestOnlyAStreamIsReadToItsEnd(t *testing.T) {
	const bytes = 15 << 20
	plain, chunks := strings.Repeat("x", bytes), chunkOf(bytes)+"0\r\n\r\n"
	withCallback := func(r *Request) { r.Capture = &Capture{MaxBytes: 100_000} }
	for name, c := range map[string]struct {
		head, body string
		change     func(*Request)
		isStream   bool
	}{
		"chunks":              {head: chunked200, body: chunks, isStream: true},
		"Connection: close":   {head: ok200 + "Connection: close\r\n\r\n", body: plain, isStream: true},
		"HTTP/1.0":            {head: "HTTP/1.0 200 OK\r\n\r\n", body: plain, isStream: true},
		"QStash":              {head: chunked200, body: chunks, isStream: true, change: func(r *Request) { r.QStash.Enabled = true }},
		"large request":       {head: chunked200, body: chunks, isStream: true, change: func(r *Request) { r.Body = make([]byte, 1<<20) }},
		"callback":            {head: chunked200, body: chunks, isStream: true, change: withCallback},
		"callback, no memory": {head: chunked200, body: chunks, isStream: true, change: func(r *Request) { withCallback(r); r.Capture.Reserve = func(int, time.Time) bool { return false } }},

		"customer's endpoint": {head: chunked200, body: chunks, change: func(r *Request) { r.Job, r.MessageID = false, "msg_1" }},
		"failure":             {head: fail503 + "Transfer-Encoding: chunked\r\n\r\n", body: chunks},
		"Content-Length":      {head: ok200 + fmt.Sprintf("Content-Length: %d\r\n\r\n", bytes), body: plain},
		"no promised end":     {head: ok200 + "\r\n", body: plain},
		"malformed header":    {head: ok200 + "no colon\r\n\r\n", body: plain},
	} {
		t.Run(name, func(t *testing.T) {
			tr, written := open(t, func(o *Options) { o.BodyDuration = 1 }), make(chan error, 1)
			req := to(receiver(t, afterRequest(func(conn net.Conn) {
				_ = conn.(*net.TCPConn).SetWriteBuffer(64 << 10)
				_, err := io.WriteString(conn, c.head+c.body)
				written <- err
			})), "POST", "/", "{}")
			if c.change != nil {
				c.change(req)
			}
			res := do(tr, req)
			if err := <-written; (err == nil) != c.isStream || (res.BodyDuration > 0) != c.isStream {
				t.Errorf("the receiver's write: %v after %v", err, res.BodyDuration)
			}
			if c.isStream && (res.Outcome != Delivered || len(res.Body) > 0) {
				t.Errorf("%v, with %d bytes for the record", res.Outcome, len(res.Body))
			}
			if got := res.Response; req.Capture != nil && (!got.BodyTruncated || len(got.Body) < unreservedBytes || len(got.Body) > req.Capture.MaxBytes) {
				t.Errorf("captured %d bytes, truncated: %t", len(got.Body), got.BodyTruncated)
			}
			if kept := tr.Stats().IdleConns == 1; kept != (c.isStream && c.head == chunked200) && seesAcks {
				t.Errorf("connection kept: %t", kept)
			}
		})
	}
}

// A streamEnd is one way in which a receiver ends the body of its 2xx.
type streamEnd struct {
	serve func(net.Conn) // for HTTP/1.1
	http2 func(c net.Conn, f *http2.Framer, stream uint32)
	want  *fault // nil: delivered

	curlDiffers bool // at least some versions of curl judge it otherwise
}

func sendAnd(text string, end func(net.Conn)) func(net.Conn) {
	return func(c net.Conn) { send(text)(c); end(c) }
}

func closeWithoutAlert(c net.Conn) { tcpOf(c).Close() }

func closeInsideRecord(c net.Conn) {
	io.WriteString(tcpOf(c), "\x17\x03\x03\x00\x40cut")
	closeWithoutAlert(c)
}

var streamEnds = map[string]streamEnd{
	"last chunk":                 {serve: send(chunked200 + chunkOf(5) + lastChunk)},
	"last chunk, stays open":     {serve: sendAndStayOpen(chunked200 + chunkOf(5) + lastChunk)},
	"last chunk, reset":          {serve: sendAndReset(chunked200 + chunkOf(5) + lastChunk)},
	"only the last chunk":        {serve: send(chunked200 + lastChunk)},
	"trailer":                    {serve: send(chunked200 + chunkOf(5) + "0\r\nX-Done: 1\r\n\r\n")},
	"bare line feeds":            {serve: send(chunked200 + "2\nok\n0\n\n")},
	"204 that announces chunks":  {serve: sendAndStayOpen("HTTP/1.1 204 No Content\r\nTransfer-Encoding: chunked\r\n\r\n")},
	"closed before any chunk":    {serve: send(chunked200), want: faultResetInStream},
	"closed between chunks":      {serve: send(chunked200 + chunkOf(5)), want: faultResetInStream},
	"closed inside a chunk":      {serve: send(chunked200 + "5\r\nxx"), want: faultResetInStream},
	"closed in the last chunk":   {serve: send(chunked200 + chunkOf(5) + "0\r\n"), want: faultResetInStream},
	"reset between chunks":       {serve: sendAndReset(chunked200 + chunkOf(5)), want: faultResetInStream},
	"no alert between chunks":    {serve: sendAnd(chunked200+chunkOf(5), closeWithoutAlert), want: faultResetInStream},
	"error page between chunks":  {serve: sendAndStayOpen(chunked200 + chunkOf(5) + "<h1>Oops</h1>\r\n"), want: faultChunk},
	"until a close":              {serve: send(untilClose200 + "ok")},
	"until a close, empty":       {serve: send(untilClose200)},
	"until a close, no alert":    {serve: sendAnd(untilClose200+"ok", closeWithoutAlert), curlDiffers: true},
	"until a close, in a record": {serve: sendAnd(untilClose200+"ok", closeInsideRecord), curlDiffers: true},
	"until a reset":              {serve: sendAndReset(untilClose200 + "ok"), curlDiffers: true},
	"shorter than its length":    {serve: send(ok200 + "Content-Length: 9\r\n\r\nok"), curlDiffers: true},

	"END_STREAM": {http2: func(_ net.Conn, f *http2.Framer, id uint32) { f.WriteData(id, true, nil) }},
	"END_STREAM, RST_STREAM": {http2: func(_ net.Conn, f *http2.Framer, id uint32) {
		f.WriteData(id, true, nil)
		f.WriteRSTStream(id, http2.ErrCodeNo)
	}},
	"GOAWAY, END_STREAM": {http2: func(_ net.Conn, f *http2.Framer, id uint32) {
		f.WriteGoAway(id, http2.ErrCodeNo, nil)
		f.WriteData(id, true, nil)
	}},
	"GOAWAY, close": {want: faultResetInStream, http2: func(c net.Conn, f *http2.Framer, id uint32) {
		f.WriteGoAway(id, http2.ErrCodeNo, nil)
		c.Close()
	}},
	"GOAWAY without the stream": {want: faultResetInStream, http2: func(c net.Conn, f *http2.Framer, _ uint32) {
		f.WriteGoAway(0, http2.ErrCodeInternal, nil)
		c.Close()
	}},
	"RST_STREAM":          {want: faultStreamAborted, http2: func(_ net.Conn, f *http2.Framer, id uint32) { f.WriteRSTStream(id, http2.ErrCodeInternal) }},
	"RST_STREAM, no code": {want: faultStreamAborted, curlDiffers: true, http2: func(_ net.Conn, f *http2.Framer, id uint32) { f.WriteRSTStream(id, http2.ErrCodeNo) }},
	"HTTP/2, close":       {want: faultResetInStream, http2: func(c net.Conn, _ *http2.Framer, _ uint32) { c.Close() }},
	"HTTP/2, no alert":    {want: faultResetInStream, http2: func(c net.Conn, _ *http2.Framer, _ uint32) { closeWithoutAlert(c) }},
	"HTTP/2, reset":       {want: faultResetInStream, http2: func(c net.Conn, _ *http2.Framer, _ uint32) { resetting(c) }},
}

// start returns a Transport and a job for a receiver that counts its requests. Over TLS, an HTTP/1.1
// receiver selects no protocol, so its first request is a guess.
func (e streamEnd) start(t *testing.T, ca *authority, secure bool, requests *atomic.Int32) (*Transport, *Request) {
	if e.http2 != nil {
		req := overTLS(to(receiver(t, framed(ca, func(c net.Conn, f *http2.Framer, id uint32) bool {
			requests.Add(1)
			f.WriteSettingsAck()
			f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: []byte(status200), EndHeaders: true})
			f.WriteData(id, false, []byte("step 1"))
			awaitPong(f) // the client has the response
			e.http2(c, f, id)
			return true
		})), "POST", "/", "{}"))
		return openForHTTP2(t, ca, req), req
	}
	serve := afterRequest(func(c net.Conn) { requests.Add(1); e.serve(c) })
	if !secure {
		return open(t), to(receiver(t, serve), "POST", "/", "{}")
	}
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")}}
	return open(t, trust(ca)), overTLS(to(receiver(t, ca.secure(config, func(c *tls.Conn) { serve(c) })), "POST", "/", "{}"))
}

// awaitPong sends a ping, and reads until its acknowledgement.
func awaitPong(f *http2.Framer) {
	f.WritePing(false, [8]byte{})
	for {
		frame, err := f.ReadFrame()
		if _, isPong := frame.(*http2.PingFrame); isPong || err != nil {
			return
		}
	}
}

// mustEndWith checks that an attempt is delivered if want is nil, and otherwise shows nothing of its 2xx.
func mustEndWith(t *testing.T, res *Result, want *fault) {
	t.Helper()
	if want == nil {
		if res.Outcome != Delivered || res.Error() != "" {
			t.Errorf("%v with %q, want it delivered", res.Outcome, res.Error())
		}
		return
	}
	if res.Outcome != Failed || res.Code != want.code || res.Detail != want.detail || res.TimedOut != (want == faultTimeoutStream) {
		t.Errorf("%v with %q, timed out: %t; want %v", res.Outcome, res.Error(), res.TimedOut, want)
	}
	if res.Failure != MayHaveWorked || !res.StreamBroken {
		t.Errorf("the failure is of kind %d, with a broken stream: %t", res.Failure, res.StreamBroken)
	}
	if res.Status != 0 || res.Response != nil || res.Body != nil || res.BodyDuration != 0 || !res.Connected {
		t.Errorf("the failure has a part of its response: %+v", res)
	}
}

var kindsOfJob = map[string]func(*Request){
	"send":     func(*Request) {},
	"callback": func(r *Request) { r.Capture = &Capture{MaxBytes: 100_000} },
	"QStash":   func(r *Request) { r.QStash.Enabled = true },
	"inbox":    func(r *Request) { r.MessageID = "msg_1" },
}

// If a stream is cut off, its attempt fails and shows no 2xx.
func TestStreamIsDeliveredOnlyIfItEndsProperly(t *testing.T) {
	ca := newAuthority(t)
	for name, end := range streamEnds {
		for _, secure := range []bool{false, true} {
			if end.http2 != nil && !secure {
				continue
			}
			for kind, change := range kindsOfJob {
				t.Run(fmt.Sprint(name, ", TLS: ", secure, ", ", kind), func(t *testing.T) {
					var requests atomic.Int32
					tr, req := end.start(t, ca, secure, &requests)
					change(req)
					res := do(tr, req)
					mustEndWith(t, res, end.want)
					if requests.Load() != 1 || tr.Stats().Dials != 1 || end.want != nil && tr.Stats().IdleConns != 0 {
						t.Errorf("%d requests: %+v", requests.Load(), tr.Stats())
					}
					if secure && end.http2 == nil {
						offered, _ := tr.dialer.protocols.get(destination{host: req.Host, port: req.Port, tls: true}, time.Now())
						must.Equal(t, "protocols of the next handshake", len(offered), len(onlyHTTP1))
					}
					if got := res.Response; got != nil && got.BodyTruncated != (name == "shorter than its length") {
						t.Errorf("%q is truncated: %t", got.Body, got.BodyTruncated)
					}
				})
			}
		}
	}
}

func TestStatusDecidesUnlessTheRequestIsAJob(t *testing.T) {
	ca := newAuthority(t)
	for name, end := range streamEnds {
		t.Run(name, func(t *testing.T) {
			tr, req := end.start(t, ca, true, new(atomic.Int32))
			req.Job, req.MessageID = false, "msg_1"
			mustEndWith(t, do(tr, req), nil)
		})
	}
}

func TestStreamFailsIfCurlFails(t *testing.T) {
	harnesstest.Need(t, "curl")
	ca := newAuthority(t)
	for name, end := range streamEnds {
		t.Run(name, func(t *testing.T) {
			_, req := end.start(t, ca, true, new(atomic.Int32))
			url := fmt.Sprintf("https://%s:%d/", req.Host, req.Port)
			out, err := exec.CommandContext(t.Context(), "curl", "-q", "--noproxy", "*", "-ksS", "-m", "60", "-d", "{}", url).CombinedOutput()
			t.Logf("curl: %v, %q", err, out)
			if !end.curlDiffers && (err != nil) != (end.want != nil) {
				t.Errorf("curl disagrees with the attempt's %v", end.want)
			}
		})
	}
}

// endlessStreams do not end by themselves.
var endlessStreams = map[string]streamEnd{
	"silent chunks":   {serve: sendAndStayOpen(chunked200 + chunkOf(5))},
	"flood of chunks": {serve: endlessly(chunked200, chunkOf(4000))},
	"endless framing": {serve: endlessly(chunked200, "1;"+strings.Repeat("x", 8000)+"\r\nx\r\n")},
	"never closed":    {serve: sendAndStayOpen(untilClose200 + "ok")},
	"HTTP/2":          {http2: func(net.Conn, *http2.Framer, uint32) {}},
}

func TestStreamThatOutlastsTheTimeoutFails(t *testing.T) {
	ca := newAuthority(t)
	for name, end := range endlessStreams {
		for kind, change := range kindsOfJob {
			t.Run(name+", "+kind, func(t *testing.T) {
				t.Parallel()
				tr, req := end.start(t, ca, false, new(atomic.Int32))
				change(req)
				mustEndWith(t, timeOut(t, tr, req, faultTimeoutStream), faultTimeoutStream)
			})
		}
	}
}

// startSlowStream returns a job whose receiver begins a 2xx, and ends it when end is closed.
func startSlowStream(t *testing.T, protocol string, end <-chan struct{}) (*Transport, *Request) {
	ca := newAuthority(t)
	addr, _ := serveHTTP2(t, ca, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.(http.Flusher).Flush()
		select {
		case <-end:
		case <-r.Context().Done():
		}
	}, protocol)
	return open(t, trust(ca)), overTLS(to(addr, "POST", "/", "{}"))
}

// The receiver ends its stream when StreamTimer fires, a second after the head and so after the timeout.
func TestStreamTimeoutLetsAStreamOutlastTheTimeout(t *testing.T) {
	for _, protocol := range []string{"http/1.1", "h2"} {
		for kind, change := range kindsOfJob {
			t.Run(protocol+", "+kind, func(t *testing.T) {
				t.Parallel()
				end := make(chan struct{})
				tr, req := startSlowStream(t, protocol, end)
				change(req)
				req.StreamTimeout, req.StreamTimer = patience, time.AfterFunc(time.Hour, func() { close(end) })
				res := timeOut(t, tr, req, faultTimeoutStream)
				mustEndWith(t, res, nil)
				must.Equal(t, "the stream has outlasted the timeout", res.Latency+res.BodyDuration > req.Timeout, true)

				req.Timeout = patience
				if res := do(tr, req); res.Outcome != Delivered || !res.Timing.Reused {
					t.Errorf("the next request: %+v", res)
				}
			})
		}
	}
}

func TestStreamTimeoutEndsOnlyAStream(t *testing.T) {
	ca := newAuthority(t)
	for name, end := range endlessStreams {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tr, req := end.start(t, ca, false, new(atomic.Int32))
			req.StreamTimeout = 300 * time.Millisecond
			res := timeOut(t, tr, req, faultTimeoutStream)
			mustEndWith(t, res, faultTimeoutStream)
			must.Equal(t, "it has had its StreamTimeout", res.Latency >= req.StreamTimeout, true)
		})
	}
	req := to(receiver(t, discard), "POST", "/", "{}")
	req.StreamTimeout = time.Hour
	must.Equal(t, "without a response", timeOut(t, open(t), req, faultTimeoutRead).Detail, faultTimeoutRead.detail)
}

// The close of an interrupt must not pass for the end of a body that only a close delimits.
func TestInterruptedStreamFails(t *testing.T) {
	ca := newAuthority(t)
	for name, end := range endlessStreams {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tr, req := end.start(t, ca, false, new(atomic.Int32))
			req.Interrupt = new(Interrupt)
			req.StreamTimer = time.AfterFunc(time.Hour, req.Interrupt.Fire)
			res := do(tr, req)
			mustEndWith(t, res, faultInterrupted)
			must.Equal(t, "local", res.Local, true)
		})
	}
}

func TestSizeNeverFailsAStream(t *testing.T) {
	for name, body := range map[string]string{
		"40 MiB":            strings.Repeat(chunkOf(1<<20), 40),
		"40 MiB of framing": strings.Repeat("1;"+strings.Repeat("x", 8<<10)+"\r\nx\r\n", 5<<10),
	} {
		for kind, change := range kindsOfJob {
			for end, want := range map[string]*fault{lastChunk: nil, "": faultResetInStream} {
				t.Run(fmt.Sprint(name, ", ", kind, ", ends: ", want == nil), func(t *testing.T) {
					req := to(receiver(t, afterRequest(func(c net.Conn) {
						for _, part := range []string{chunked200, body, end} {
							io.WriteString(c, part)
						}
					})), "POST", "/", "{}")
					change(req)
					res := do(open(t), req)
					mustEndWith(t, res, want)
					if kind == "inbox" && want == nil && (len(res.Body) < 5<<10 || res.BodyTruncated != (len(res.Body) == maxMessageKeptBytes)) {
						t.Errorf("%d bytes are kept, truncated: %t", len(res.Body), res.BodyTruncated)
					}
				})
			}
		}
	}
}

// The receiver responds, reads the request, and works for longer than an ordinary body may take.
func TestStreamThatOvertakesItsRequestIsReadToItsEnd(t *testing.T) {
	const requestBytes = 32 << 20
	for end, want := range map[string]*fault{lastChunk: nil, "": faultResetInStream} {
		received := make(chan int64, 1)
		tr, req := open(t, func(o *Options) { o.BodyDuration = 1 }), to(receiver(t, func(c net.Conn) {
			r, err := http.ReadRequest(bufio.NewReader(c))
			if err != nil {
				received <- 0
				return
			}
			_ = c.(*net.TCPConn).SetWriteBuffer(64 << 10)
			send(chunked200 + chunkOf(15<<20))(c) // returns only once the attempt reads the stream
			n, _ := io.Copy(io.Discard, r.Body)
			received <- n
			send(chunkOf(15<<20) + end)(c)
		}), "POST", "/", "")
		tr.stallTime, req.Body = patience, make([]byte, requestBytes)
		mustEndWith(t, do(tr, req), want)
		must.Equal(t, "bytes of the request", <-received, requestBytes)
	}
}

// A receiver that responds completely, and closes without reading a large request, resets the connection.
func TestCompleteStreamCountsAlthoughItsRequestIsNotRead(t *testing.T) {
	for _, response := range []string{chunked200 + chunkOf(2) + lastChunk, untilClose200 + "ok"} {
		req := to(receiver(t, func(c net.Conn) {
			http.ReadRequest(bufio.NewReader(c))
			send(response)(c)
		}), "POST", "/", "")
		req.Body = make([]byte, 32<<20)
		mustEndWith(t, do(open(t), req), nil)
	}
}

func TestEndlessBodyOfAFailureIsNoStream(t *testing.T) {
	tr := open(t, func(o *Options) { o.BodyDuration = time.Millisecond })
	res := do(tr, to(receiver(t, afterRequest(sendAndStayOpen(fail503+"Transfer-Encoding: chunked\r\n\r\n"+chunkOf(5)))), "POST", "/", "{}"))
	if res.Status != 503 || res.Code != CodeHTTPStatus || time.Since(res.Started) >= patience {
		t.Errorf("%+v", res)
	}
}

func TestStreamOverHTTP2IsReadToItsEnd(t *testing.T) {
	ca, written := newAuthority(t), make(chan error, 1)
	addr, _ := serveHTTP2(t, ca, func(w http.ResponseWriter, _ *http.Request) {
		_, err := w.Write(make([]byte, 20<<20))
		written <- err
	}, "h2")
	tr := open(t, trust(ca), func(o *Options) { o.BodyDuration = 1 })
	mustEndWith(t, do(tr, overTLS(to(addr, "POST", "/", "{}"))), nil)
	must.NoError(t, <-written)
}

func TestStreamTimerRunsOnlyWhileAStreamIsAwaited(t *testing.T) {
	fired := make(chan struct{})
	tr, req := open(t), to(receiver(t, afterRequest(func(c net.Conn) {
		send(chunked200)(c)
		select {
		case <-fired:
			send(lastChunk)(c)
		case <-time.After(patience):
		}
	})), "POST", "/", "{}")
	req.StreamTimer = time.AfterFunc(time.Hour, func() { close(fired) })
	mustEndWith(t, do(tr, req), nil)

	req = to(receiver(t, afterRequest(send(chunked200+chunkOf(1<<20)+lastChunk))), "POST", "/", "{}")
	req.StreamTimer = time.NewTimer(time.Hour)
	mustEndWith(t, do(tr, req), nil)
	must.Equal(t, "the timer runs after the stream's end", req.StreamTimer.Stop(), false)
}
