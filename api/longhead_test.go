package api

import (
	"bytes"
	"strings"
	"testing"
)

// cookies returns a header with n bytes of other programs' cookies.
func cookies(n int) string { return "Cookie: " + strings.Repeat("sso=0123456789; ", n/16) + "a=b" }

func TestLongHeadIsServed(t *testing.T) {
	t.Parallel()
	leader, follower := startProxiedPair(t, "", "https://example.com/hooks")
	key := leader.account()
	session := strings.TrimPrefix(leader.signIn(key), "Cookie: ")
	foreign := "Authorization: Bearer " + strings.Repeat("x", 12<<10)
	for _, n := range []int{8300, 32 << 10, 47 << 10} {
		follower.wantRaw(rawRequest("GET", "/hooks/console", "", cookies(n)), 200, "</html>")
		follower.wantRaw(rawRequest("GET", "/hooks/v1/keys", "", foreign, cookies(n)+"; "+session, consoleHeader), 200, `"data"`)
		leader.wantRaw(rawRequest("POST", "/v1/send", "{}"+strings.Repeat(" ", 100_000), cookies(n), "Authorization: Bearer "+key), 400, "target")
		leader.wantRaw(rawRequest("GET", "/healthz", "", "X-A: a", " folded", cookies(n)), 400)
	}
	eventually(t, "the memory to be released", func() bool {
		return strings.Contains(leader.do("GET", "/metrics", "", "").body, "\nharepost_api_large_body_bytes 0\n")
	})
}

// It fails if fasthttp stops keeping a head where conns.Conn.ReadBuffer expects it.
func TestLongHeadEndsItsConnectionWithOneResponse(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	get := func(id, header string) string {
		return "GET /healthz HTTP/1.1\r\nHost: x\r\nX-Request-Id: " + id + "\r\n" + header + "\r\n\r\n"
	}
	// The blank line of the second head begins before, at and behind the end of the read buffer.
	for n := 8192 - 3; n <= 8192+4; n++ {
		long := get("second", "X-A: "+strings.Repeat("a", n+4-len(get("second", "X-A: "))))
		conn := &memoryConn{in: bytes.NewReader([]byte(get("first", "X-A: a") + long + get("third", "X-A: a")))}
		s.serveConn(s.conns.Admit(conn))
		got := conn.out.String()
		if strings.Count(got, "HTTP/1.1 ") != 2 || strings.Count(got, "HTTP/1.1 200") != 2 || strings.Count(got, "Connection: close") != 1 ||
			strings.Index(got, "second") < strings.Index(got, "first") {
			t.Errorf("%d bytes:\n%s", len(long), got)
		}
	}
}

func TestHeadBeyondTheLimitGetsTheErrorOfItsDialect(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{PublicURL: "https://example.com/hooks"}, nil)
	ofSize := func(path string, n int) string {
		return rawRequest("GET", path, "", "X-A: "+strings.Repeat("a", n-len(rawRequest("GET", path, "", "X-A: "))))
	}
	s.wantRaw(ofSize("/healthz", defaultHeadBytes), 200)
	s.wantRaw(ofSize("/v1/keys", defaultHeadBytes+1), 431, `{"error":"request head is too large"`, "61440 bytes")
	s.wantRaw(ofSize("/hooks/api/v1/app", 100_000), 431, `{"code":"`, "Access-Control-Allow-Origin: *")
	s.wantRaw(ofSize("/console", 100_000), 431, "text/plain", "Delete this site's cookies")
	s.wantRaw(rawRequest("GET", "/api/v1/app?"+strings.Repeat("a", 8192), ""), 431, `{"code":"`)

	withLines := func(n int) string { // rawRequest adds four
		return rawRequest("GET", "/healthz", "", strings.Repeat("A: b\r\n", n-5)+cookies(9000))
	}
	s.wantRaw(withLines(maxLongHeadLines), 200)
	s.wantRaw(withLines(maxLongHeadLines+1), 431, "128 lines")
}

func TestLongHeadsAreBoundedByTheBodyBudget(t *testing.T) {
	t.Parallel()
	const share = longHeadCopies * defaultHeadBytes
	s := startServer(t, Options{RequestBytes: share, BatchBytes: share, AccountBodyBytes: share}, nil)
	request := rawRequest("GET", "/api/v1/health", "", cookies(9000))
	release, _ := s.conns.Admit(&memoryConn{}).ReserveHead(1)
	s.wantRaw(request, 503, `{"code":"unavailable"`, "Retry-After: 1")
	s.wantRaw(rawRequest("GET", "/healthz", ""), 200)
	s.wantRaw(rawRequest("POST", "/v1/send", "{}"+strings.Repeat(" ", 100_000), "Authorization: Bearer "+s.account()), 400, "target")
	release()
	s.wantRaw(rawRequest("GET", "/healthz", "", cookies(9000)), 200)
}
