package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
)

func TestEndlessResponseIsCutOff(t *testing.T) {
	h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		chunk := make([]byte, 1<<16)
		for {
			if _, err := w.Write(chunk); err != nil {
				return
			}
		}
	}))
	defer h.Close()
	c, err := client.New(h.URL, "k", client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.CloseIdleConnections()
	if _, err := c.SigningSecret(t.Context()); !errors.Is(err, client.ErrResponseTooLarge) {
		t.Errorf("%v, want %v", err, client.ErrResponseTooLarge)
	}
}

func TestTimeoutsAndCancellationEndACall(t *testing.T) {
	arrived, release := make(chan struct{}, 1), make(chan struct{})
	h := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-release
	}))
	defer h.Close()
	defer close(release)
	open := func(o client.Options) *client.Client {
		c, err := client.New(h.URL, "k", o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.CloseIdleConnections)
		return c
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-arrived
		cancel()
	}()
	if _, err := open(client.Options{}).SigningSecret(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	var timeout interface{ Timeout() bool }
	if _, err := open(client.Options{Timeout: time.Millisecond}).SigningSecret(t.Context()); !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Errorf("after Options.Timeout: %v", err)
	}
}

func TestNewAcceptsURLWithVersion(t *testing.T) {
	for _, end := range []string{"", "/", "/v1", "/v1/"} {
		s := serve(t, response{status: 200, body: `{"data":[]}`})
		c, err := client.New(s.url+end, "hp_live_k", client.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Domains(t.Context()); err != nil {
			t.Error(err)
		}
		s.wants(request{"GET /v1/domains", key, ""})
		c.CloseIdleConnections()
	}
}

func TestNewRejectsInvalidOptions(t *testing.T) {
	refused := func(base string, o client.Options) {
		t.Helper()
		if _, err := client.New(base, "", o); err == nil {
			t.Errorf("New(%q, %+v) is accepted", base, o)
		} else if strings.Contains(err.Error(), "sesame") {
			t.Errorf("New(%q): the password is in %q", base, err)
		}
	}
	refused("", client.Options{})
	refused("harepost.example", client.Options{})
	refused("ftp://harepost.example", client.Options{})
	refused("https://", client.Options{})
	refused("https://u:sesame@harepost.example", client.Options{})
	refused("https://harepost.example?x=1", client.Options{})
	refused("https://harepost.example/#x", client.Options{})
	refused("https://harepost.example", client.Options{Retries: -1})
	refused("https://harepost.example", client.Options{HTTPClient: http.DefaultClient, Timeout: time.Second})
}

// An invalid key must not look like a server outage, or appear in the error.
func TestNewRejectsKeyWithControlCharacters(t *testing.T) {
	for _, end := range []string{"\r", "\n", "\r\n", "\x00", "\x7f"} {
		_, err := client.New("https://harepost.example", "sesame"+end, client.Options{})
		if e, ok := errors.AsType[*client.KeyError](err); !ok || e.What != "API key" || strings.Contains(err.Error(), "sesame") {
			t.Errorf("a key that ends with %q: %v", end, err)
		}
		_, err = client.New("https://harepost.example", "", client.Options{AdminToken: "sesame" + end})
		if e, ok := errors.AsType[*client.KeyError](err); !ok || e.What != "admin token" || strings.Contains(err.Error(), "sesame") {
			t.Errorf("a token that ends with %q: %v", end, err)
		}
	}
}

func TestGivenHTTPClientIsUsedAndLeftAlone(t *testing.T) {
	s := serve(t, response{302, "Location: /elsewhere", ""})
	used := false
	given := &http.Client{Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
		used = true
		return http.DefaultTransport.RoundTrip(r)
	})}
	_, err := s.client(client.Options{HTTPClient: given}).SigningSecret(t.Context())
	http.DefaultClient.CloseIdleConnections()
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != 302 || !used || given.CheckRedirect != nil {
		t.Errorf("%v, used %t, changed %t", err, used, given.CheckRedirect != nil)
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// Options.Answered receives raw 2xx bodies and no errors.
func TestAnsweredReceivesRawResponses(t *testing.T) {
	var got []string
	s := serve(t, response{200, "", `{"queue_id":"hr_1", "new":1.50}`}, response{404, "", `{"error":"not found"}`}, response{204, "", ""})
	c := s.client(client.Options{Answered: func(body []byte) { got = append(got, string(body)) }})
	if _, err := c.Delivery(t.Context(), "hr_1"); err != nil {
		t.Error(err)
	}
	if _, err := c.Delivery(t.Context(), "hr_2"); !errors.Is(err, client.ErrNotFound) {
		t.Error(err)
	}
	if err := c.DeleteKey(t.Context(), "key_1"); err != nil {
		t.Error(err)
	}
	if want := []string{`{"queue_id":"hr_1", "new":1.50}`, ""}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestResponseOfAnotherServerIsAnError(t *testing.T) {
	for _, body := range []string{"", "OK", "null", "{}", `{"status":"ok"}`} {
		ok := response{status: http.StatusOK, body: body}
		c := serve(t, ok, ok, ok).client(client.Options{})
		_, sendErr := c.Send(t.Context(), client.Send{Target: "https://a.example"})
		_, listErr := c.Domains(t.Context())
		if deleteErr := c.DeleteDomain(t.Context(), "a.example"); sendErr == nil || listErr == nil || deleteErr == nil {
			t.Errorf("%q: the errors are %v, %v and %v", body, sendErr, listErr, deleteErr)
		}
	}
}

func TestNameThatChangesThePathIsNotSent(t *testing.T) {
	s := serve(t)
	for _, name := range []string{".", ".."} {
		if err := s.client(client.Options{}).DeleteDomain(t.Context(), name); err == nil {
			t.Errorf("%q: no error", name)
		}
	}
	s.wants()
}
