package native

import (
	"strconv"
	"time"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// ListFailures handles GET /v1/failures.
func (h *Handlers) ListFailures(c *web.Call) error {
	q, f, err := h.readDeliveryList(c)
	if err != nil {
		return err
	}
	f.Failed = true
	if f.Status != 0 && !f.Wants(f.Status) {
		return problem.Invalid("status", strconv.Quote(f.Status.String()), "retrying, dead_letter or rejected")
	}
	page, err := h.Engine.Deliveries().Failures(f.account, f.Filter, q.From)
	if err != nil {
		return err
	}
	// A page cannot be cut, because every group counts the deliveries up to page.Next.
	groups := jsonenc.Each(page.Groups, func(g *engine.FailureGroup) failureJSON { return showFailure(c, g, f.Filter) })
	return writeList(c, groups, showSearchEnd(page.Next), &q.warnings)
}

type failureJSON struct {
	Destination string `json:"destination" schema:"pattern: $Destination"` // scheme://host:port, or flow: followed by the flow key
	ownerJSON
	Customer       *customerJSON `json:"customer,omitzero"`
	Cause          string        `json:"cause" schema:"pattern: '^[a-z_]{1,64}$'"`          // Error code of the last attempts
	ResponseStatus *int          `json:"response_status" schema:"minimum: 1, maximum: 999"` // Their HTTP status; null if there was no response.
	DeadLetters    int           `json:"dead_letters" schema:"minimum: 0, maximum: 10000"`  // Dead letters counted on this page
	Retrying       int           `json:"retrying" schema:"minimum: 0, maximum: 10000"`      // Retrying deliveries counted on this page
	FirstFailedAt  time.Time     `json:"first_failed_at"`                                   // The earliest of the last attempts
	LastFailedAt   time.Time     `json:"last_failed_at"`                                    // The latest of the last attempts
	Example        exampleJSON   `json:"example"`
	Filter         filterJSON    `json:"filter" schema:"$ref: Filter"`
}

type exampleJSON struct {
	ID     string `json:"queue_id" schema:"pattern: $DeliveryID"` // Id of the delivery
	Target string `json:"target" schema:"pattern: $URL"`          // The target URL, as it was sent
	Error  string `json:"error" schema:"pattern: '^[a-z_]+: '"`   // The error of its last attempt
}

// showFailure returns a group, with the request's filter narrowed to exactly that group.
func showFailure(c *web.Call, g *engine.FailureGroup, f engine.Filter) failureJSON {
	f.Destination, f.Cause, f.ResponseStatus = g.Destination, g.Cause, engine.NoResponse
	if g.ResponseStatus != 0 {
		f.ResponseStatus = strconv.Itoa(g.ResponseStatus)
	}
	return failureJSON{
		Destination: g.Destination, ownerJSON: showOwner(c, g.Account), Cause: g.Cause, ResponseStatus: jsonenc.OrNull(g.ResponseStatus),
		Customer:    customerOf(c, uint64(g.Account), g.App, g.Endpoint),
		DeadLetters: g.DeadLetters, Retrying: g.Retrying, FirstFailedAt: g.FirstFailedAt, LastFailedAt: g.LastFailedAt,
		Example: exampleJSON{g.ExampleID.String(), c.Caller.ShowURL(g.ExampleTarget), c.Caller.ShowText(g.ExampleError, g.ExampleTarget)},
		Filter:  showFilter(&f),
	}
}
