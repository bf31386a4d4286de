package e2e

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/randtest"
)

// After any malformed input the server still serves the next client and logs no panic.
func TestServerSurvivesGarbage(t *testing.T) {
	t.Parallel()
	random := randtest.Source(t)
	w := startWorld(t, "--drain-timeout", "4s")
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	in := w.inbox(t, "your-app.com", respondWith(200))
	address := strings.TrimPrefix(w.server.URL, "http://")
	good := "POST /v1/send HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer " + acme.key + "\r\n"
	alive := func(t *testing.T) {
		t.Helper()
		w.call(t, "GET", "/readyz", "", "").want(http.StatusOK)
		acme.queue(t, in.url, "")
		in.next(t)
	}

	t.Run("random bytes", func(t *testing.T) {
		for range 100 {
			rawExchange(t, address, randomBytes(random, 1+random.IntN(4096)))
		}
		alive(t)
	})
	t.Run("requests with random bytes in them", func(t *testing.T) {
		body := sendBody(in.url+"/garbled", `"body":{"a":[1,2,"\u00e4"]},"headers":{"X-A":"b"},"labels":["c"],"metadata":{}`)
		for range 200 {
			request := []byte(good + fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body))
			for range 1 + random.IntN(4) {
				request[random.IntN(len(request))] = byte(random.Uint32())
			}
			rawExchange(t, address, request)
		}
		// Some mutated requests were still valid sends, with different target paths.
		until(t, "the accepted sends have arrived", func() (bool, string) {
			pending := len(acme.page(t, map[string][]string{"status": {"queued"}}).Data)
			return pending == 0, fmt.Sprint(pending)
		})
		for len(in.got) > 0 {
			in.next(t)
		}
		alive(t)
	})
	t.Run("truncated requests", func(t *testing.T) {
		whole := good + "Content-Length: 20\r\n\r\n" + `{"target":"https://`
		for cut := 1; cut < len(whole); cut += 7 {
			rawExchange(t, address, []byte(whole[:cut]))
		}
		alive(t)
	})
	t.Run("endless headers", func(t *testing.T) {
		for _, piece := range []string{"X", "X: y\r\n", " folded\r\n", "GET / HTTP/1.1\r\n"} {
			answer := rawExchange(t, address, []byte("GET /v1/deliveries HTTP/1.1\r\nHost: h\r\n"+strings.Repeat(piece, 1+(1<<20)/len(piece))))
			if code, _, _ := strings.Cut(strings.TrimPrefix(answer, "HTTP/1.1 "), " "); code != "431" && code != "400" {
				t.Errorf("1 MiB of header %q: response %.60q", piece, answer)
			}
		}
		alive(t)
	})
	t.Run("missing bodies", func(t *testing.T) {
		for _, head := range []string{
			"Content-Length: 99999999999999999999\r\n\r\n", "Content-Length: -1\r\n\r\n", "Content-Length: 1099511627776\r\n\r\n",
			"Content-Length: 5\r\nContent-Length: 6\r\n\r\nhello", "Transfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\n0\r\n\r\n",
			"Transfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n", "Transfer-Encoding: chunked\r\n\r\n-5\r\nhello\r\n",
			"Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
		} {
			answer := rawExchange(t, address, []byte(good+head))
			if answer != "" && !strings.HasPrefix(answer, "HTTP/1.1 4") {
				t.Errorf("%q: response %.60q", head, answer)
			}
		}
		alive(t)
	})
	t.Run("many slow clients", func(t *testing.T) {
		slow := openSlowly(t, address, 300)
		defer slow()
		alive(t)
	})

	in.empty(t)
	logs := w.server.logs()
	for _, bad := range []string{"panic", "goroutine ", `"level":"ERROR"`, acme.key} {
		if strings.Contains(logs, bad) {
			t.Errorf("%q is in the logs:\n%s", bad, logs)
		}
	}
	w.server.stop()
}

// rawExchange writes bytes to a new connection, stops writing, and returns everything that the server
// sends until it closes the connection.
func rawExchange(t *testing.T, address string, text []byte) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatalf("the server does not accept: %v", err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(cmdtest.Timeout))
	var writing sync.WaitGroup
	writing.Go(func() {
		c.Write(text) // fails if the server closes the connection before it has read all
		c.(*net.TCPConn).CloseWrite()
	})
	answer, err := io.ReadAll(bufio.NewReader(c))
	if e, is := err.(net.Error); is && e.Timeout() {
		t.Errorf("%.60q: no response, and not closed in %s", text, cmdtest.Timeout)
	}
	writing.Wait()
	return string(answer)
}

func randomBytes(random *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(random.Uint32())
	}
	return b
}

// openSlowly opens n connections that send a request one byte at a time, and returns when each
// has sent some.
func openSlowly(t *testing.T, address string, n int) (end func()) {
	t.Helper()
	request := "GET /v1/deliveries HTTP/1.1\r\nHost: h\r\nX-Slow: " + strings.Repeat("y", 4000)
	conns := make([]net.Conn, n)
	for i := range conns {
		c, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		conns[i] = c
	}
	stop := make(chan struct{})
	var all sync.WaitGroup
	var begun sync.WaitGroup
	begun.Add(1)
	all.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for at := 0; at < len(request); at++ {
			for _, c := range conns {
				c.Write([]byte{request[at]}) // fails if the server has closed the connection
			}
			if at == 3 {
				begun.Done()
			}
			select {
			case <-tick.C:
			case <-stop:
				return
			}
		}
	})
	begun.Wait()
	return func() {
		close(stop)
		all.Wait()
		for _, c := range conns {
			c.Close()
		}
	}
}
