package sendreq

import (
	"bytes"
	"encoding/json/jsontext"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/textfile"
)

// SplitLines splits NDJSON. Empty lines do not count.
func SplitLines(body []byte, maxSends int) (raw [][]byte, err error) {
	if textfile.IsUTF16(body) {
		return nil, jsondec.ErrUTF16
	}
	for line := range bytes.Lines(body) {
		if line = bytes.Trim(line, " \t\r\n"); len(line) == 0 {
			continue
		}
		if len(raw) == maxSends {
			return nil, BatchTooLong(maxSends)
		}
		raw = append(raw, line)
	}
	if len(raw) == 0 {
		return nil, &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "request body is empty",
			Detail:  "the body must have one send per line",
		}
	}
	return raw, nil
}

// IsArray reports whether a body is one JSON array, whatever its Content-Type says.
func IsArray(body []byte) bool {
	return jsontext.Value(body).Kind() == '[' && jsontext.Value(body).IsValid(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// SplitArray splits a JSON array. A syntax error anywhere fails the whole array.
func SplitArray(body []byte, maxSends int) (raw [][]byte, err error) {
	if len(body) == 0 {
		return nil, &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "request body is empty",
			Detail:  "the body must be an array of sends",
		}
	}
	var d jsondec.Decoder
	d.Reset(body)
	d.AllowInvalidUTF8() // it fails only the send that contains it
	if d.Peek() != '[' {
		return nil, d.Refuse("request body", "an array of sends, or one send per line with Content-Type application/x-ndjson")
	}
	err = d.Elements(func() error {
		v, err := d.Value()
		if err == nil && len(raw) == maxSends {
			return BatchTooLong(maxSends)
		}
		raw = append(raw, v)
		return err
	})
	if err != nil {
		return nil, err
	}
	return raw, d.CloseBody("array")
}

// BatchTooLong returns the error for a batch with more than maxSends sends.
func BatchTooLong(maxSends int) *problem.Problem {
	return &problem.Problem{
		Status:  fasthttp.StatusRequestEntityTooLarge,
		Message: "batch is too large",
		Detail:  "the limit is " + strconv.Itoa(maxSends) + " sends (the server's --max-batch-sends); none was accepted, so split the batch and retry",
	}
}
