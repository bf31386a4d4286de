package api

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/test/must"
)

// smuggling holds well-known requests on whose boundaries HTTP parsers disagree.
var smuggling = []string{
	"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabcGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 6\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nContent-Length: 6\r\n\r\n0\r\n\r\nX",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: x\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding : chunked\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nX: y\r\n Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nX: y\n\tContent-Length: 5\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nContent-Length: 5\r\n\r\nabcde",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 05\r\n\r\nabcdeGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\ncontent-length: 5 \r\n\r\nabcdeGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: Chunked\r\n\r\n5;x=\"\r\n\"\r\nabcde\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5 \r\nabcde\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\nabcde\n0\n\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nContent-Length: 9\r\n\r\nGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5;a\rb\r\nabcde\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5;a\nb\r\nabcde\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.0\r\nHost: x\r\nConnection: keep-alive\r\nContent-Length: 1\r\n\r\naGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET http://x/healthz HTTP/1.1\r\nHost: y\r\n\r\nGET /readyz HTTP/1.1\r\nHost: x\r\n\r\n",
	"\r\n\r\nGET /healthz HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /healthz HTTP/1.1\nHost: x\n\nGET /readyz HTTP/1.1\nHost: x\n\n",
	"GET /healthz\r\n\r\nGET /readyz HTTP/1.1\r\nHost: x\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\nabcdeGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"HEAD /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nabcdeGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"CONNECT x:443 HTTP/1.1\r\nHost: x:443\r\n\r\nGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\nGET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET / HTTP/1.1\r\nHost: x\r\nUpgrade: h2c\r\nConnection: Upgrade, HTTP2-Settings\r\nHTTP2-Settings: AAMAAABkAAQAAP__\r\n\r\nPRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
}

// moreSmuggling holds requests that are too long or slow for the fuzzer's seeds.
var moreSmuggling = []string{
	"POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nContent-Length: 5\r\n\r\nabcde",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nX: y\r\ncontent-length: 6\r\n\r\nabcde",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5;" + strings.Repeat("x", 20_000) + "\r\nabcde\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nHost: y\r\nAuthorization: Bearer x\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nTrailer: X-A\r\n\r\n0\r\n" + strings.Repeat("X-A: b\r\n", 5000) + "\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n X-A: b\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n00000000000000000000\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n7fffffffffffffff\r\nabc",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1_0\r\nabcdefghijklmnop\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nabcde0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding:chunked\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: \tchunked\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\x00\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nTransfer_Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\n\x0bContent-Length: 5\r\n\r\nabcde",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nX: y\rContent-Length: 5\r\n\r\nabcde",
	"POST /healthz HTTP/1.1\r\nHost: x\nContent-Length: 5\r\n\r\nabcde",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\nabcde",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length\x00: 5\r\n\r\nabcde",
	"POST /healthz HTTP/1.0\r\nHost: x\r\nConnection: keep-alive\r\nContent-Length: 5\r\n\r\nabcde",
	"GET /healthz HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
	"GET /healthz HTTP/1.0\r\n\r\n",
	"GET http://y/healthz HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET //x/healthz HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /healthz#a HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /healthz\x00 HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET  /healthz HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET\t/healthz\tHTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /healthz HTTP/1.1 \r\nHost: x\r\n\r\n",
	"GET /healthz HTTP/2.0\r\nHost: x\r\n\r\n",
	"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close, keep-alive\r\n\r\n",
	"GET /healthz HTTP/1.1\r\nHost: x y\r\n\r\n",
	"POST /healthz HTTP/1.1\r\nHost: x\r\nExpect: 200-ok\r\nContent-Length: 5\r\n\r\nabcde",
}

// Each request gets a well-formed response other than a 5xx. Then the connection is either closed
// or serves the next request correctly.
func TestSmugglingCorpus(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{ReadTimeout: 200 * time.Millisecond, LingerTimeout: 50 * time.Millisecond}, nil)
	const next = "GET /readyz HTTP/1.1\r\nHost: x\r\nX-Request-Id: the-next-request\r\nConnection: close\r\n\r\n"
	for _, request := range slices.Concat(smuggling, moreSmuggling) {
		t.Run(fmt.Sprintf("%.60q", request), func(t *testing.T) {
			t.Parallel()
			c := s.dial()
			defer c.Close()
			go io.WriteString(c, request+next) // fails when refused early
			c.SetReadDeadline(time.Now().Add(time.Minute))
			all, err := io.ReadAll(c)
			if err != nil && !errors.Is(err, syscall.ECONNRESET) {
				t.Fatalf("the connection stays open after %q: %v", all, err)
			}
			method, target := requestLine(request)
			r := bufio.NewReader(bytes.NewReader(all))
			for i := 0; ; i++ {
				if _, err := r.Peek(1); err == io.EOF {
					return
				}
				resp, err := http.ReadResponse(r, &http.Request{Method: method})
				if err != nil {
					t.Fatalf("response %d of %q: %v", i, all, err)
				}
				body, err := io.ReadAll(resp.Body)
				resp.Body.Close()
				if err != nil || resp.StatusCode >= 500 {
					t.Fatalf("response %d of %q: %s, %v", i, all, resp.Status, err)
				}
				if i == 0 && resp.StatusCode != 100 {
					checkDocumented(t, method, target, resp, body)
				}
				if resp.Header.Get(web.HeaderRequestID) == "the-next-request" {
					checkDocumented(t, "GET", "/readyz", resp, body)
					rest, _ := io.ReadAll(r)
					if resp.StatusCode != 200 || !bytes.Contains(body, []byte("ready")) || len(rest) > 0 {
						t.Fatalf("the next request got %d %s, and then %q", resp.StatusCode, body, rest)
					}
					return
				}
				if resp.StatusCode != 100 {
					method = "GET"
				}
			}
		})
	}
}

// A proxy may pass a trailer that it would remove as a header, and may read on after a bare line feed.
func TestTrailerIsNoHeaderAndHidesNoRequest(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	const start = "GET /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n"
	const next = "GET /readyz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
	f := func(want []int, writes ...string) {
		t.Helper()
		c := s.dial()
		defer c.Close()
		var got []int
		for r := bufio.NewReader(c); len(got) < len(want); {
			if len(got) < len(writes) {
				_, _ = io.WriteString(c, writes[len(got)]) // a failure shows in the response
			}
			resp, err := http.ReadResponse(r, nil)
			must.NoError(t, err)
			_, _ = io.Copy(io.Discard, resp.Body)
			got = append(got, resp.StatusCode)
			must.Equal(t, "the connection is closed", resp.Close, len(got) == len(want))
		}
		must.Equal(t, fmt.Sprintf("the statuses for %q", writes), got, want)
	}
	f([]int{200, 200, 200}, start+"\r\n", start+"\r\n", next)
	f([]int{200, 200}, start+"\r\n"+next)
	f([]int{200, 400}, start+"\n"+next)
	f([]int{400}, start+"X-Forwarded-For: 192.0.2.1\r\n\r\n")
	f([]int{400}, start+"A: b\r\n\n"+next)
}

// seenRequest is one request as a parser sees it.
type seenRequest struct{ method, uri, body string }

// FuzzSmuggling gives the same bytes to the server and to net/http. Both must find the same
// requests and bodies, and the server must write well-formed responses other than 5xx.
func FuzzSmuggling(f *testing.F) {
	for _, seed := range smuggling {
		f.Add([]byte(seed))
	}
	// A response to HEAD has no body, also when the request is refused.
	f.Add([]byte("HEAD /healthz HTTP/1.1\r\nHost: x\r\nConte`t-Len th:a5\r\n\r\n"))
	s := startServer(f, Options{OpenSignup: true}, nil).Server
	f.Fuzz(func(t *testing.T, stream []byte) {
		ours, methods, responses := serveStream(s, stream)
		checkResponses(t, responses, methods)
		theirs := readStream(stream)
		for i := range min(len(ours), len(theirs)) {
			if ours[i] != theirs[i] {
				t.Fatalf("request %d of %q:\nwe see %q\nnet/http sees %q", i, stream, ours[i], theirs[i])
			}
		}
	})
}

// serveStream serves a connection that sends stream and closes. It returns the well-formed
// requests, the methods of all requests that reached the handler, and the bytes written.
func serveStream(s *Server, stream []byte) (seen []seenRequest, methods []string, responses []byte) {
	server := s.newConnServer()
	server.http.Handler = func(ctx *fasthttp.RequestCtx) {
		r := seenRequest{string(ctx.Method()), string(ctx.Request.Header.RequestURI()), string(ctx.Request.Body())}
		methods = append(methods, r.method)
		server.serveRequest(ctx)
		if !bytes.Contains(ctx.Response.Body(), []byte(errAmbiguousHTTP.Message)) {
			seen = append(seen, r)
		}
	}
	c := &memoryConn{in: bytes.NewReader(stream)}
	server.run(s.conns.Admit(c))
	return seen, methods, c.out.Bytes()
}

// checkResponses reads everything the server wrote.
func checkResponses(t *testing.T, responses []byte, methods []string) {
	r := bufio.NewReader(bytes.NewReader(responses))
	for i := 0; ; i++ {
		if _, err := r.Peek(1); err == io.EOF {
			return
		}
		request := &http.Request{Method: "GET"}
		if i < len(methods) {
			request.Method = methods[i]
		}
		resp, err := http.ReadResponse(r, request)
		if err != nil {
			t.Fatalf("response %d of %q: %v", i, responses, err)
		}
		if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			t.Fatalf("response %d of %q: %v", i, responses, err)
		}
		resp.Body.Close()
		if resp.StatusCode == 100 {
			i--
			continue
		}
		if resp.StatusCode >= 500 {
			t.Fatalf("response %d of %q: %s", i, responses, resp.Status)
		}
	}
}

// readStream parses stream with net/http.
func readStream(stream []byte) (seen []seenRequest) {
	r := bufio.NewReader(bytes.NewReader(stream))
	for {
		req, err := http.ReadRequest(r)
		if err != nil {
			return seen
		}
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return seen
		}
		seen = append(seen, seenRequest{req.Method, req.RequestURI, string(body)})
		if req.Close {
			return seen
		}
	}
}

// A memoryConn has received all of in, and its other side has closed.
type memoryConn struct {
	in  *bytes.Reader
	out bytes.Buffer
}

func (c *memoryConn) Read(p []byte) (int, error)       { return c.in.Read(p) }
func (c *memoryConn) Write(p []byte) (int, error)      { return c.out.Write(p) }
func (c *memoryConn) Close() error                     { return nil }
func (c *memoryConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (c *memoryConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (c *memoryConn) SetDeadline(time.Time) error      { return nil }
func (c *memoryConn) SetReadDeadline(time.Time) error  { return nil }
func (c *memoryConn) SetWriteDeadline(time.Time) error { return nil }
