package api

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/sendreq"
)

// send handles POST /v1/send, the hot path. The send aliases the request's bytes, which the engine
// does not retain.
func (s *Server) send(c *call) error {
	if err := s.engine.CheckLoad(c.Account); err != nil {
		return err
	}
	r := s.sends.Acquire(c.Account, c.HTTP.PostBody())
	defer r.Release()
	key := c.HTTP.Request.Header.Peek(headerIdempotencyKey)
	if err := r.Decode(key, s.engine.Now()); err != nil {
		return err
	}
	receipt, err := s.engine.Send(s.ctx, c.Account, &r.Send)
	if err != nil {
		return err
	}
	if !c.HTTP.Request.Header.ConnectionClose() {
		c.conn.BatchResponse()
	}
	var buf [256]byte
	jsonenc.WriteCopy(c.HTTP, fasthttp.StatusAccepted, sendreq.AppendReceipt(buf[:0], r.Send.IdempotencyKey, receipt, &r.Warnings))
	return nil
}
