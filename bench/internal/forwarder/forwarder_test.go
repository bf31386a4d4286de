package forwarder

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
)

func TestForwarderPreservesTargetMethodAndBody(t *testing.T) {
	arrived := make(chan string, 1)
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		arrived <- r.Method + " " + r.URL.String() + " " + r.Header.Get("Content-Type") + " " + string(body)
	}))
	defer target.Close()
	f, err := New(Options{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	send := func(request, want string) {
		t.Helper()
		request = strings.ReplaceAll(request, "TARGET", target.URL)
		if err := postTo("http://"+f.Addr()+"/v1/send", []byte(request), http.StatusAccepted); err != nil {
			t.Fatal(err)
		}
		if got := <-arrived; got != want {
			t.Errorf("arrived %q, want %q", got, want)
		}
	}
	send(`{"target":"TARGET/a?b=c","body":{"x": 1}}`, `POST /a?b=c application/json {"x": 1}`)
	send(`{"target":"TARGET/","method":"PUT","body":"text"}`, `PUT / application/json text`)
	if err := postTo("http://"+f.Addr()+"/v1/send", []byte(`{}`), http.StatusBadRequest); err != nil {
		t.Error(err)
	}
}

// A full queue blocks requests instead of dropping them, and Close drains it.
func TestForwarderLosesNothingWhenItsQueueIsFull(t *testing.T) {
	const sends = 6
	release := make(chan struct{})
	arrived := make(chan struct{}, sends)
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-release
	}))
	defer target.Close()
	f, err := New(Options{Workers: 1, QueueRequests: 1})
	if err != nil {
		t.Fatal(err)
	}
	answers := make(chan error, sends)
	for range sends {
		go func() {
			err := postTo("http://"+f.Addr()+"/v1/send",
				[]byte(`{"target":"`+target.URL+`"}`), http.StatusAccepted)
			answers <- err
		}()
	}
	// One request is at the target and one is queued, so two get a response. The rest block.
	<-arrived
	for range 2 {
		if err := <-answers; err != nil {
			t.Error(err)
		}
	}
	look := time.NewTicker(time.Millisecond)
	defer look.Stop()
	for f.server.HTTP.GetCurrentConcurrency() < sends-2 {
		<-look.C
	}
	if len(answers) > 0 {
		t.Error("more is accepted than the queue holds")
	}
	close(release)
	for range sends - 2 {
		if err := <-answers; err != nil {
			t.Error(err)
		}
	}
	if err := errors.Join(f.Close(), f.Close()); err != nil {
		t.Error(err)
	}
	if len(arrived) != sends-1 || f.Lost() != 0 {
		t.Errorf("%d more arrived and %d lost, want %d and 0", len(arrived), f.Lost(), sends-1)
	}
}

func TestForwarderCountsFailuresAsLost(t *testing.T) {
	f, err := New(Options{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	closedAddr, err := harness.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	for _, target := range []string{"http://" + closedAddr + "/", "ftp://" + closedAddr + "/"} {
		if err := postTo("http://"+f.Addr()+"/", []byte(`{"target":"`+target+`"}`), http.StatusAccepted); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if f.Lost() != 2 {
		t.Errorf("%d lost, want 2", f.Lost())
	}
}

// postTo posts body on a new connection, and returns an error unless the status is want.
func postTo(url string, body []byte, want int) error {
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := c.Post(url, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != want {
		return fmt.Errorf("status %d, want %d", r.StatusCode, want)
	}
	return nil
}
