package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

func TestRefusalsForOverloadAreReportedWhileTheyLast(t *testing.T) {
	t.Parallel()
	clock, step := steppedClock()
	s := startServer(t, Options{Dev: true, RequestBytes: 64 << 10, BatchBytes: 64 << 10, AccountBodyBytes: 64 << 10, bodyWait: time.Millisecond}, clock)
	heavy, light := s.account(), s.account()
	overload := func(key string) string {
		for _, c := range s.do("GET", "/v1/conditions?kind=overloaded", key, "").want(200)["data"].([]any) {
			return fmt.Sprint(c.(map[string]any)["severity"], " ", c.(map[string]any)["count"])
		}
		return "none"
	}
	// An upload that does not end holds the account's memory for bodies.
	head := "POST /v1/send/batch HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer " + heavy + "\r\nContent-Length: 60000\r\n"
	upload := s.dial()
	fmt.Fprint(upload, head+"Expect: 100-continue\r\n\r\n")
	_, err := upload.Read(make([]byte, 100))
	must.NoError(t, err)
	refuse := func() {
		t.Helper()
		s.do("POST", "/v1/send/batch", heavy, "["+strings.Repeat(" ", 20_000)+"]").wantParts(503, "overloaded")
	}
	s.do("POST", "/v1/send", heavy, invalidSend).want(400)
	must.Equal(t, "after a mistake", overload(heavy), "none")
	refuse()
	must.Equal(t, "after a burst", overload(heavy), "notice 1")
	for range 2 {
		step(40 * time.Second)
		refuse()
	}
	must.Equal(t, "while it lasts", []string{overload(heavy), overload(adminToken), overload(light)}, []string{"warning 3", "warning 3", "none"})
	step(time.Minute)
	must.Equal(t, "a minute later", overload(heavy), "none")
}
