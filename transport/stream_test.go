package transport

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

const chunked200 = ok200 + "Transfer-Encoding: chunked\r\n\r\n"

func chunkOf(bytes int) string { return fmt.Sprintf("%x\r\n%s\r\n", bytes, strings.Repeat("x", bytes)) }

// afterRequest returns a receiver's function that reads one request, and then calls serve.
func afterRequest(serve func(net.Conn)) func(net.Conn) {
	return func(c net.Conn) {
		if _, _, err := readRequest(bufio.NewReader(c)); err == nil {
			serve(c)
		}
	}
}

// With a BodyDuration of 1 ns, any body that needs a second read is too slow for an ordinary attempt.
// A receiver's write of 15 MiB succeeds only if the attempt reads most of it.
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

		"message":          {head: chunked200, body: chunks, change: func(r *Request) { r.MessageID = "msg_1" }},
		"failure":          {head: fail503 + "Transfer-Encoding: chunked\r\n\r\n", body: chunks},
		"Content-Length":   {head: ok200 + fmt.Sprintf("Content-Length: %d\r\n\r\n", bytes), body: plain},
		"no promised end":  {head: ok200 + "\r\n", body: plain},
		"malformed header": {head: ok200 + "no colon\r\n\r\n", body: plain},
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
			if err := <-written; (err == nil) != c.isStream || res.Warning != "" || (res.BodyDuration > 0) != c.isStream {
				t.Errorf("the receiver's write: %v; warning %q after %v", err, res.Warning, res.BodyDuration)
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

func TestStreamThatIsCutOffIsDeliveredWithAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		serve     func(net.Conn)
		interrupt func(*Interrupt)
		timeout   time.Duration
		want      string
	}{
		"at the bound":      {serve: send(chunked200 + chunkOf(maxStreamBytes) + "0\r\n\r\n")},
		"over the bound":    {serve: send(chunked200 + chunkOf(maxStreamBytes+1) + "0\r\n\r\n"), want: warnStreamTooLong},
		"endless framing":   {serve: endlessly(chunked200, "1;"+strings.Repeat("x", 8000)+"\r\nx\r\n"), want: warnStreamTooLong},
		"broken connection": {serve: send(chunked200 + chunkOf(5)), want: warnStreamBroken},
		"timeout":           {serve: sendAndStayOpen(chunked200), timeout: 50 * time.Millisecond, want: warnStreamTimeout},
		"evicted":           {serve: sendAndStayOpen(chunked200), interrupt: (*Interrupt).Fire, want: warnStreamEvicted},
		"stopped":           {serve: sendAndStayOpen(chunked200), interrupt: (*Interrupt).EndStream, want: warnStreamStopped},
	} {
		for _, capture := range []*Capture{nil, {MaxBytes: 100_000}} {
			if capture != nil && c.interrupt != nil {
				continue // see TestCapturedStreamIsEvictedButNotEndedAtAStop
			}
			t.Run(fmt.Sprint(name, ", captured: ", capture != nil), func(t *testing.T) {
				tr, req := open(t), to(receiver(t, afterRequest(c.serve)), "POST", "/", "{}")
				req.Timeout, req.Capture, req.Interrupt = cmp.Or(c.timeout, patience), capture, new(Interrupt)
				if c.interrupt != nil {
					go whenStreaming(req.Interrupt, c.interrupt)
				}
				res := do(tr, req)
				for ; res.TimedOut && req.Timeout < patience; res = do(tr, req) { // the machine was too slow for the head
					req.Timeout *= 2
				}
				if res.Outcome != Delivered || res.Error() != "" || res.Warning != c.want {
					t.Errorf("%v %q with the warning %q, want %q", res.Outcome, res.Error(), res.Warning, c.want)
				}
			})
		}
	}
}

// After a stop the job is repeated, since its callback would report a part of the result as a success.
func TestCapturedStreamIsEvictedButNotEndedAtAStop(t *testing.T) {
	for _, want := range []string{"", warnStreamEvicted} {
		var interrupt Interrupt
		tr, req := open(t), to(receiver(t, afterRequest(func(c net.Conn) {
			_ = c.(*net.TCPConn).SetWriteBuffer(64 << 10)
			send(chunked200 + chunkOf(15<<20))(c) // returns only once the attempt reads the stream
			if want == warnStreamEvicted {
				interrupt.Fire()
			} else {
				interrupt.EndStream()
			}
			interrupt.closing.Wait()
			send("0\r\n\r\n")(c)
		})), "POST", "/", "{}")
		req.Capture, req.Interrupt = &Capture{MaxBytes: 100_000}, &interrupt
		if res := do(tr, req); res.Outcome != Delivered || res.Warning != want {
			t.Errorf("%v with the warning %q, want %q", res.Outcome, res.Warning, want)
		}
	}
}

// whenStreaming calls interrupt as soon as the attempt of i reads a stream.
func whenStreaming(i *Interrupt, interrupt func(*Interrupt)) {
	for tick, streams := time.Tick(time.Millisecond), false; !streams; <-tick {
		i.mu.Lock()
		streams = i.streams
		i.mu.Unlock()
	}
	interrupt(i)
}

// Ending these would record a job as delivered that has not responded, or lacks its request.
func TestEndStreamSparesAnAttemptThatStillSendsOrWaits(t *testing.T) {
	for _, respondsFirst := range []bool{false, true} {
		var interrupt Interrupt
		const requestBytes = 32 << 20
		received := make(chan int64, 1)
		tr, req := open(t), to(receiver(t, func(c net.Conn) {
			r, err := http.ReadRequest(bufio.NewReader(c))
			if err != nil {
				received <- 0
				return
			}
			if respondsFirst { // the write returns only once the attempt reads the stream
				_ = c.(*net.TCPConn).SetWriteBuffer(64 << 10)
				send(chunked200 + chunkOf(15<<20))(c)
			}
			interrupt.EndStream()
			n, _ := io.Copy(io.Discard, r.Body)
			if received <- n; !respondsFirst {
				send(chunked200)(c)
			}
			send("0\r\n\r\n")(c)
		}), "POST", "/", "")
		tr.stallTime, req.Body, req.Interrupt = patience, make([]byte, requestBytes), &interrupt
		if res, n := do(tr, req), <-received; res.Outcome != Delivered || res.Warning != "" || n != requestBytes {
			t.Errorf("responds first: %t: %v with the warning %q; %d bytes have arrived", respondsFirst, res.Outcome, res.Warning, n)
		}
	}
}

func TestStreamOverHTTP2IsReadToItsEnd(t *testing.T) {
	ca, written := newAuthority(t), make(chan error, 1)
	addr, _ := serveHTTP2(t, ca, func(w http.ResponseWriter, r *http.Request) {
		_, err := w.Write(make([]byte, 4<<20))
		if written <- err; r.URL.Path == "/endless" {
			<-r.Context().Done()
		}
	}, "h2")
	tr := open(t, trust(ca), func(o *Options) { o.BodyDuration = 1 })
	if res, err := do(tr, overTLS(to(addr, "POST", "/", "{}"))), <-written; res.Outcome != Delivered || res.Warning != "" || err != nil {
		t.Errorf("%v with the warning %q; the receiver's write: %v", res.Outcome, res.Warning, err)
	}
	req := overTLS(to(addr, "POST", "/endless", "{}"))
	req.Interrupt = new(Interrupt)
	go whenStreaming(req.Interrupt, (*Interrupt).EndStream)
	if res := do(tr, req); res.Outcome != Delivered || res.Warning != warnStreamStopped || !res.Timing.Reused {
		t.Errorf("endless: %+v", res)
	}
}
