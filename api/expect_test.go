package api

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestExpectGetsCertainRefusalInsteadOfContinue(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{RequestBytes: 5000, BatchBytes: 50_000}, nil)
	key := s.account()
	for _, c := range []struct {
		path, key, framing string
		status             int
	}{
		{"/v1/send", "wrong", "Content-Length: 10", 401},
		{"/v1/send", "wrong", "Transfer-Encoding: chunked", 401},
		{"/v1/send/batch", "wrong", "Content-Length: 50000", 401},
		{"/v1/accounts", key, "Content-Length: 10", 401},
		{"/v1/send", key, "Content-Length: 5001", 413},
		{"/v1/send/batch", key, "Content-Length: 50001", 413},
		{"/v1/domains", key, "Content-Length: 20000", 413},
		{"/nowhere", key, "Content-Length: 10", 404},
	} {
		conn := s.head(c.path, c.key, "Expect: 100-continue\r\n"+c.framing)
		resp, body := readResponse(t, "POST "+c.path, bufio.NewReader(conn))
		if resp.StatusCode != c.status || !resp.Close || !strings.HasPrefix(body, `{"error":`) {
			t.Errorf("%s, %s: %d %s, close %t; want %d", c.path, c.framing, resp.StatusCode, body, resp.Close, c.status)
		}
		conn.Close()
	}
}

func TestExpectGetsContinueForAcceptableHead(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{RequestBytes: 50_000}, nil)
	key := s.account()
	for _, length := range []int{10, 50_000} {
		c := s.head("/v1/send", key, fmt.Sprint("Expect: 100-continue\r\nContent-Length: ", length))
		r := bufio.NewReader(c)
		if resp, _ := readResponse(t, "POST /v1/send", r); resp.StatusCode != 100 {
			t.Fatalf("%d bytes: %d, want 100", length, resp.StatusCode)
		}
		io.WriteString(c, strings.Repeat(" ", length))
		if resp, body := readResponse(t, "POST /v1/send", r); resp.StatusCode != 400 {
			t.Errorf("%d bytes: %d %s, want 400", length, resp.StatusCode, body)
		}
	}
}
