package client_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
)

func TestErrorCarriesServerResponse(t *testing.T) {
	check := func(a response, want client.Error, text string) {
		t.Helper()
		s := serve(t, a)
		_, err := s.client(client.Options{}).Send(t.Context(), client.Send{Target: "t"})
		e, ok := errors.AsType[*client.Error](err)
		want.Body = []byte(a.body)
		if !ok || !reflect.DeepEqual(*e, want) || e.Error() != text {
			t.Errorf("%+v: %#v (%v)", a, err, err)
		}
	}
	check(response{403, "", `{"error":"destination domain is not verified","detail":"Verify a.com"}`},
		client.Error{Status: 403, Message: "destination domain is not verified", Detail: "Verify a.com"},
		"403 destination domain is not verified: Verify a.com")
	check(response{429, "Retry-After: 7", `{"error":"slow down"}`},
		client.Error{Status: 429, Message: "slow down", RetryAfter: 7 * time.Second}, "429 slow down")
	check(response{503, "Retry-After: -1", `{"error":"x"}`}, client.Error{Status: 503, Message: "x"}, "503 x")
	check(response{502, "", `<html>proxy</html>`}, client.Error{Status: 502, Message: "Bad Gateway"}, "502 Bad Gateway")
	check(response{302, "Location: https://elsewhere.example/", ``}, client.Error{Status: 302, Message: "Found"}, "302 Found")
}

func TestNonJSONResponseIsAnError(t *testing.T) {
	s := serve(t, response{202, "", `<html>`})
	if _, err := s.client(client.Options{}).Send(t.Context(), client.Send{Target: "t"}); err == nil {
		t.Error("no error")
	}
}

func TestErrorMatchesSentinelByStatus(t *testing.T) {
	for status, want := range map[int]error{
		400: client.ErrInvalid, 401: client.ErrUnauthorized, 403: client.ErrForbidden, 404: client.ErrNotFound, 409: client.ErrConflict,
		413: client.ErrTooLarge, 429: client.ErrRateLimited, 503: client.ErrUnavailable, 507: client.ErrStorageFull,
	} {
		s := serve(t, response{status, "", `{"error":"x"}`})
		_, err := s.client(client.Options{}).Delivery(t.Context(), "hr_1")
		if err = fmt.Errorf("wrapped: %w", err); !errors.Is(err, want) {
			t.Errorf("%d: %v is not %v", status, err, want)
		}
		if want != client.ErrConflict && errors.Is(err, client.ErrConflict) {
			t.Errorf("%d is a conflict", status)
		}
	}
	if errors.Is(&client.Error{Status: 418}, nil) {
		t.Error("status 418 matches a sentinel")
	}
}
