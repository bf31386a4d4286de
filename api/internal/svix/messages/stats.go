package messages

import (
	"cmp"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/engine"
)

const (
	defaultStatsRange = 28 * day
	maxStatsRange     = defaultStatsRange + 5*time.Minute

	// maxClockSkew is how far ahead the clock of a client may be that asks for "until now".
	maxClockSkew = 30 * time.Second
)

type statsJSON struct {
	Success  int64 `json:"success" schema:"$ref: Count"`  // Successful attempts
	Pending  int64 `json:"pending" schema:"$ref: Count"`  // Messages that wait for their first attempt
	Sending  int64 `json:"sending" schema:"$ref: Count"`  // Messages that wait for a retry or a resend
	Fail     int64 `json:"fail" schema:"$ref: Count"`     // Failed attempts, without the messages that have ended unsent
	Canceled int64 `json:"canceled" schema:"$ref: Count"` // Attempts that the endpoint's script has canceled

	Traffic *view.Traffic `json:"traffic,omitzero"` // Only with the parameter period
}

func getStats(c *rest.Call) error {
	until := cmp.Or(c.QueryTime("until"), afterNow(c))
	since := cmp.Or(c.QueryTime("since"), until.Add(-defaultStatsRange))
	length, hasPeriod := view.Periods[c.Query("period")]
	if !hasPeriod && c.Query("period") != "" {
		c.MalformedQuery("period", "must be "+view.PeriodNames)
	}
	switch err := c.Err(); {
	case err != nil:
		return err
	case until.Sub(c.Now) > maxClockSkew:
		return rest.BadRequest("invalid_range", "until must not be in the future")
	case until.Sub(since) > maxStatsRange:
		return rest.BadRequest("invalid_range", "since must be at most 28 days before until, which defaults to now")
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	stats, err := c.Engine.History().Stats(c.Context, c.Account, c.App.ID, e.ID, since, until)
	if err != nil {
		return err
	}
	v := statsJSON{Success: stats.Success, Pending: stats.Pending, Sending: stats.Sending, Fail: stats.Fail, Canceled: stats.Canceled}
	if hasPeriod {
		v.Traffic = view.TrafficOfReceiver(c.Engine, engine.StatsOfEndpoint(c.Account, e.ID), length)
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}
