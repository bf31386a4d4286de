package native

import (
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// ListDeadLetters handles GET /v1/dead-letters, which lists the deliveries with the status
// dead_letter or rejected.
func (h *Handlers) ListDeadLetters(c *web.Call) error {
	q, f, err := h.readDeliveryList(c)
	if err != nil {
		return err
	}
	f.Dead = true
	if f.Pending || f.Status != 0 && !f.Wants(f.Status) {
		return problem.Invalid("status", problem.Quote(c.HTTP.QueryArgs().Peek("status")), "dead_letter or rejected")
	}
	return h.writeDeliveries(c, q, f)
}

// ReplayDelivery handles POST /v1/deliveries/{id}/replay and returns 202 with the delivery.
func (h *Handlers) ReplayDelivery(c *web.Call) error {
	return h.controlOne(c, c.OptionalBody(), fasthttp.StatusAccepted, h.Engine.Replay)
}

// CancelDelivery handles POST /v1/deliveries/{id}/cancel and returns 200 with the delivery.
func (h *Handlers) CancelDelivery(c *web.Call) error {
	return h.controlOne(c, c.OptionalBody(), fasthttp.StatusOK, h.Engine.Cancel)
}

// A deliveryControl is an engine operation on one delivery.
type deliveryControl func(context.Context, engine.AccountID, engine.DeliveryID) (engine.Delivery, error)

// controlOne applies do to the delivery in the path and responds with the result.
func (h *Handlers) controlOne(c *web.Call, in *fields.Body, status int, do deliveryControl) error {
	id, err := engine.ParseDeliveryID(c.PathValue("id"))
	if err != nil {
		return problem.ErrNotFound
	}
	w, err := in.Finish()
	if err != nil {
		return err
	}
	d, err := do(h.Context, c.Account, id)
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, status, showDelivery(c, &d), showOrdering(&d), w)
}

// CancelDeliveries handles POST /v1/deliveries/cancel.
func (h *Handlers) CancelDeliveries(c *web.Call) error {
	k := newBulkRequest(engine.JobCancel)
	if err := k.read(c.Body()); err != nil {
		return err
	}
	return h.startJob(c, k)
}

// ReplayDeadLetters handles POST /v1/dead-letters/replay.
func (h *Handlers) ReplayDeadLetters(c *web.Call) error {
	k := newBulkRequest(engine.JobReplay)
	if err := k.read(c.Body()); err != nil {
		return err
	}
	return h.startJob(c, k)
}

// PurgeDeadLetters handles DELETE /v1/dead-letters.
func (h *Handlers) PurgeDeadLetters(c *web.Call) error {
	k := newBulkRequest(engine.JobPurge)
	if err := k.parseQuery(c); err != nil {
		return err
	}
	return h.startJob(c, k)
}

type dryRunJSON struct {
	DryRun  bool  `json:"dry_run" schema:"const: true"` // Nothing was changed.
	Matched int64 `json:"matched" schema:"minimum: 0"`  // The number of deliveries that currently match the filter
	// Pass it to the real request, which then affects only the deliveries that were counted, and can be repeated.
	AsOf string `json:"as_of,omitzero" schema:"format: date-time, examples: ['2026-06-10T14:22:10.001Z']"`
}

// beginDryRun fixes the time that a dry run counts by, unless the request has one.
func (h *Handlers) beginDryRun(c *web.Call, f *filter) (err error) {
	c.Reads = true
	if f.AsOf.IsZero() {
		f.AsOf, err = h.Engine.Jobs().AsOf(c.Context, c.Account, f.Since)
	}
	return err
}

// showAsOf keeps the milliseconds, which the other times of a response lack.
func (f *filter) showAsOf() string {
	if f.AsOf.IsZero() {
		return ""
	}
	return f.AsOf.UTC().Format(time.RFC3339Nano)
}

// startJob starts a job and responds with 202. For a dry run, it responds with 200 and a count.
func (h *Handlers) startJob(c *web.Call, k *bulkRequest) error {
	if err := h.resolve(c, &k.filter); err != nil {
		return err
	}
	warnings := &jsondec.Warnings{Limit: h.MaxWarnings}
	k.filter.warnIfEmpty(warnings)
	if c.AsksDryRun() {
		if err := h.beginDryRun(c, &k.filter); err != nil {
			return err
		}
		n, err := h.Engine.Jobs().CountMatching(h.Context, c.Account, k.kind, k.filter.Filter)
		if err != nil {
			return err
		}
		return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, dryRunJSON{true, n, k.filter.showAsOf()}, warnings)
	}
	j, err := h.Engine.Jobs().Start(c.Context, c.Account, k.kind, k.filter.Filter, k.rate)
	if err != nil {
		return explainJobLimit(err)
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusAccepted, showJob(c, &j), warnings)
}

// explainJobLimit converts the error of a job's start. Unlike other limits, that on running jobs is temporary.
func explainJobLimit(err error) error {
	if !errors.Is(err, engine.ErrTooMany) {
		return err
	}
	return &problem.Problem{
		Status: fasthttp.StatusTooManyRequests, Message: "too many jobs", RetryAfter: time.Second,
		Detail: err.Error() + ", so nothing was started; retry when one has finished, or cancel or change a single delivery by its queue_id",
	}
}
