package svixapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/remote"
)

// script is a transport that gives its responses in order, each as "status|Retry-After|body".
// Status 0 is a lost connection.
type script []string

func (s *script) RoundTrip(*http.Request) (*http.Response, error) {
	parts := strings.Split((*s)[0]+"||", "|")
	*s = (*s)[1:]
	status, _ := strconv.Atoi(parts[0])
	if status == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	header := http.Header{"Retry-After": {parts[1]}}
	if status/100 == 3 {
		header.Set("Location", "/elsewhere")
	}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(parts[2]))}, nil
}

func (s *script) client() *Client {
	return &Client{API: remote.API{Base: "http://svix.test", HTTP: &http.Client{Transport: s}}, Retries: 3}
}

func TestClientRetriesOnlyTemporaryFailures(t *testing.T) {
	f := func(want string, minWait time.Duration, responses ...string) {
		synctest.Test(t, func(t *testing.T) {
			left, began := script(responses), time.Now()
			err := left.client().Get(t.Context(), "/app", new(map[string]any))
			if waited := time.Since(began); !strings.Contains(fmt.Sprint(err), want) || len(left) > 0 || waited < minWait {
				t.Errorf("%q: %v after %s with %q left; want %q after %s", responses, err, waited, left, want, minWait)
			}
		})
	}
	f("<nil>", 875*time.Millisecond, "500||{}", "0", "502||<html>", "200||{}")
	f("<nil>", time.Minute, "429|60", "200||{}")
	f("<nil>", time.Minute, "503|Sat, 01 Jan 2000 00:01:00 GMT", "200||{}")
	f("503", 0, "503", "503", "503", "503")
	f("429", 0, "429|3600")
	f("501", 0, "501")
	f("401 Unauthorized: no", 0, `401||{"code":"x","detail":"no"}`)
	f("/elsewhere is not followed", 0, "307")
	f("not the API's JSON", 0, "200||<html>")
	f("not the API's JSON", 0, "200")
}

func TestClientStopsWaitingWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := (&script{"429|300"}).client()
	c.OnRetry = func(error, time.Duration) { cancel() }
	if err := c.Get(ctx, "/app", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestListThatDoesNotAdvanceFails(t *testing.T) {
	const stuck = `200||{"data":[{}],"iterator":"app_1","done":false}`
	for _, s := range []script{{"200||{}"}, {stuck, stuck}} {
		if apps, err := All[App](t.Context(), s.client(), "/app", nil); err == nil {
			t.Errorf("got %v without an error", apps)
		}
	}
}
