package api

import (
	"bufio"
	"fmt"
	"net"
	"runtime"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"
)

// It is not parallel, because it measures the process's allocations.
func TestLargeRequestsReuseBuffers(t *testing.T) {
	s := startServer(t, Options{}, nil)
	const size = 200 << 10
	request := fmt.Appendf(nil, "POST /v1/send HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
		s.account(), size, strings.Repeat(" ", size-2)+"{}")
	conn, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	reader := bufio.NewReader(conn)
	var before, after runtime.MemStats
	for range 50 { // a sync.Pool may drop the buffer now and then
		runtime.ReadMemStats(&before)
		if _, err := conn.Write(request); err != nil {
			t.Fatal(err)
		}
		var resp fasthttp.Response
		if err := resp.Read(reader); err != nil || !strings.Contains(string(resp.Body()), "target") {
			t.Fatalf("got %s, %v; want a refusal for the missing target", resp.Body(), err)
		}
		runtime.ReadMemStats(&after)
		if after.TotalAlloc-before.TotalAlloc < size {
			return
		}
	}
	t.Error("every request allocated a new buffer")
}
