package api

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// send handles POST /v1/send, the hot path. The send aliases the request's bytes, which the engine
// does not retain.
func (s *Server) send(c *call) error {
	if err := s.engine.CheckLoad(c.account); err != nil {
		return err
	}
	r := s.acquireSendRequest(c.account, c.http.PostBody())
	defer r.release()
	key := c.http.Request.Header.Peek(headerIdempotencyKey)
	if err := r.decode(key, c.received); err != nil {
		return err
	}
	receipt, err := s.engine.Send(s.ctx, c.account, &r.send)
	if err != nil {
		return err
	}
	if !c.http.Request.Header.ConnectionClose() {
		c.conn.batchResponse()
	}
	var buf [256]byte
	writeJSONCopy(c.http, fasthttp.StatusAccepted, appendReceipt(buf[:0], r.send.IdempotencyKey, receipt, &r.warnings))
	return nil
}

// appendReceipt appends the response to an accepted send.
func appendReceipt(b []byte, key string, receipt engine.Receipt, w *warnings) []byte {
	b = append(b, `{"queue_id":"`...)
	b = receipt.ID.Append(b)
	b = append(b, `","status":"queued","created_at":`...)
	b = appendTime(b, receipt.CreatedAt)
	if key != "" {
		b = append(b, `,"idempotency_key":`...)
		b = appendString(b, key)
	}
	if receipt.Duplicate {
		b = append(b, `,"duplicate":true`...)
	}
	b = w.appendWarnings(b)
	return append(b, '}', '\n')
}
