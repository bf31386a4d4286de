package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

func TestSendHasCallbacksAndShowsThem(t *testing.T) {
	t.Parallel()
	sent := make(chan string, 2)
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPost {
			sent <- string(body)
			w.WriteHeader(http.StatusAccepted)
			io.WriteString(w, `{"queue_id":"hr_1","status":"queued"}`)
			return
		}
		io.WriteString(w, `{"queue_id":"hr_1","status":"delivered","target":"https://a.example/","callback_of":"hr_0",`+
			`"failure_callback":{"method":"PUT","target":"https://c.example/","deliveries":[{"attempt":2,"queue_id":"hr_2"}]}}`)
	})))
	defer server.Close()
	harepost := func(args string) (status int, output string) {
		status, stdout, stderr := runHere(t, append(strings.Fields(args), "--url", server.URL, "--api-key", "k")...)
		return status, stdout + stderr
	}
	if status, output := harepost("send https://a.example/ --callback https://b.example/ --callback-each-attempt --callback-header A:b --callback-delay 2s " +
		"--failure-callback https://c.example/ --failure-callback-method PUT --failure-callback-max-attempts 9"); status != exit.OK {
		t.Fatal(output)
	}
	const want = `"callback":{"target":"https://b.example/","headers":{"A":"b"},"delay_ms":2000,"each_attempt":true},` +
		`"failure_callback":{"target":"https://c.example/","method":"PUT","delivery":{"max_attempts":9}}`
	if got := <-sent; !strings.Contains(got, want) {
		t.Errorf("sent %s", got)
	}
	for _, flag := range []string{"--callback-each-attempt", "--failure-callback-delay 1s"} {
		if status, output := harepost("send https://a.example/ " + flag); status != exit.Usage || !strings.Contains(output, "require") {
			t.Errorf("%s alone: status %d, %s", flag, status, output)
		}
	}
	const links = "callback of hr_0\nfailure callback PUT https://c.example/\n  attempt 2 is reported by hr_2  delivered\n"
	if _, output := harepost("send https://a.example/ --wait"); !strings.Contains(output, links) {
		t.Errorf("the delivery is shown as %s", output)
	}
}
