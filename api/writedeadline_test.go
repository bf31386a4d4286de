package api

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

// A pipeListener accepts the connections that are sent to it. Unlike a socket, it works in a bubble.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, open := <-l; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "unix"} }

func TestConnectionIdleBeyondWriteTimeoutGetsEveryResponse(t *testing.T) {
	new(fasthttp.ResponseHeader).Header() // starts fasthttp's endless goroutine for Date outside the bubble
	synctest.Test(t, func(t *testing.T) {
		quiet := slog.New(slog.DiscardHandler)
		e, err := engine.Open(memDir, engine.Options{FS: memFS{vfs.NewMem()}, Transport: new(slowNetwork), Logger: quiet, LogSegmentBytes: 256 << 10})
		must.NoError(t, err)
		t.Cleanup(func() { must.NoError(t, e.Close()) })
		s, err := New(e, Options{AdminToken: adminToken, Logger: quiet})
		must.NoError(t, err)
		t.Cleanup(func() { must.NoError(t, s.Shutdown(context.Background())) })
		ln := make(pipeListener)
		go s.Serve(ln)

		const post = "POST /v1/accounts HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer " + adminToken + "\r\n"
		for request, want := range map[string]int{
			post + "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n": http.StatusContinue,
			post + "Content-Length: 999999999\r\n\r\n":                 http.StatusRequestEntityTooLarge,
			"no request\r\n\r\n": http.StatusBadRequest,
		} {
			client, server := net.Pipe()
			ln <- server
			responses := bufio.NewReader(client)
			statusOf := func(request string) int {
				fmt.Fprint(client, request)
				resp, err := http.ReadResponse(responses, nil)
				must.NoError(t, err)
				_, err = io.Copy(io.Discard, resp.Body)
				must.NoError(t, err)
				return resp.StatusCode
			}
			statusOf("GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n")
			time.Sleep(s.o.WriteTimeout + time.Second)
			must.Equal(t, request, statusOf(request), want)
			client.Close()
		}
	})
}
