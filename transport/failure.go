package transport

import (
	"net/http"
	"time"
)

// A Failure says what a failed attempt may have done at the receiver, and so what a retry risks.
type Failure uint8

const (
	// OtherFailure is any failure that the other kinds do not cover, such as a quick 500 or reset.
	// The request itself may be the cause.
	OtherFailure Failure = iota

	// Unavailable means that the receiver was away or refused the request for its load: no connection
	// was made, or the response was a quick 429, 502, 503 or 504.
	Unavailable

	// MayHaveWorked means that the receiver may have done the work. It has taken the request, and then
	// has timed out, has responded with a redirect, has broken off the stream of a 2xx, or has failed
	// after lateFailure.
	MayHaveWorked
)

// lateFailure is the wait after which any failure is taken for a timeout at the receiver, or at a gateway
// in front of it.
const lateFailure = 10 * time.Second

// failureOf classifies a result whose Outcome is Failed. f is its fault, or nil if it has a status.
func failureOf(res *Result, f *fault) Failure {
	waited := res.Latency - res.Timing.DNS - res.Timing.Connect - res.Timing.TLS
	switch {
	case !res.Connected:
		return Unavailable
	case f == faultTimeoutWrite, f == faultResetInRequest: // the receiver has only a part of the request
		return OtherFailure
	case f == faultTimeoutRead, res.StreamBroken, res.Status/100 == 3, waited >= lateFailure:
		return MayHaveWorked
	}
	switch res.Status {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return Unavailable
	}
	return OtherFailure
}
