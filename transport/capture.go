package transport

import (
	"bytes"
	"net/http"
	"slices"
	"time"

	"golang.org/x/net/http/httpguts"
)

// A Capture asks for the whole response of an attempt, in Result.Response. Its body may then take
// until the end of Request.Timeout. Asking for it does not change the outcome.
type Capture struct {
	MaxBytes     int  // of the body
	OnlyFailures bool // a 2xx is not captured

	// Reserve, if set, is called before more than 16 KiB of a body are kept, from any goroutine, and
	// again each time that a body of unknown length doubles. It may wait for that many further bytes of
	// memory, but the body must still be read by the deadline. False truncates the body.
	Reserve func(bytes int, deadline time.Time) bool
}

// A Response is a captured response. The caller owns it.
type Response struct {
	// Header has up to 16 KiB of names and values, without cookies and the connection's headers.
	Header          http.Header
	HeaderTruncated bool

	Body          []byte // as it was sent, and so not decompressed
	BodyTruncated bool   // it was too long, too slow, or broke off
}

const (
	unreservedBytes        = 16 << 10
	maxCapturedHeaderBytes = 16 << 10

	// chunkOverhead bounds the bytes on the wire for each byte of a body. A chunk of one takes six.
	chunkOverhead = 8
)

var uncapturedHeaders = []string{"Connection", "Keep-Alive", "Transfer-Encoding", "Trailer", "Upgrade", "Set-Cookie"}

// lowestStatus returns the status from which responses are captured, or 0 if c is nil.
func (c *Capture) lowestStatus() int {
	switch {
	case c == nil:
		return 0
	case c.OnlyFailures:
		return http.StatusMultipleChoices
	}
	return http.StatusOK
}

// isCaptured reports whether the response with this head is captured.
func (h *responseHead) isCaptured() bool { return h.capturesFrom != 0 && h.status >= h.capturesFrom }

// captureHeader adds a header to h.captured.
func (h *responseHead) captureHeader(name, value []byte) {
	key := http.CanonicalHeaderKey(string(name))
	if slices.Contains(uncapturedHeaders, key) || !httpguts.ValidHeaderFieldName(key) {
		return
	}
	if h.capturedBytes += len(name) + len(value); h.capturedBytes > maxCapturedHeaderBytes {
		return
	}
	if h.captured == nil {
		h.captured = make(http.Header)
	}
	h.captured[key] = append(h.captured[key], string(value))
}

// captureBody is readBody for a captured response, whose head ended at now.
func (x *exchange) captureBody(req *Request, res *Result, now, deadline time.Time) (whole bool) {
	c, limit := req.Capture, req.Capture.MaxBytes
	if length := x.head.length; length >= 0 && length < int64(limit) {
		limit = int(length)
	}
	// Keeping one byte too many shows that the body continues.
	space := min(limit, unreservedBytes)
	whole, _ = x.drain(res, space+1, space)
	for reserved := 0; !whole && space < min(limit, len(res.Body)); reserved = space {
		next := limit
		if x.head.length < 0 { // a job may hold its memory for hours, and most print little
			next = min(2*space, limit)
		}
		if c.Reserve != nil && !c.Reserve(next-reserved, deadline) {
			limit = space
			break
		}
		space = next
		whole, _ = x.drain(res, space+1, space-len(res.Body))
	}
	body := res.Body
	res.BodyDuration = time.Since(now)
	res.Response = &Response{
		Header: x.head.captured, HeaderTruncated: x.head.capturedBytes > maxCapturedHeaderBytes,
		Body: body[:min(len(body), limit)], BodyTruncated: !whole || len(body) > limit,
	}
	x.head.captured, res.Body = nil, nil
	if kept := keptBytes(req, res); kept > 0 {
		res.Body, res.BodyTruncated = bytes.Clone(body[:min(len(body), kept)]), !whole || len(body) > kept
		x.finishBody(res, kept)
	}
	return whole
}
