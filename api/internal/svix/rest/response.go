package rest

import (
	"encoding/json/jsontext"
	"time"

	"github.com/valyala/fasthttp"
)

// CreatedOrOK returns 201 if created is true, and 200 otherwise.
func CreatedOrOK(created bool) int {
	if created {
		return fasthttp.StatusCreated
	}
	return fasthttp.StatusOK
}

// A Time is shown with up to six digits of a second. The zero time is null.
type Time time.Time

// MarshalJSONTo implements json.MarshalerTo.
func (t Time) MarshalJSONTo(enc *jsontext.Encoder) error {
	return enc.WriteValue(t.Append(enc.AvailableBuffer()))
}

// Append appends t as JSON.
func (t Time) Append(b []byte) []byte {
	if time.Time(t).IsZero() {
		return append(b, "null"...)
	}
	return append(time.Time(t).UTC().Truncate(time.Microsecond).AppendFormat(append(b, '"'), time.RFC3339Nano), '"')
}
