// Package jsonenc appends JSON values to byte slices and writes them as responses.
//
// The API builds its responses by hand: their shapes are few and fixed, and the response to a send
// must not allocate.
package jsonenc

import (
	"encoding/base64"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"
)

// Write sets the response to b, which it retains.
func Write(ctx *fasthttp.RequestCtx, status int, b []byte) {
	ctx.SetStatusCode(status)
	ctx.Response.Header.SetContentType("application/json")
	ctx.Response.SetBodyRaw(b)
}

// WriteCopy responds with a copy of b, which the caller may reuse.
func WriteCopy(ctx *fasthttp.RequestCtx, status int, b []byte) {
	ctx.SetStatusCode(status)
	ctx.Response.Header.SetContentType("application/json")
	ctx.Response.SetBody(b)
}

// AppendString appends s as a JSON string. Invalid UTF-8 becomes U+FFFD; use AppendText to preserve
// it.
func AppendString[T ~string | ~[]byte](b []byte, s T) []byte {
	b, _ = jsontext.AppendQuote(b, s) // the error only reports the replacement
	return b
}

// AppendStringOrNull appends null for the empty string.
func AppendStringOrNull(b []byte, s string) []byte {
	if s == "" {
		return append(b, "null"...)
	}
	return AppendString(b, s)
}

// AppendText appends an object member whose value is raw. If raw is not UTF-8, the value is base64
// and a second member, <name>_encoding, is added.
func AppendText(b []byte, name string, raw []byte) []byte {
	b = append(b, '"')
	b = append(b, name...)
	b = append(b, `":`...)
	if utf8.Valid(raw) {
		return AppendString(b, raw)
	}
	b = append(b, '"')
	b = base64.StdEncoding.AppendEncode(b, raw)
	b = append(b, `","`...)
	b = append(b, name...)
	return append(b, `_encoding":"base64"`...)
}

// AppendTime appends t as "2006-01-02T15:04:05Z" with the quotes.
func AppendTime(b []byte, t time.Time) []byte {
	b = append(b, '"')
	// Package time has a fast path for RFC3339, which has whole seconds.
	b = t.UTC().Truncate(time.Second).AppendFormat(b, time.RFC3339)
	return append(b, '"')
}

// AppendTimeOrNull appends null for the zero time.
func AppendTimeOrNull(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return append(b, "null"...)
	}
	return AppendTime(b, t)
}

// AppendMillis appends d in milliseconds, to the microsecond: 1.25, 0.08, 84.
func AppendMillis(b []byte, d time.Duration) []byte {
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

// AppendIntOrNull appends null for 0.
func AppendIntOrNull(b []byte, n int) []byte {
	if n == 0 {
		return append(b, "null"...)
	}
	return strconv.AppendInt(b, int64(n), 10)
}

// AppendNumberOrNull appends n if given is true, and null otherwise.
func AppendNumberOrNull(b []byte, n float64, given bool) []byte {
	if !given {
		return append(b, "null"...)
	}
	return strconv.AppendFloat(b, n, 'f', -1, 64)
}

// AppendMillisOrNull appends null unless d is positive.
func AppendMillisOrNull(b []byte, d time.Duration) []byte {
	if d <= 0 {
		return append(b, "null"...)
	}
	return AppendMillis(b, d)
}
