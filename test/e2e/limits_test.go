package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

// A send at the limit is accepted, and one above it is refused. All limits differ, so that no
// two can be confused.
func TestLimitFlagsAreEnforced(t *testing.T) {
	t.Parallel()
	const headers, headerBytes, urlChars, keyChars, metadataBytes, requestBytes = 5, 300, 111, 33, 77, 2000
	s := startServer(t, "--dev", "--retention-finished", "2h", "--retention-dead", "3h",
		"--max-headers", fmt.Sprint(headers), "--max-header-bytes", fmt.Sprint(headerBytes), "--max-url-chars", fmt.Sprint(urlChars),
		"--max-idempotency-key-chars", fmt.Sprint(keyChars), "--max-metadata-bytes", fmt.Sprint(metadataBytes), "--max-request-bytes", fmt.Sprint(requestBytes))
	key := s.devKey()
	target := cmdtest.RefusingURL()
	x := func(n int) string { return strings.Repeat("x", n) }
	padded := func(text string, n int) string { return strings.Replace(text, "PAD", x(n-len(text)+len("PAD")), 1) }

	limits := []struct {
		flag     string
		limit    int
		status   int                // above the limit
		wantText string             // in the response above the limit
		send     func(n int) string // returns a send in which the limited quantity is n
	}{
		{"--max-headers", headers, http.StatusBadRequest, fmt.Sprint("more than ", headers), func(n int) string {
			var fields []string
			for i := range n {
				fields = append(fields, fmt.Sprintf(`"X-%d":"v"`, i))
			}
			return sendBody(target, `"headers":{`+strings.Join(fields, ",")+`}`)
		}},
		{"--max-header-bytes", headerBytes, http.StatusBadRequest, fmt.Sprint(headerBytes, " bytes"), func(n int) string {
			return sendBody(target, `"headers":{"X-1":"`+x(n-len("X-1"))+`"}`)
		}},
		{"--max-url-chars", urlChars, http.StatusBadRequest, fmt.Sprint(urlChars), func(n int) string {
			return sendBody(padded(target+"PAD", n), "")
		}},
		{"--max-idempotency-key-chars", keyChars, http.StatusBadRequest, fmt.Sprint(keyChars), func(n int) string {
			return sendBody(target, `"idempotency_key":"`+x(n)+`"`)
		}},
		{"--max-metadata-bytes", metadataBytes, http.StatusBadRequest, fmt.Sprint(metadataBytes, " bytes"), func(n int) string {
			return sendBody(target, `"metadata":`+padded(`{"m":"PAD"}`, n))
		}},
		{"--max-request-bytes", requestBytes, http.StatusRequestEntityTooLarge, fmt.Sprint(requestBytes), func(n int) string {
			return padded(sendBody(target, `"body":"PAD"`), n)
		}},
	}
	for _, l := range limits {
		if status, text := s.request("POST", "/v1/send", key, l.send(l.limit)); status != http.StatusAccepted {
			t.Errorf("%s %d: a send with %d got %d %s", l.flag, l.limit, l.limit, status, text)
		}
		if status, text := s.request("POST", "/v1/send", key, l.send(l.limit+1)); status != l.status || !strings.Contains(text, l.wantText) {
			t.Errorf("%s %d: a send with %d got %d %s, want %d and %q", l.flag, l.limit, l.limit+1, status, text, l.status, l.wantText)
		}
	}
}

// A second send is a duplicate within --idempotency-window, and a new delivery after it.
func TestIdempotencyWindow(t *testing.T) {
	t.Parallel()
	const window = 2 * time.Second
	s := startServer(t, "--dev", "--idempotency-window", window.String())
	key := s.devKey()
	name := 0
	send := func() (id string, began, ended time.Time) {
		t.Helper()
		began = time.Now()
		status, text := s.request("POST", "/v1/send", key, sendBody(cmdtest.RefusingURL(), fmt.Sprintf(`"delay_ms":3600000,"idempotency_key":"k%d"`, name)))
		if status != http.StatusAccepted {
			t.Fatal(status, text)
		}
		return idOf(t, text), began, time.Now()
	}
	var first string
	var began, ended time.Time
	until(t, "a second send within the window", func() (bool, string) {
		name++
		first, began, ended = send()
		second, _, end := send()
		if end.Sub(began) >= window {
			return false, "this machine took too long for two sends"
		}
		if second != first {
			t.Errorf("two sends within %s made %s and %s", end.Sub(began), first, second)
		}
		return true, ""
	})
	until(t, "a new delivery after the window", func() (bool, string) {
		id, beganLater, endedLater := send()
		// Send times are truncated to milliseconds.
		if age := endedLater.Sub(began); id != first && age < window-time.Millisecond {
			t.Errorf("after %s of %s another delivery was made", age, window)
		}
		if age := beganLater.Sub(ended); id == first && age > window+time.Millisecond {
			t.Fatalf("after %s of %s it is still a duplicate", age, window)
		}
		return id != first, "still a duplicate"
	})
}
