package api

import (
	"context"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// listDeadLetters handles GET /v1/dead-letters, which lists the deliveries with the status
// dead_letter or rejected.
func (s *Server) listDeadLetters(c *call) error {
	q, err := parseListQuery(c.http.QueryArgs(), s.o.Warnings)
	if err != nil {
		return err
	}
	q.filter.Dead = true
	if status := q.filter.Status; !q.filter.Wants(status) && status != 0 {
		return invalid("status", strconv.Quote(status.String()), "dead_letter or rejected")
	}
	return s.writePage(c, q)
}

// replayDelivery handles POST /v1/deliveries/{id}/replay and returns 202 with the delivery.
func (s *Server) replayDelivery(c *call) error {
	return s.controlOne(c, fasthttp.StatusAccepted, s.engine.Replay)
}

// cancelDelivery handles POST /v1/deliveries/{id}/cancel and returns 200 with the delivery.
func (s *Server) cancelDelivery(c *call) error {
	return s.controlOne(c, fasthttp.StatusOK, s.engine.Cancel)
}

// A deliveryControl is an engine operation on one delivery.
type deliveryControl func(context.Context, engine.AccountID, engine.DeliveryID) (engine.Delivery, error)

// controlOne applies do to the delivery in the path and responds with the result.
func (s *Server) controlOne(c *call, status int, do deliveryControl) error {
	id, err := engine.ParseDeliveryID(c.param)
	if err != nil {
		return errNotFound
	}
	w, err := s.parseEmptyObject(c)
	if err != nil {
		return err
	}
	d, err := do(s.ctx, c.account, id)
	if err != nil {
		return err
	}
	writeJSON(c.http, status, append(w.appendTo(appendDelivery(make([]byte, 0, 1024), &d, false)), '\n'))
	return nil
}

// cancelDeliveries handles POST /v1/deliveries/cancel.
func (s *Server) cancelDeliveries(c *call) error {
	k := newBulkRequest(engine.JobCancel)
	if err := k.parseBody(s, c); err != nil {
		return err
	}
	return s.startJob(c, k)
}

// replayDeadLetters handles POST /v1/dead-letters/replay.
func (s *Server) replayDeadLetters(c *call) error {
	k := newBulkRequest(engine.JobReplay)
	if err := k.parseBody(s, c); err != nil {
		return err
	}
	return s.startJob(c, k)
}

// purgeDeadLetters handles DELETE /v1/dead-letters.
func (s *Server) purgeDeadLetters(c *call) error {
	k := newBulkRequest(engine.JobPurge)
	if err := k.parseQuery(c); err != nil {
		return err
	}
	return s.startJob(c, k)
}

// startJob starts a job and responds with 202. For a dry run, it responds with 200 and a count.
func (s *Server) startJob(c *call, k *bulkRequest) error {
	if k.dryRun {
		c.reads = true
		n, err := s.engine.CountMatching(s.ctx, c.account, k.kind, k.filter)
		if err != nil {
			return err
		}
		b := append([]byte(nil), `{"dry_run":true,"matched":`...)
		b = strconv.AppendInt(b, n, 10)
		writeJSON(c.http, fasthttp.StatusOK, append(b, '}', '\n'))
		return nil
	}
	j, err := s.engine.StartJob(s.ctx, c.account, k.kind, k.filter, k.rate)
	if err != nil {
		return err
	}
	writeJSON(c.http, fasthttp.StatusAccepted, append(appendJob(nil, &j), '\n'))
	return nil
}
