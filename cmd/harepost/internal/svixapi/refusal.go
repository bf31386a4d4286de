package svixapi

import (
	"crypto/tls"
	"errors"
	"net/http"
	"slices"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/apicall"
)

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
