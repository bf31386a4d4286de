package api

import (
	"bytes"
	"errors"
	"mime"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/textfile"
)

// A batchItem is one decoded send of a batch, or its validation error.
type batchItem struct {
	send     engine.Send
	warnings warnings
	err      error
}

// sendBatch handles POST /v1/send/batch, whose body is a JSON array of sends or NDJSON.
//
// The whole batch fails if it cannot be split into sends, if the account is suspended, or if an
// overloaded server accepts none of it. Any other error affects only its own send.
func (s *Server) sendBatch(c *call) error {
	if len(c.http.Request.Header.Peek(headerIdempotencyKey)) > 0 {
		return refused("header Idempotency-Key", "a batch has none; give each send its own idempotency_key")
	}
	// limitBody responds in the same way before it reads a large body.
	if owner, err := s.engine.Account(s.ctx, c.account); err == nil && owner.Suspended {
		return engine.ErrSuspended
	}
	if err := s.engine.CheckLoad(c.account); err != nil {
		return err
	}
	raw, err := s.splitBatch(c)
	if err != nil {
		return err
	}
	if err := s.reserveResponse(c, batchResultBytes*int64(len(raw))); err != nil {
		return err
	}
	items := s.decodeBatch(c.account, raw, c.received)
	sends := make([]*engine.Send, len(items))
	results := make([]engine.SendResult, len(items))
	for i := range items {
		if results[i].Err = items[i].err; items[i].err == nil {
			sends[i] = &items[i].send
		}
	}
	var term uint64 // the term in which the sends are checked
	if s.o.Cluster != nil {
		term = s.o.Cluster.Reign()
	}
	s.engine.SendBatch(s.ctx, c.account, sends, results)
	if allNotLeader(items, results) {
		return engine.ErrNotLeader
	}
	if err := s.batchUnavailable(results); err != nil {
		return err
	}
	s.withholdUncertain(c, term, items, results)
	b := append(make([]byte, 0, 16+batchResultBytes*len(items)), `{"results":[`...)
	for i := range items {
		if i > 0 {
			b = append(b, ',')
		}
		b = s.appendBatchResult(b, c, &items[i], &results[i])
	}
	writeJSON(c.http, fasthttp.StatusAccepted, append(b, ']', '}', '\n'))
	return nil
}

// allNotLeader reports whether every valid send failed because this node is not the leader.
func allNotLeader(items []batchItem, results []engine.SendResult) bool {
	tried := false
	for i := range results {
		if items[i].err != nil {
			continue
		}
		if !errors.Is(results[i].Err, engine.ErrNotLeader) {
			return false
		}
		tried = true
	}
	return tried
}

// withholdUncertain replaces the engine's refusals with errUncertain if this node may have lost
// leadership, because a new leader might decide differently. Accepted sends stay accepted.
func (s *Server) withholdUncertain(c *call, term uint64, items []batchItem, results []engine.SendResult) {
	if s.o.Cluster == nil {
		return
	}
	certain := false
	for i := range results {
		err := results[i].Err
		if certain || items[i].err != nil || !s.isRefusal(err) {
			continue
		}
		if certain = s.resultIsCurrent(c, term, err); !certain {
			s.proxy.uncertain.Inc()
			results[i].Err = errUncertain
		}
	}
}

// splitBatch splits the body into sends, without decoding them.
func (s *Server) splitBatch(c *call) (raw [][]byte, err error) {
	body := textfile.UTF8(c.http.PostBody())
	kind, _, err := mime.ParseMediaType(string(c.http.Request.Header.ContentType()))
	if err == nil && kind == "application/x-ndjson" {
		raw, err = splitLines(body, s.o.BatchSends)
	} else {
		raw, err = splitArray(body, s.o.BatchSends)
	}
	return raw, err
}

// splitLines splits NDJSON. Empty lines do not count.
func splitLines(body []byte, maxSends int) (raw [][]byte, err error) {
	for line := range bytes.Lines(body) {
		if line = bytes.Trim(line, " \t\r\n"); len(line) == 0 {
			continue
		}
		if len(raw) == maxSends {
			return nil, batchTooLong(maxSends)
		}
		raw = append(raw, line)
	}
	if len(raw) == 0 {
		return nil, &problem{status: fasthttp.StatusBadRequest, message: "request body is empty", detail: "the body must have one send per line"}
	}
	return raw, nil
}

// splitArray splits a JSON array. A syntax error anywhere fails the whole array.
func splitArray(body []byte, maxSends int) (raw [][]byte, err error) {
	if len(body) == 0 {
		return nil, &problem{status: fasthttp.StatusBadRequest, message: "request body is empty", detail: "the body must be an array of sends"}
	}
	var d decoder
	d.reset(body)
	d.rewind(true) // the text inside a send is checked with that send
	const allowed = "an array of sends, or one send per line with Content-Type application/x-ndjson"
	given, err := d.openArray("request body", allowed)
	if err == nil && !given {
		err = invalid("request body", "null", allowed)
	}
	if err != nil {
		return nil, err
	}
	for {
		more, err := d.nextElement()
		if err != nil {
			return nil, err
		}
		if !more {
			return raw, d.closeBody("array")
		}
		v, err := d.value()
		if err != nil {
			return nil, err
		}
		if len(raw) == maxSends {
			return nil, batchTooLong(maxSends)
		}
		raw = append(raw, v)
	}
}

func batchTooLong(maxSends int) *problem {
	return &problem{
		status:  fasthttp.StatusRequestEntityTooLarge,
		message: "batch is too large",
		detail:  "the limit is " + strconv.Itoa(maxSends) + " sends (the server's --max-batch-sends); none was accepted, so split the batch and retry",
	}
}

// decodeBatch decodes every send. The items alias the request's body, or have their own
// memory.
func (s *Server) decodeBatch(account engine.AccountID, raw [][]byte, now time.Time) []batchItem {
	items := make([]batchItem, len(raw))
	for i := range raw {
		s.decodeItem(account, &items[i], i, raw[i], now)
	}
	return items
}

func (s *Server) decodeItem(account engine.AccountID, item *batchItem, i int, raw []byte, now time.Time) {
	if len(raw) > s.o.RequestBytes {
		item.err = &problem{
			status:  fasthttp.StatusRequestEntityTooLarge,
			message: "send is too large",
			detail:  "the send has " + strconv.Itoa(len(raw)) + " bytes; the limit is " + strconv.Itoa(s.o.RequestBytes) + " bytes (the server's --max-request-bytes)",
		}
		return
	}
	r := s.acquireSendRequest(account, raw)
	defer r.release()
	r.item = i + 1
	if item.err = r.decode(nil, now); item.err == nil {
		item.send, item.warnings = r.detach()
	}
}

// detach returns the send and its warnings, which stay valid after Release.
func (r *sendRequest) detach() (engine.Send, warnings) {
	send, w := r.send, r.warnings
	r.send, r.warnings = engine.Send{}, warnings{}
	r.text = nil // the send's strings may alias it
	return send, w
}

// appendBatchResult appends the result of one send.
func (s *Server) appendBatchResult(b []byte, c *call, item *batchItem, result *engine.SendResult) []byte {
	if result.Err == nil {
		b = appendReceipt(b, item.send.IdempotencyKey, result.Receipt, &item.warnings)
		return b[:len(b)-1] // drop the newline
	}
	p := s.itemProblem(result.Err)
	s.logProblem(c.http, result.Err, &p)
	b = append(b, `{"error":`...)
	b = appendString(b, p.message)
	if p.detail != "" {
		b = append(b, `,"detail":`...)
		b = appendString(b, p.detail)
	}
	b = append(b, `,"status":`...)
	b = strconv.AppendInt(b, int64(p.status), 10)
	if p.retryAfter > 0 {
		b = append(b, `,"retry_after":`...)
		b = strconv.AppendInt(b, p.retrySeconds(), 10)
	}
	return append(b, '}')
}
