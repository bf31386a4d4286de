package transport

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"

	"github.com/harepost/harepost/test/harnesstest"
)

// TestResponseCases reads each response from a socket that stays open. The status line must
// determine the outcome without waiting for the timeout.
func TestResponseCases(t *testing.T) {
	tr := open(t)
	for _, c := range harnesstest.ResponseCases(t) {
		t.Run(c.Name, func(t *testing.T) {
			addr := receiver(t, responding(always(c.Response)))
			res := do(tr, to(addr, "POST", "/", "{}"))
			if want, _ := strconv.Atoi(c.Response[len("HTTP/1.1 "):][:3]); res.Status != want {
				t.Fatalf("status %d (%s), want %d", res.Status, res.Error(), want)
			}
			if got, want := res.Outcome == Delivered, res.Status == 200; got != want {
				t.Errorf("outcome %v for status %d", res.Outcome, res.Status)
			}
			if got, want := res.HasRetryAfter, c.Gap > 1; got != want || got && res.RetryAfter.Seconds() < c.Gap {
				t.Errorf("Retry-After: %v, %v; want at least %v s", res.RetryAfter, got, c.Gap)
			}
		})
	}
}

func TestConnectionIsKeptIfResponseEndIsCertain(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\n"
	big := strings.Repeat("Set-Cookie: a="+strings.Repeat("b", 7000)+"\r\n", 8)
	for name, c := range map[string]struct {
		response string
		kept     bool
	}{
		"bare LF":                       {"HTTP/1.1 200 OK\nContent-Length: 2\n\nok", true},
		"mixed line ends":               {"HTTP/1.1 200 OK\nX: y\r\nContent-Length: 2\n\r\nok", true},
		"same length twice":             {ok + "Content-Length: 2\r\nContent-Length: 2\r\n\r\nok", true},
		"same length in a list":         {ok + "Content-Length: 2, 2\r\n\r\nok", true},
		"two lengths":                   {ok + "Content-Length: 2\r\nContent-Length: 3\r\n\r\nok", false},
		"two lengths in a list":         {ok + "Content-Length: 2, 3\r\n\r\nok", false},
		"length and chunks":             {ok + "Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", false},
		"identity":                      {ok + "Transfer-Encoding: identity\r\nContent-Length: 2\r\n\r\nok", true},
		"56 KiB of headers":             {ok + big + "Content-Length: 2\r\n\r\nok", true},
		"a header of 40 KiB":            {ok + "Content-Security-Policy: " + strings.Repeat("x", 40<<10) + "\r\nContent-Length: 2\r\n\r\nok", true},
		"forbidden trailer":             {ok + "Transfer-Encoding: chunked\r\nTrailer: Set-Cookie\r\n\r\n2\r\nok\r\n0\r\nSet-Cookie: a=b\r\n\r\n", true},
		"control character in a header": {ok + "X-Served-By: a\x01b\r\nContent-Length: 2\r\n\r\nok", true},
		"empty header name":             {ok + ": x\r\nContent-Length: 2\r\n\r\nok", true},
		"header without colon":          {ok + "X-Served-By\r\nContent-Length: 2\r\n\r\nok", false},
		"folded header":                 {ok + "Connection: keep-alive,\r\n close\r\nContent-Length: 2\r\n\r\nok", false},
		"close":                         {ok + "Connection: Keep-Alive, Close\r\nContent-Length: 2\r\n\r\nok", false},
		"HTTP/1.0":                      {"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok", false},
		"HTTP/1.0 that stays":           {"HTTP/1.0 200 OK\r\nConnection: keep-alive\r\nContent-Length: 2\r\n\r\nok", true},
	} {
		t.Run(name, func(t *testing.T) {
			tr := open(t)
			addr := receiver(t, responding(always(c.response)))
			for range 2 {
				if res := do(tr, to(addr, "POST", "/", "{}")); res.Outcome != Delivered || res.Status != 200 {
					t.Fatalf("%v, %s", res.Outcome, res.Error())
				}
			}
			if got := tr.Stats().Reuses == 1; got != c.kept {
				t.Errorf("the connection was used again: %v, want %v", got, c.kept)
			}
		})
	}
}

// A target may close the connection anywhere after its status line: curl reports that status too.
func TestStatusLineBeforeCleanCloseDecides(t *testing.T) {
	tr := open(t)
	for _, text := range []string{"HTTP/1.1 200 OK\r\n", "HTTP/1.1 200 OK\nContent-Le", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200\n"} {
		addr := receiver(t, func(c net.Conn) {
			b := make([]byte, 4096)
			c.Read(b)
			send(text)(c)
		})
		if res := do(tr, to(addr, "POST", "/", "{}")); res.Outcome != Delivered || res.Status != 200 {
			t.Errorf("%q: %v, %s", text, res.Outcome, res.Error())
		}
	}
}

// Spellings of the status line that curl reads.
func TestStatusLine(t *testing.T) {
	for line, want := range map[string]int{
		"HTTP/1.1 200 OK": 200, "HTTP/1.1 200": 200, "HTTP/1.1 200 ": 200, "HTTP/1.1  503  Busy": 503, "HTTP/1.1 404\tNo": 404,
		"HTTP/1.1 200OK": 200, "HTTP/1.0 200 OK": 200, "HTTP/2.0 200 OK": 200, "HTTP/2 200": 200, "http/1.1 200 ok": 200, "HTTP/1.1 099 Low": 99,
		"HTTP/1.1": 0, "HTTP/1.1 ": 0, "HTTP/1.1 20 OK": 0, "HTTP/1.1 2000 OK": 0, "HTTP/1.1 abc": 0, "HTTP/ 200 OK": 0, "HTTP/x 200 OK": 0, "ICY 200 OK": 0, "": 0,
	} {
		var h responseHead
		if ok := h.parseStatusLine([]byte(line)); ok != (want != 0) || h.status != want {
			t.Errorf("%q: %d, %v; want %d", line, h.status, ok, want)
		}
	}
}

// Diagnostic headers are kept for failures only.
func TestResultKeepsHeadersThatExplainFailure(t *testing.T) {
	tr := open(t)
	headers := []string{
		"Set-Cookie: session=secret", "content-type: text/html; charset=utf-8", "RETRY-AFTER: 30", "WWW-Authenticate: Basic realm=x",
		"X-Request-ID: 7f6f\x1b[31m3b1c", "Authorization: secret", "X-Api-Key: secret", "CF-Ray: 8a1", "Location: /new?\xd0\xbf\xff", "X-Request-Id: second", "Request-Id:",
	}
	var status shared[int]
	addr := receiver(t, responding(func(*http.Request, string) string { return reply(status.get(), "why", headers...) }))
	status.set(307)
	res := do(tr, to(addr, "POST", "/", "{}"))
	want := "Content-Type: text/html; charset=utf-8\nRetry-After: 30\nWWW-Authenticate: Basic realm=x\nX-Request-Id: 7f6f [31m3b1c\nCF-Ray: 8a1\nLocation: /new?\u043f?\n"
	if string(res.Headers) != want {
		t.Errorf("kept\n%s\nwant\n%s", res.Headers, want)
	}
	status.set(200)
	if res := do(tr, to(addr, "POST", "/", "{}")); res.Headers != nil {
		t.Errorf("of a delivery: %s", res.Headers)
	}
}

func TestResultNotesAChallengeThatBlamesTheToken(t *testing.T) {
	tr := open(t)
	addr := receiver(t, responding(func(_ *http.Request, body string) string {
		return reply(403, "", "WWW-Authenticate: Basic realm=x", `www-authenticate: Bearer error="`+body+`"`)
	}))
	for _, code := range []string{"invalid_token", "insufficient_scope", "expired_token"} {
		if res := do(tr, to(addr, "POST", "/", code)); res.InvalidToken != (code != "insufficient_scope") {
			t.Errorf("%s: %+v", code, res)
		}
	}
}

// Kept headers are truncated at a character boundary.
func TestKeptHeadersAreBounded(t *testing.T) {
	tr := open(t)
	long := strings.Repeat("й", 3000)
	addr := receiver(t, responding(always(reply(500, "", "X-Request-Id: "+long, "Location: "+long, "CF-Ray: "+long, "Retry-After: 9"))))
	res := do(tr, to(addr, "POST", "/", "{}"))
	if len(res.Headers) > maxHeaderBytes || !strings.HasPrefix(string(res.Headers), "X-Request-Id: "+long[:maxValueBytes&^1]+"\n") {
		t.Errorf("%d bytes: %.60q", len(res.Headers), res.Headers)
	}
	if res.RetryAfter != 9*time.Second {
		t.Errorf("Retry-After after long headers: %v", res.RetryAfter)
	}
}

// Compressed bodies are decompressed, even if they have to be truncated.
func TestCompressedFailureBodiesAreReadable(t *testing.T) {
	tr := open(t)
	var response shared[string]
	addr := receiver(t, responding(func(*http.Request, string) string { return response.get() }))
	compress := func(encoding, text string) string {
		var b bytes.Buffer
		var w io.WriteCloser = gzip.NewWriter(&b)
		switch encoding {
		case "deflate":
			w = zlib.NewWriter(&b)
		case "bare deflate":
			w, _ = flate.NewWriter(&b, 5)
		}
		io.WriteString(w, text)
		w.Close()
		return b.String()
	}
	words := randomWords(40_000)
	for _, c := range []struct{ encoding, announced string }{
		{"gzip", "gzip"}, {"gzip", "X-GZIP"}, {"deflate", "deflate"}, {"bare deflate", "deflate"},
	} {
		for _, text := range []string{`{"error":"no such order"}`, words[:maxKeptBytes], words[:maxKeptBytes+1], words, strings.Repeat("0", 16<<20)} {
			response.set(reply(500, compress(c.encoding, text), "Content-Encoding: "+c.announced))
			res := do(tr, to(addr, "POST", "/", "{}"))
			if want := text[:min(len(text), maxKeptBytes)]; string(res.Body) != want || res.BodyTruncated != (len(text) > maxKeptBytes) {
				t.Errorf("%s of %d bytes: kept %d bytes, truncated %v: %.40q", c.encoding, len(text), len(res.Body), res.BodyTruncated, res.Body)
			}
		}
	}
}

// randomWords returns a text that compresses to about a third.
func randomWords(bytes int) string {
	rnd := rand.New(rand.NewPCG(1, 2))
	var b strings.Builder
	for b.Len() < bytes {
		b.WriteString(strconv.FormatUint(rnd.Uint64()%1e9, 10))
		b.WriteString(" order ")
	}
	return b.String()[:bytes]
}

// A text that is cut ends with a whole character.
func TestFailureBodyIsCutBetweenCharacters(t *testing.T) {
	tr := open(t)
	var response shared[string]
	addr := receiver(t, responding(func(*http.Request, string) string { return response.get() }))
	for _, letter := range []string{"ж", "错", "😀"} {
		for shift := range 4 {
			text := strings.Repeat("a", shift) + strings.Repeat(letter, 3000)
			response.set(reply(500, text))
			res := do(tr, to(addr, "POST", "/", "{}"))
			if !utf8.Valid(res.Body) || !res.BodyTruncated || len(res.Body) <= maxKeptBytes-utf8.UTFMax || !strings.HasPrefix(text, string(res.Body)) {
				t.Errorf("%d + %s: kept %d bytes, which end in %q", shift, letter, len(res.Body), res.Body[len(res.Body)-4:])
			}
		}
	}
	response.set(reply(500, "\xd0")) // a complete body that is not valid UTF-8
	if res := do(tr, to(addr, "POST", "/", "{}")); string(res.Body) != "\xd0" || res.BodyTruncated {
		t.Errorf("a whole body lost a byte: %q", res.Body)
	}
}

// Text in another character set is kept in UTF-8, if the response names the set.
func TestFailureBodyBecomesUTF8(t *testing.T) {
	tr := open(t)
	var response shared[string]
	addr := receiver(t, responding(func(*http.Request, string) string { return response.get() }))
	for charset, text := range map[string]string{
		"windows-1251": "Заказ не найден. ", "KOI8-R": "Заказ не найден. ", "gb2312": "找不到订单。", "big5": "找不到訂單。", "Shift_JIS": "注文がありません。", "iso-8859-1": "Größe fehlt. ",
	} {
		set, err := htmlindex.Get(charset)
		if err != nil {
			t.Fatal(err)
		}
		for _, repeat := range []int{1, 1000} {
			want := strings.Repeat(text, repeat)
			raw, err := set.NewEncoder().String("x" + want)
			if err != nil {
				t.Fatal(err)
			}
			response.set(reply(500, raw, `Content-Type: text/html; charset="`+charset+`"`))
			res := do(tr, to(addr, "POST", "/", "{}"))
			if got := string(res.Body); !strings.HasPrefix("x"+want, got) || res.BodyTruncated != (repeat > 1) || len(got) < min(len(want), maxKeptBytes-utf8.UTFMax) {
				t.Errorf("%s, %d times: %d bytes, truncated %v: %.60q", charset, repeat, len(got), res.BodyTruncated, got)
			}
		}
	}
	for _, contentType := range []string{"image/png", "text/plain; charset=utf-8", "text/plain; charset=none", "text/plain; charset", ";"} {
		response.set(reply(500, "\xff\x00", "Content-Type: "+contentType))
		if res := do(tr, to(addr, "POST", "/", "{}")); string(res.Body) != "\xff\x00" {
			t.Errorf("%s: %q", contentType, res.Body)
		}
	}
}

// A 4xx listed in RetryOn is retried, and its Retry-After is honored.
func TestRetryOnStatuses(t *testing.T) {
	tr := open(t)
	addr := receiver(t, responding(always(reply(409, "", "Retry-After: 7"))))
	req := to(addr, "POST", "/", "{}")
	if res := do(tr, req); res.Outcome != Rejected || res.HasRetryAfter {
		t.Errorf("without RetryOn: %v, Retry-After %v", res.Outcome, res.HasRetryAfter)
	}
	req.RetryOn = []int{404, 409}
	if res := do(tr, req); res.Outcome != Failed || res.RetryAfter != 7*time.Second || res.Error() != "http_status: 409 Conflict" {
		t.Errorf("with RetryOn: %v, Retry-After %v, %s", res.Outcome, res.RetryAfter, res.Error())
	}
	req.RetryOn = []int{404}
	if res := do(tr, req); res.Outcome != Rejected {
		t.Errorf("with another status in RetryOn: %v", res.Outcome)
	}
}
