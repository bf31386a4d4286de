// Package jsonenc writes the JSON responses of every dialect.
//
// A response is a tagged struct, which a handler passes to [Respond] or [RespondLine]. A nil
// pointer is null, a nil slice or map is empty, and a map is sorted by name. A time.Time is in UTC,
// with whole seconds. Invalid UTF-8 in a string becomes U+FFFD. A [Raw] is copied byte for byte.
//
// The comments and the `schema` tags of the struct's fields are copied into the OpenAPI documents,
// where users read them; see package openapi.
//
// Hand-written code encodes only these responses, for speed: those to an accepted send, to a created
// message and to a batch of messages, and the lines of an export.
package jsonenc

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// Respond responds with the object that Append makes of parts. It returns nil, for the handler to
// return.
func Respond(ctx *fasthttp.RequestCtx, status int, parts ...any) error {
	Write(ctx, status, Append(nil, parts...))
	return nil
}

// RespondLine is like Respond, and ends the body with a line break, as /v1 does.
func RespondLine(ctx *fasthttp.RequestCtx, status int, parts ...any) error {
	Write(ctx, status, append(Append(nil, parts...), '\n'))
	return nil
}

// Write sets the response to b, which it retains.
func Write(ctx *fasthttp.RequestCtx, status int, b []byte) {
	ctx.SetStatusCode(status)
	ctx.Response.Header.SetContentType("application/json")
	ctx.Response.SetBodyRaw(b)
}

// WriteAppended responds with what appendBody appends to the response's own buffer.
func WriteAppended(ctx *fasthttp.RequestCtx, status int, appendBody func([]byte) []byte) {
	ctx.SetStatusCode(status)
	ctx.Response.Header.SetContentType("application/json")
	ctx.Response.SwapBody(appendBody(ctx.Response.SwapBody(nil)[:0]))
}

// Append appends a value. Several parts become one object with the members of all, in order; nil
// parts are left out. It panics on a value that has no JSON form, which is a bug in the caller.
func Append(b []byte, parts ...any) []byte {
	e := encoders.Get().(*encoder)
	start := len(b)
	for _, part := range parts {
		e.text.Reset()
		if err := json.MarshalWrite(&e.text, part, e.options); err != nil {
			panic(err)
		}
		text := e.text.Bytes()
		if len(parts) > 1 && (string(text) == "null" || string(text) == "{}") {
			continue
		}
		if len(b) > start {
			b, text[0] = b[:len(b)-1], ',' // instead of the two braces
		}
		b = e.appendWithRaws(b, text)
	}
	if e.text.Cap() <= maxPooledBytes {
		encoders.Put(e)
	}
	return b
}

// A Raw is a valid JSON value that keeps its bytes; nil is null. The library would remove the white
// space from a jsontext.Value. A Raw cannot be one of several parts, or have the tag omitempty.
type Raw []byte

// An encoder writes null for each Raw, and replaces it afterwards.
type encoder struct {
	options json.Options
	text    bytes.Buffer
	raws    []placedRaw
}

// maxPooledBytes is the largest buffer that an idle encoder keeps.
const maxPooledBytes = 256 << 10

type placedRaw struct {
	value Raw
	end   int // offset after its null
}

var encoders = sync.Pool{New: func() any {
	e := new(encoder)
	e.options = json.JoinOptions(
		json.Deterministic(true), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true),
		json.WithMarshalers(json.JoinMarshalers(json.MarshalToFunc(e.placeRaw), json.MarshalToFunc(marshalTime))),
	)
	return e
}}

func (e *encoder) placeRaw(enc *jsontext.Encoder, value Raw) error {
	err := enc.WriteToken(jsontext.Null)
	if len(value) > 0 {
		e.raws = append(e.raws, placedRaw{value, int(enc.OutputOffset())})
	}
	return err
}

func (e *encoder) appendWithRaws(b, text []byte) []byte {
	from, size := 0, len(text)+len("\n")
	for _, raw := range e.raws {
		size += len(raw.value)
	}
	b = slices.Grow(b, size)
	for _, raw := range e.raws {
		b = append(append(b, text[from:raw.end-len("null")]...), raw.value...)
		from = raw.end
	}
	e.raws = nil
	return append(b, text[from:]...)
}

func marshalTime(enc *jsontext.Encoder, t time.Time) error {
	return enc.WriteValue(AppendTime(enc.AvailableBuffer(), t))
}

// AppendTime appends t as "2006-01-02T15:04:05Z" with the quotes.
func AppendTime(b []byte, t time.Time) []byte {
	// Package time has a fast path for RFC3339, which has whole seconds.
	return append(t.UTC().AppendFormat(append(b, '"'), time.RFC3339), '"')
}

// AppendString appends s as a JSON string.
func AppendString(b []byte, s string) []byte {
	b, _ = jsontext.AppendQuote(b, s) // the error only reports invalid UTF-8
	return b
}

// AppendInt appends a number.
func AppendInt[T int | int64](b []byte, n T) []byte { return strconv.AppendInt(b, int64(n), 10) }

// AppendOrNull appends null for a nil pointer.
func AppendOrNull[T any](b []byte, value *T, appendValue func([]byte, T) []byte) []byte {
	if value == nil {
		return append(b, "null"...)
	}
	return appendValue(b, *value)
}

// AppendList appends an array.
func AppendList[T any](b []byte, items []T, appendItem func([]byte, T) []byte) []byte {
	b = append(b, '[')
	for i := range items {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendItem(b, items[i])
	}
	return append(b, ']')
}
