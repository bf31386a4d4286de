package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// The server's default limits for one batch.
const (
	MaxBatchSends = 10_000
	MaxBatchBytes = 16 << 20
)

// responseGrowth bounds the size of a batch response as a multiple of the request. The server
// echoes unknown or invalid input, escaped twice. The worst known factor is five.
const responseGrowth = 8

// A BatchResult is the result of one send in a batch.
type BatchResult struct {
	Receipt Receipt

	// Err is nil if the send was accepted. Otherwise it is an *Error, or the network error of a
	// retry that got no response.
	Err error

	raw json.RawMessage
}

// MarshalJSON returns the result as the server sent it.
func (r BatchResult) MarshalJSON() ([]byte, error) {
	if r.raw == nil {
		return []byte("null"), nil
	}
	return r.raw, nil
}

// UnmarshalJSON reads a result: a receipt, or an error.
func (r *BatchResult) UnmarshalJSON(b []byte) error {
	// "status" is a string in a receipt and a number in an error.
	var kind struct{ Error string }
	if err := json.Unmarshal(b, &kind); err != nil {
		return err
	}
	*r = BatchResult{raw: bytes.Clone(b)}
	if kind.Error == "" {
		return json.Unmarshal(b, &r.Receipt)
	}
	var refusal struct {
		Error, Detail string
		Status        int
		RetryAfter    int64 `json:"retry_after"`
	}
	if err := json.Unmarshal(b, &refusal); err != nil {
		return err
	}
	r.Err = &Error{
		Status: refusal.Status, Message: refusal.Error, Detail: refusal.Detail,
		RetryAfter: apicall.Seconds(refusal.RetryAfter), Body: r.raw,
	}
	return nil
}

// SendBatch submits up to 10,000 sends, or 16 MiB, in one request. Results are in the order of the
// sends. A refused send does not affect the others, and accepted sends are durable. Check each result:
// the error is nil even if all sends were refused. On error there are no results: either no send was
// accepted, or it is unknown which were.
//
// With Options.Retries, the whole request is retried if all sends have idempotency keys. Individual
// sends with a key are retried after a temporary refusal. Both kinds together make at most Retries
// additional requests.
func (c *Client) SendBatch(ctx context.Context, sends []Send) ([]BatchResult, error) {
	lines := make([]batchLine, len(sends))
	for i, s := range sends {
		var err error
		if lines[i].json, lines[i].keyed, err = c.encoded(s); err != nil {
			return nil, fmt.Errorf("client: encode send %d of the batch: %w", i, err)
		}
	}
	results := make([]BatchResult, len(lines))
	if err := c.sendLines(ctx, lines, func(i int, r BatchResult) { results[i] = r }); err != nil {
		return nil, err
	}
	return results, nil
}

// SendLines is like SendBatch for newline-delimited JSON in the format of POST /v1/send. Bodies are
// delivered byte for byte. Blank lines have no result. SendLines never retries, because it does not
// parse the lines for idempotency keys.
func (c *Client) SendLines(ctx context.Context, lines []byte) ([]BatchResult, error) {
	return c.postBatch(ctx, lines, "application/x-ndjson", false, new(int))
}

// SendRaw is like SendLines, but each send may span several lines. If one is not valid JSON, the
// whole batch is refused.
func (c *Client) SendRaw(ctx context.Context, sends []json.RawMessage) ([]BatchResult, error) {
	array := []byte{'['}
	for i, s := range sends {
		if i > 0 {
			array = append(array, ',')
		}
		array = append(array, s...)
	}
	return c.postBatch(ctx, append(array, ']'), "application/json", false, new(int))
}

// A batchLine is one encoded send.
type batchLine struct {
	json  []byte // ends with a newline
	keyed bool   // has an idempotency key, so it may be retried
}

// sendLines sends a batch and retries the eligible sends. It calls settle once per send, as soon as
// its result is final. If it returns an error, it has not called settle.
func (c *Client) sendLines(ctx context.Context, lines []batchLine, settle func(i int, r BatchResult)) error {
	if len(lines) == 0 {
		return nil
	}
	spent := 0 // retries used, for whole requests and for individual sends
	results, err := c.postLines(ctx, lines, &spent)
	if c.retriesKeyedPart(lines, err) {
		results, err = slices.Repeat([]BatchResult{{Err: err}}, len(lines)), nil
	}
	if err != nil {
		return err
	}
	open := make([]int, len(lines)) // lines whose result may not be final
	for i := range open {
		open[i] = i
	}
	for {
		var again []int
		var pause time.Duration
		for k, i := range open {
			d, ok := c.mayRetry(lines[i], results[k], spent)
			if !ok {
				settle(i, results[k])
				continue
			}
			results[len(again)] = results[k]
			again, pause = append(again, i), max(pause, d)
		}
		if len(again) == 0 {
			return nil
		}
		open = again
		if apicall.WaitInTime(ctx, pause) {
			spent++
			results = c.postAgain(ctx, lines, open, &spent)
			continue
		}
		for k, i := range open {
			settle(i, results[k])
		}
		return nil
	}
}

// mayRetry reports whether a refused send may be retried, and after how long.
func (c *Client) mayRetry(line batchLine, r BatchResult, n int) (time.Duration, bool) {
	if _, responded := errors.AsType[*Error](r.Err); !responded || !line.keyed {
		return 0, false
	}
	return c.retryDelay(r.Err, n)
}

// retriesKeyedPart reports whether an overloaded server refused a batch in which only some sends
// have keys. Those sends can be retried, although the whole request cannot.
func (c *Client) retriesKeyedPart(lines []batchLine, err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Status == http.StatusServiceUnavailable && e.Message == "overloaded" && c.options.Retries > 0 &&
		slices.ContainsFunc(lines, func(l batchLine) bool { return l.keyed != lines[0].keyed })
}

// postAgain resends the selected lines. If the request fails, each result carries its error.
func (c *Client) postAgain(ctx context.Context, lines []batchLine, which []int, spent *int) []BatchResult {
	some := make([]batchLine, len(which))
	for k, i := range which {
		some[k] = lines[i]
	}
	results, err := c.postLines(ctx, some, spent)
	if err == nil {
		return results
	}
	results = make([]BatchResult, len(which))
	for k := range results {
		results[k].Err = err
	}
	return results
}

func (c *Client) postLines(ctx context.Context, lines []batchLine, spent *int) ([]BatchResult, error) {
	var body bytes.Buffer
	retryable := true
	for _, line := range lines {
		body.Write(line.json)
		retryable = retryable && line.keyed
	}
	results, err := c.postBatch(ctx, body.Bytes(), "application/x-ndjson", retryable, spent)
	if err == nil && len(results) != len(lines) {
		return nil, fmt.Errorf("client: POST /v1/send/batch: %d results for %d sends", len(results), len(lines))
	}
	return results, err
}

func (c *Client) postBatch(ctx context.Context, sends []byte, contentType string, retryable bool, spent *int) ([]BatchResult, error) {
	var response struct{ Results []BatchResult }
	err := c.roundTrip(ctx, call{
		method: http.MethodPost, path: "/v1/send/batch", bearer: c.key,
		body: sends, contentType: contentType, out: &response, retryable: retryable, spent: spent,
		moreBytes: responseGrowth * int64(len(sends)),
	})
	// The server responds with 400 and the results if it has refused every send permanently.
	if e, ok := errors.AsType[*Error](err); ok && e.Status == http.StatusBadRequest {
		if json.Unmarshal(e.Body, &response) == nil && len(response.Results) > 0 {
			return response.Results, nil
		}
	}
	return response.Results, err
}
