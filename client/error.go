package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// Sentinels that errors.Is matches against the status of an *Error.
var (
	ErrInvalid      = errors.New("invalid request")      // 400, or 422 for applications, endpoints and messages
	ErrUnauthorized = errors.New("unauthorized")         // 401: key or token missing or wrong
	ErrForbidden    = errors.New("forbidden")            // 403: insufficient scope, domain not verified, or account suspended
	ErrNotFound     = errors.New("not found")            // 404: unknown, or owned by another account
	ErrConflict     = errors.New("conflict")             // 409: not allowed in the current state
	ErrTooLarge     = errors.New("request is too large") // 413
	ErrRateLimited  = errors.New("rate limited")         // 429
	ErrUnavailable  = errors.New("unavailable")          // 503: overloaded, or shutting down
	ErrStorageFull  = errors.New("storage is full")      // 507
)

var sentinels = map[int]error{
	http.StatusBadRequest:            ErrInvalid,
	http.StatusUnprocessableEntity:   ErrInvalid,
	http.StatusUnauthorized:          ErrUnauthorized,
	http.StatusForbidden:             ErrForbidden,
	http.StatusNotFound:              ErrNotFound,
	http.StatusConflict:              ErrConflict,
	http.StatusRequestEntityTooLarge: ErrTooLarge,
	http.StatusTooManyRequests:       ErrRateLimited,
	http.StatusServiceUnavailable:    ErrUnavailable,
	http.StatusInsufficientStorage:   ErrStorageFull,
}

// An Error is a response other than 2xx. Use errors.Is with ErrNotFound, ErrRateLimited and so on
// to test for common statuses.
type Error struct {
	Status     int           // HTTP status
	Message    string        // short description
	Detail     string        // further explanation; may be empty
	RetryAfter time.Duration // how long to wait before another try; 0: the server did not say
	RequestID  string        // for the server's operator
	Body       []byte        // the raw response body
}

// Error returns the status, message and detail in one line.
func (e *Error) Error() string {
	s := fmt.Sprintf("%d %s", e.Status, e.Message)
	if e.Detail != "" {
		s += ": " + e.Detail
	}
	return s
}

// Is reports whether target is the sentinel for e's status.
func (e *Error) Is(target error) bool { return sentinels[e.Status] == target && target != nil }

// A KeyError is returned by New for an API key or admin token that is not a valid header value. The
// usual cause is a line ending read from a file.
type KeyError struct {
	What string // "API key" or "admin token"
}

// Error omits the key, to keep it out of logs.
func (e *KeyError) Error() string {
	return "client: the " + e.What + " has a line break or another control character in it"
}

// sendable reports whether bearer is free of control characters.
func sendable(bearer string) bool {
	return !strings.ContainsFunc(bearer, func(r rune) bool { return r < ' ' || r == 0x7f })
}

// PendingDomain returns the domain that VerifyDomain could not verify yet, with the record to
// publish. It returns false for any other error.
func (e *Error) PendingDomain() (Domain, bool) {
	var d Domain
	if e.Status != http.StatusConflict || json.Unmarshal(e.Body, &d) != nil {
		return Domain{}, false
	}
	return d, d.Status == "pending"
}

func newError(resp *http.Response, response []byte) *Error {
	e := &Error{
		Status:     resp.StatusCode,
		RetryAfter: apicall.RetryAfter(resp),
		RequestID:  apicall.RequestID(resp),
		Body:       response,
	}
	var text struct{ Error string }
	if json.Unmarshal(response, &text) == nil {
		e.Message, e.Detail = text.Error, apicall.Detail(response)
	}
	if e.Message == "" { // a proxy's error page, or an empty body
		e.Message = http.StatusText(resp.StatusCode)
	}
	return e
}
