package native

import (
	"time"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/customer"
)

// listBusiestApps handles GET /v1/top/applications.
func (h *Handlers) listBusiestApps(c *web.Call) error {
	return writeTop(h, c, customer.ServiceOf(h.Engine).BusiestApps, func(a *customer.BusyApp) busyAppJSON {
		return busyAppJSON{accountNameJSON(a.Account), showApp(&a.App), a.Messages}
	})
}

// listFailingEndpoints handles GET /v1/top/failing-endpoints.
func (h *Handlers) listFailingEndpoints(c *web.Call) error {
	return writeTop(h, c, customer.ServiceOf(h.Engine).FailingEndpoints, showFailedEndpoint)
}

// writeTop responds with a ranking, which has one page.
func writeTop[T, V any](h *Handlers, c *web.Call, rank func(account uint64, limit int) (customer.Top[T], error), show func(*T) V) error {
	noCursor := func(string) (struct{}, bool) { return struct{}{}, false }
	q, err := readList(h, c, noCursor, func(name, _ string) (bool, error) { return name == "account_id", nil })
	if err != nil {
		return err
	}
	top, err := rank(uint64(c.Account), q.Limit)
	if err != nil {
		return err
	}
	return writeList(c, jsonenc.Each(top.List, show), topEndJSON{top.Exact, top.Complete, top.CountedSince}, &q.warnings)
}

// topEndJSON follows the data of a ranking.
type topEndJSON struct {
	Exact        bool      `json:"exact"`
	Complete     bool      `json:"complete"`
	CountedSince time.Time `json:"counted_since"`
}

type accountNameJSON struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

type busyAppJSON struct {
	Account  accountNameJSON `json:"account"`
	App      appJSON         `json:"application"`
	Messages int64           `json:"messages"`
}

type failedEndpointJSON struct {
	Account accountNameJSON `json:"account"`
	customerJSON
	State          customer.State `json:"state"`
	FailedAttempts int64          `json:"failed_attempts"`
	FailingSince   *time.Time     `json:"failing_since"`
	Waiting        int64          `json:"waiting"`
	NextAttemptAt  *time.Time     `json:"next_attempt_at"`
	Cause          *causeJSON     `json:"cause"`
}

type causeJSON struct {
	Code       string    `json:"code"`
	Text       string    `json:"text"`
	HTTPStatus *int      `json:"http_status"`
	At         time.Time `json:"at"`
}

func showFailedEndpoint(e *customer.Report) failedEndpointJSON {
	h := &e.Health
	v := failedEndpointJSON{
		Account: accountNameJSON(e.Account), customerJSON: *showCustomer(&e.Customer),
		State: h.State, FailedAttempts: h.FailedAttempts(), FailingSince: jsonenc.TimeOrNull(h.FailingSince),
		Waiting: h.Waiting, NextAttemptAt: jsonenc.TimeOrNull(h.NextAttempt),
	}
	if cause := h.Cause; cause != nil {
		v.Cause = &causeJSON{cause.Code, cause.Text, jsonenc.OrNull(cause.HTTPStatus), cause.At}
	}
	return v
}
