package transport

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/harepost/harepost/test/must"
)

func TestOnlyLongTimeoutTurnsOnKeepAlive(t *testing.T) {
	for timeout, want := range map[time.Duration]int{longTimeout: 0, time.Hour: 1} {
		if !seesAcks && want == 0 {
			continue // every idle connection has it
		}
		tr := open(t)
		req := to(receiver(t, responding(func(*http.Request, string) string { return reply(200, "") })), "POST", "/", "{}")
		req.Timeout = timeout
		do(tr, req)
		must.Equal(t, fmt.Sprint("SO_KEEPALIVE with a timeout of ", timeout), keepAliveAfter(t, tr, req), want)
	}
}

func TestWaitForALongStreamTurnsOnKeepAlive(t *testing.T) {
	tr := open(t)
	req := to(receiver(t, afterRequest(sendAndStayOpen(chunked200+chunkOf(2*readerBytes)+lastChunk))), "POST", "/", "{}")
	req.Timeout, req.StreamTimeout = longTimeout, time.Hour
	do(tr, req)
	must.Equal(t, "SO_KEEPALIVE", keepAliveAfter(t, tr, req), 1)
}

// keepAliveAfter returns SO_KEEPALIVE of the connection that was kept after req, and closes it.
func keepAliveAfter(t *testing.T, tr *Transport, req *Request) (option int) {
	c := tr.pool.get(destination{host: req.Host, port: req.Port})
	if c == nil {
		t.Fatal("the connection was not kept")
	}
	defer tr.pool.drop(c, reasonFailed)
	c.socket.Control(func(fd uintptr) { option, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE) })
	return option
}
