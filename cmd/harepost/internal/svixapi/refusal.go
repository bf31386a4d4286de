package svixapi

import (
	"crypto/tls"
	"errors"
	"net/http"
	"slices"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/weburl"
)

// newRefusal describes a response other than 2xx.
func newRefusal(resp *http.Response, body []byte) *client.Error {
	e := &client.Error{Status: resp.StatusCode, Message: http.StatusText(resp.StatusCode), Detail: apicall.Detail(body), Body: body}
	if location := resp.Header.Get("Location"); location != "" {
		e.Detail = "the redirect to " + weburl.Mask(location) + " is not followed"
	}
	e.RetryAfter, e.RequestID = apicall.RetryAfter(resp), apicall.RequestID(resp)
	return e
}

// HasStatus reports whether err is a refusal with one of the HTTP statuses.
func HasStatus(err error, statuses ...int) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && slices.Contains(statuses, refused.Status)
}

// isTemporary reports whether repeating a failed request soon may help.
func isTemporary(err error) bool {
	if e, ok := errors.AsType[*client.Error](err); ok {
		serverFault := e.Status >= 500 && e.Status != http.StatusNotImplemented
		return (serverFault || e.Status == http.StatusTooManyRequests) && e.RetryAfter <= maxRetryAfter
	}
	_, lost := errors.AsType[apicall.NoResponse](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return lost && !untrusted
}
