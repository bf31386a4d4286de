package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

func TestOptionsFailsOnAHealthRouteWhenGetDoes(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	statuses := func(headers ...string) (all []int) {
		for _, path := range []string{"/readyz", "/api/v1/health", "/healthz", "/api/v1/health/ping"} {
			all = append(all, s.do("OPTIONS", path, "", "", headers...).status)
		}
		return all
	}
	ready := []int{204, 200, 204, 200}
	must.Equal(t, "a ready server", statuses(), ready)
	s.draining.Store(true)
	must.Equal(t, "a draining server", statuses(), []int{503, 500, 204, 200})
	must.Equal(t, "a preflight", statuses("Origin: https://example.com", "Access-Control-Request-Method: GET"), ready)
	if got := s.raw("OPTIONS /readyz HTTP/1.0\r\n\r\n"); !strings.Contains(got, " 503 ") {
		t.Errorf("HAProxy's check gets %q", got)
	}
}

func TestUnreadableRequestNamesItsCause(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	const head = "GET /v1/deliveries HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer SECRET"
	for request, want := range map[string]string{
		head + "\r\r\n\r\n":                "carriage return",
		head + "\r\r\nAccept: */*\r\n\r\n": "carriage return",
		"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\nPRI * HTTP/2.0\r\n\r\nSM\r\n\r\n": "not valid HTTP/1.1",
		"PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n" + head + "\r\n\r\n":               "PROXY protocol",
		"\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00" + head + "\r\n\r\n":               "PROXY protocol",
		"\x16\x03\x01\x02\x00\r\n\r\n":                                             "TLS handshake",
		"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n":                                         "HTTP/2",
		head + "\r\nTransfer-Encoding: chunked\r\n\r\nSECRET\r\n":                  "chunks",
	} {
		if got := s.raw(request); !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%q: %q", request, got)
		}
	}
}

func TestConnectionIsIdleUntilItsFirstByte(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{ReadTimeout: 50 * time.Millisecond, IdleTimeout: time.Hour}, nil)
	early, slow := s.dial(), s.dial()
	defer early.Close()
	defer slow.Close()
	io.WriteString(slow, "GET /hea")
	if got := readAll(t, slow); !strings.HasPrefix(got, "HTTP/1.1 408 ") { // so the time for a request has passed
		t.Errorf("a slow first request gets %q", got)
	}
	io.WriteString(early, "GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
	if got := readAll(t, early); !strings.HasPrefix(got, "HTTP/1.1 200 ") {
		t.Errorf("a connection that was opened in advance gets %q", got)
	}

	s = startServer(t, Options{ReadTimeout: time.Hour, IdleTimeout: 50 * time.Millisecond}, nil)
	must.Equal(t, "what an unused connection gets at its end", readAll(t, s.dial()), "")
}

// Each write to a pipe is a read of its own, so this tries every point at which a request can be split.
func TestSmallChunkedBodyNeedsNoReservationHoweverItArrives(t *testing.T) {
	t.Parallel()
	s, key := startWithSlowUpload(t, time.Millisecond)

	near, far := net.Pipe()
	defer far.Close()
	go s.serveConn(s.conns.Admit(near))
	responses := bufio.NewReader(far)
	head := "\r\nPOST /v1/send/batch HTTP/1.1\r\nhost: x\r\nauthorization: Bearer " + key + "\r\ntransfer-encoding: chunked\r\n\r\n"
	send := func(want int, parts ...string) {
		t.Helper()
		go func() {
			for _, part := range parts {
				io.WriteString(far, part)
			}
		}()
		if resp, text := readResponse(t, "POST /v1/send/batch", responses); resp.StatusCode != want {
			t.Fatalf("%.300q: %d %s", parts, resp.StatusCode, text)
		}
	}
	request := head + "1;a=b\r\n[\r\nA\r\n\r\n \r\n\r\n  ]\r\n0\r\n\r\n"
	for i := 1; i < len(request); i++ {
		send(202, request[:i], request[i:])
	}
	send(202, head, fmt.Sprintf("%x\r\n[%15998s]\r\n0\r\n\r\n", 16000, ""))
	must.Equal(t, "refused reservations", s.conns.Stats().RefusedBodies, 0)

	send(503, head, "1\r\n[\r\n", "f0000\r\n\r\n0\r\n\r\n") // a large chunk whose data looks like the end
	s.awaitBodyBytes("the large chunk got nothing", mebi)
}

// These requests cannot be read ahead.
func TestChunkedBodyThatCameWithItsHeadDoesNotWaitForMemory(t *testing.T) {
	t.Parallel()
	s, key := startWithSlowUpload(t, time.Hour)
	request := func(headers string) string {
		return "POST /v1/send/batch HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + key + "\r\n" + headers +
			"Transfer-Encoding: chunked\r\n\r\n2\r\n[]\r\n0\r\n\r\n"
	}
	const last = "Connection: close\r\n"
	for name, requests := range map[string]string{
		"pipelined":   request("") + request(last),
		"a long head": request(last + "X-Long: " + strings.Repeat("a", 9000) + "\r\n"),
		"with Expect": request(last + "Expect: 100-continue\r\n"),
	} {
		must.Equal(t, name, strings.Count(s.raw(requests), "HTTP/1.1 202 "), strings.Count(requests, "POST /"))
	}
}

func TestLargeChunkedBodyArrivesWholeAfterItsReadAhead(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	target, payload := startReceiver(t, 200), ""
	c := s.head("/v1/send", s.trustedKey(), "Transfer-Encoding: chunked")
	chunk := func(text string) { fmt.Fprintf(c, "%x\r\n%s\r\n", len(text), text) }
	chunk(`{"target":"` + target.url + `","body":"`)
	for i := range 500 {
		part := fmt.Sprintf("%100d", i)
		chunk(part)
		payload += part
	}
	chunk(`"}`)
	chunk("")
	must.Equal(t, "the payload", target.next(t).body, payload)
}
