package svixapi

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/weburl"
)

// newRefusal describes a response other than 2xx.
func newRefusal(resp *http.Response, body []byte) *client.Error {
	e := &client.Error{Status: resp.StatusCode, Message: http.StatusText(resp.StatusCode), Detail: detailOf(body), Body: body}
	if location := resp.Header.Get("Location"); location != "" {
		e.Detail = "the redirect to " + weburl.Mask(location) + " is not followed"
	}
	e.RetryAfter, e.RequestID = apicall.RetryAfter(resp), apicall.RequestID(resp)
	return e
}

// detailOf returns an error's detail, which is a text or a list of invalid fields.
func detailOf(body []byte) string {
	var plain struct{ Detail string }
	if json.Unmarshal(body, &plain) == nil {
		return plain.Detail
	}
	var invalid struct {
		Detail []struct {
			Loc []string // "body" or "query", then the field's path
			Msg string
		}
	}
	if json.Unmarshal(body, &invalid) != nil {
		return ""
	}
	var reasons []string
	for _, field := range invalid.Detail {
		if len(field.Loc) > 1 {
			field.Msg = strings.Join(field.Loc[1:], ".") + ": " + field.Msg
		}
		reasons = append(reasons, field.Msg)
	}
	return strings.Join(reasons, "; ")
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
