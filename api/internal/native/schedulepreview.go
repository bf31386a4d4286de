package native

import (
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/cron"
)

// The number of times in a preview.
const (
	defaultPreviewTimes = 5
	MaxPreviewTimes     = 100
)

type previewJSON struct {
	Zone     string          `json:"timezone" schema:"maxLength: 65"`   // The time zone that applies
	Words    string          `json:"in_words" schema:"maxLength: 8192"` // Its times in English, for people to read
	NextRuns []localTimeJSON `json:"next_runs" schema:"maxItems: 100"`  // The times, earliest first
}

// previewSchedule handles GET /v1/schedule-preview.
func (h *Handlers) previewSchedule(c *web.Call) error {
	query := c.HTTP.QueryArgs()
	if !query.Has("cron") {
		return problem.Missing("cron", "a string")
	}
	times, err := cron.Parse(string(query.Peek("cron")), string(query.Peek("timezone")))
	if err != nil {
		return sendreq.ExplainCron("cron", err)
	}
	count, after := defaultPreviewTimes, h.Engine.Now()
	if text := query.Peek("count"); len(text) > 0 {
		if count, err = strconv.Atoi(string(text)); err != nil || count < 1 || count > MaxPreviewTimes {
			return problem.Invalid("count", problem.Quote(text), "a whole number, from 1 to "+strconv.Itoa(MaxPreviewTimes))
		}
	}
	if text := query.Peek("after"); len(text) > 0 {
		if after, err = jsondec.ParseTime("after", string(text)); err != nil {
			return err
		}
		if after.Year() < 2000 || after.Year() > 2999 {
			return problem.Invalid("after", problem.Quote(text), "in the years 2000 to 2999")
		}
	}
	next := times.Upcoming(after, count)
	if len(next) == 0 {
		return sendreq.ExplainCron("cron", times.NoTimesError())
	}
	w := &jsondec.Warnings{Limit: h.MaxWarnings}
	for _, warning := range times.Warnings() {
		w.Warn(warning)
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, previewJSON{times.Zone().String(), times.Words(), showLocalTimes(next, times.Zone())}, w)
}

// localTimeJSON is a time with its reading in a schedule's zone, which a client may not know.
type localTimeJSON struct {
	At    time.Time `json:"at"`                           // In UTC
	Local string    `json:"local" schema:"maxLength: 25"` // The same in the schedule's time zone, as RFC 3339
}

func showLocalTimes(times []time.Time, zone *time.Location) []localTimeJSON {
	return jsonenc.Each(times, func(t *time.Time) localTimeJSON { return localTimeJSON{*t, t.In(zone).Format(time.RFC3339)} })
}
