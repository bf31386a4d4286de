package resource

import (
	"context"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// ListDeadLetters handles GET /v1/dead-letters, which lists the deliveries with the status
// dead_letter or rejected.
func (h *Handlers) ListDeadLetters(c *Call) error {
	q, err := parseListQuery(c.HTTP.QueryArgs(), h.MaxWarnings)
	if err != nil {
		return err
	}
	q.filter.Dead = true
	if status := q.filter.Status; !q.filter.Wants(status) && status != 0 {
		return problem.Invalid("status", strconv.Quote(status.String()), "dead_letter or rejected")
	}
	return h.writePage(c, q)
}

// ReplayDelivery handles POST /v1/deliveries/{id}/replay and returns 202 with the delivery.
func (h *Handlers) ReplayDelivery(c *Call) error {
	return h.controlOne(c, fasthttp.StatusAccepted, h.Engine.Replay)
}

// CancelDelivery handles POST /v1/deliveries/{id}/cancel and returns 200 with the delivery.
func (h *Handlers) CancelDelivery(c *Call) error {
	return h.controlOne(c, fasthttp.StatusOK, h.Engine.Cancel)
}

// A deliveryControl is an engine operation on one delivery.
type deliveryControl func(context.Context, engine.AccountID, engine.DeliveryID) (engine.Delivery, error)

// controlOne applies do to the delivery in the path and responds with the result.
func (h *Handlers) controlOne(c *Call, status int, do deliveryControl) error {
	id, err := engine.ParseDeliveryID(c.Param)
	if err != nil {
		return problem.ErrNotFound
	}
	w, err := jsondec.ParseEmptyObject(c.HTTP.PostBody(), h.MaxWarnings)
	if err != nil {
		return err
	}
	d, err := do(h.Context, c.Account, id)
	if err != nil {
		return err
	}
	jsonenc.Write(c.HTTP, status, append(w.InsertInto(appendDelivery(make([]byte, 0, 1024), &d, false)), '\n'))
	return nil
}

// CancelDeliveries handles POST /v1/deliveries/cancel.
func (h *Handlers) CancelDeliveries(c *Call) error {
	k := newBulkRequest(engine.JobCancel)
	if err := k.parseBody(h, c); err != nil {
		return err
	}
	return h.startJob(c, k)
}

// ReplayDeadLetters handles POST /v1/dead-letters/replay.
func (h *Handlers) ReplayDeadLetters(c *Call) error {
	k := newBulkRequest(engine.JobReplay)
	if err := k.parseBody(h, c); err != nil {
		return err
	}
	return h.startJob(c, k)
}

// PurgeDeadLetters handles DELETE /v1/dead-letters.
func (h *Handlers) PurgeDeadLetters(c *Call) error {
	k := newBulkRequest(engine.JobPurge)
	if err := k.parseQuery(c); err != nil {
		return err
	}
	return h.startJob(c, k)
}

// startJob starts a job and responds with 202. For a dry run, it responds with 200 and a count.
func (h *Handlers) startJob(c *Call, k *bulkRequest) error {
	if k.dryRun {
		c.Reads = true
		n, err := h.Engine.CountMatching(h.Context, c.Account, k.kind, k.filter)
		if err != nil {
			return err
		}
		b := append([]byte(nil), `{"dry_run":true,"matched":`...)
		b = strconv.AppendInt(b, n, 10)
		jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
		return nil
	}
	j, err := h.Engine.StartJob(h.Context, c.Account, k.kind, k.filter, k.rate)
	if err != nil {
		return err
	}
	jsonenc.Write(c.HTTP, fasthttp.StatusAccepted, append(appendJob(nil, &j), '\n'))
	return nil
}
