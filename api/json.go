package api

import (
	"strconv"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"
)

// writeJSON sets the response to b, which it retains.
func writeJSON(ctx *fasthttp.RequestCtx, status int, b []byte) {
	ctx.SetStatusCode(status)
	ctx.Response.Header.SetContentType("application/json")
	ctx.Response.SetBodyRaw(b)
}

// writeJSONCopy responds with a copy of b, which the caller may reuse.
func writeJSONCopy(ctx *fasthttp.RequestCtx, status int, b []byte) {
	ctx.SetStatusCode(status)
	ctx.Response.Header.SetContentType("application/json")
	ctx.Response.SetBody(b)
}

// appendString appends s as a JSON string. Invalid UTF-8 becomes U+FFFD; use appendText to preserve
// it.
func appendString[T ~string | ~[]byte](b []byte, s T) []byte {
	b, _ = jsontext.AppendQuote(b, s) // the error only reports the replacement
	return b
}

// appendStringOrNull appends null for the empty string.
func appendStringOrNull(b []byte, s string) []byte {
	if s == "" {
		return append(b, "null"...)
	}
	return appendString(b, s)
}

// appendText appends an object member whose value is raw. If raw is not UTF-8, the value is base64
// and a second member, <name>_encoding, is added.
func appendText(b []byte, name string, raw []byte) []byte {
	b = append(b, '"')
	b = append(b, name...)
	b = append(b, `":`...)
	if utf8.Valid(raw) {
		return appendString(b, raw)
	}
	b = append(b, '"')
	b = appendBase64(b, raw)
	b = append(b, `","`...)
	b = append(b, name...)
	return append(b, `_encoding":"base64"`...)
}

// appendTime appends t as "2006-01-02T15:04:05Z" with the quotes.
func appendTime(b []byte, t time.Time) []byte {
	b = append(b, '"')
	// Package time has a fast path for RFC3339, which has whole seconds.
	b = t.UTC().Truncate(time.Second).AppendFormat(b, time.RFC3339)
	return append(b, '"')
}

// appendTimeOrNull appends null for the zero time.
func appendTimeOrNull(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return append(b, "null"...)
	}
	return appendTime(b, t)
}

// appendMillis appends d in milliseconds, to the microsecond: 1.25, 0.08, 84.
func appendMillis(b []byte, d time.Duration) []byte {
	us := max(d, 0).Round(time.Microsecond).Microseconds()
	b = strconv.AppendInt(b, us/1000, 10)
	if frac := us % 1000; frac != 0 {
		b = append(b, '.', byte('0'+frac/100), byte('0'+frac/10%10), byte('0'+frac%10))
		for b[len(b)-1] == '0' {
			b = b[:len(b)-1]
		}
	}
	return b
}

// alias returns b as a string without copying, which saves an allocation for each string of a send.
// The string is valid until b is modified; for request bytes, until the handler returns.
func alias(b []byte) string {
	return unsafe.String(unsafe.SliceData(b), len(b))
}
