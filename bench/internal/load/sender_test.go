package load

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// serveRaw starts a server that calls write for each request, one connection at a time.
func serveRaw(t *testing.T, write func(net.Conn) error) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() { l.Close(); <-done })
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			request := make([]byte, 4<<10)
			for {
				if _, err := c.Read(request); err != nil {
					break
				}
				if err := write(c); err != nil {
					break
				}
			}
			c.Close()
		}
	}()
	return l.Addr().String()
}

// generate runs a closed loop against a server that calls respond, and stops it at the third request.
func generate(t *testing.T, respond func(net.Conn) error) (Result, error) {
	var requests atomic.Int64
	stop := make(chan struct{})
	addr := serveRaw(t, func(c net.Conn) error {
		if requests.Add(1) == 3 {
			close(stop)
		}
		return respond(c)
	})
	return Generate(t.Context(), Options{
		URL: "http://" + addr, Targets: []string{"http://127.0.0.1:1/"}, Connections: 1,
		Duration: time.Minute, Stop: stop, Payload: FixedSize(100),
	}, nil)
}

func TestGeneratorReadsFragmentedResponse(t *testing.T) {
	for _, rest := range []string{"content-length: 3\r\n\r\nabc", "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n"} {
		g, err := generate(t, func(c net.Conn) error {
			for _, b := range []byte("HTTP/1.1 202 Accepted\r\n" + rest) {
				if _, err := c.Write([]byte{b}); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil || g.Accepted == 0 || g.Accepted != g.Attempted || g.Failed != 0 {
			t.Errorf("%q: %d of %d accepted, %d failed (%s), %v", rest, g.Accepted, g.Attempted, g.Failed, g.FirstFailure, err)
		}
	}
}

func TestGeneratorReconnectsAfterConnectionClose(t *testing.T) {
	g, err := generate(t, func(c net.Conn) error {
		_, err := c.Write([]byte("HTTP/1.1 202 Accepted\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"))
		return errors.Join(err, io.EOF)
	})
	if err != nil || g.Accepted < 2 || g.Failed != 0 {
		t.Errorf("%d accepted, %d failed (%s), %v", g.Accepted, g.Failed, g.FirstFailure, err)
	}
}

func TestRefusalsAreNotFailures(t *testing.T) {
	began := time.Now()
	g, err := generate(t, func(c net.Conn) error {
		_, err := c.Write([]byte("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n"))
		return err
	})
	if err != nil || g.Refused == 0 || g.Accepted+g.Failed != 0 {
		t.Errorf("%d refused, %d accepted, %d failed, %v", g.Refused, g.Accepted, g.Failed, err)
	}
	took := time.Since(began)
	if high := 1 + uint64(took/refusedPause); g.Attempted > high {
		t.Errorf("%d sends in %s against a server that refuses, want %d at most", g.Attempted, took, high)
	}
}

func TestMalformedResponsesStopTheLoad(t *testing.T) {
	check := func(reply, want string) {
		t.Helper()
		addr := serveRaw(t, func(c net.Conn) error {
			_, err := io.WriteString(c, reply)
			return err
		})
		g, err := Generate(t.Context(), Options{
			URL: "http://" + addr, Targets: []string{"http://127.0.0.1:1/"}, Connections: 1,
			Duration: time.Hour, Payload: FixedSize(100), // it ends because nothing succeeds
		}, nil)
		if err == nil || !strings.Contains(err.Error(), want) || g.Accepted > 0 || g.Failed == 0 {
			t.Errorf("%.40q: %v with %d accepted, %d failed; want an error with %q", reply, err, g.Accepted, g.Failed, want)
		}
	}
	check("HTTP/1.0 202 Accepted\r\n\r\n", "not an HTTP/1.1 response")
	check("HTTP/1.1 2x2 Accepted\r\n\r\n", "status")
	check("HTTP/1.1 202 Accepted\r\nContent-Length: -1\r\n\r\n", "length")
	check("HTTP/1.1 202 Accepted\r\nTransfer-Encoding: chunked\r\n\r\nz\r\n0\r\n\r\n", "chunk")
	check("HTTP/1.1 202 Accepted\r\n\r\nmore", "bytes after")
	check("HTTP/1.1 202 Accepted\r\nX: "+strings.Repeat("x", maxHeaderBytes), "header exceeds")
}

func TestGenerateReturnsWhenCanceled(t *testing.T) {
	release := make(chan struct{})
	addr := serveRaw(t, func(net.Conn) error { <-release; return io.EOF }) // never responds
	defer close(release)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(50*time.Millisecond, cancel)
	_, err := Generate(ctx, Options{
		URL: "http://" + addr, Targets: []string{"http://127.0.0.1:1/"}, Connections: 1,
		Duration: time.Hour, Payload: FixedSize(100),
	}, nil)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Generate returned %v, want context.Canceled", err)
	}
}
