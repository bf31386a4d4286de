package qstash

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/cron"
)

// createSchedule handles POST /v2/schedules/{destination...}. It replaces a schedule with the same
// id, except for the settings that only /v1 has, and for its pause.
func (a *API) createSchedule(c *web.Call) error {
	header := &c.HTTP.Request.Header
	times, id, queue := string(header.Peek("Upstash-Cron")), string(header.Peek("Upstash-Schedule-Id")), string(header.Peek("Upstash-Queue-Name"))
	if times == "" {
		return problem.Refused("Upstash-Cron", "it is missing; give five fields such as */5 * * * *")
	}
	key := cmp.Or(string(header.Peek("Upstash-Deduplication-Id")), string(header.Peek(web.HeaderIdempotencyKey)))
	mayRepeat := id == "" && key != ""
	if mayRepeat {
		id = sendreq.ScheduleIDOf([]byte(key), c.HTTP.RequestURI(), optionsOf(header), c.HTTP.PostBody())
	}
	id = cmp.Or(id, a.Engine.Schedules().NewID())
	if err := sendreq.CheckScheduleID("Upstash-Schedule-Id", id); err != nil {
		return err
	}
	old, _ := a.Engine.Schedules().Get(a.Context, c.Account, id, engine.ScheduleReadOptions{}) // Update reports any error
	d := a.newDraft(c, nil)
	d.scheduled, d.KeepsMasks, d.StoredURLs = true, true, sendreq.URLsOf(&old.Send)
	defer d.Release()
	if err := d.readRequest(); err != nil {
		return err
	}
	switch {
	case !d.notBefore.IsZero():
		return problem.Refused("Upstash-Not-Before", "a schedule has none; Upstash-Delay delays each run")
	case d.Send.DeduplicateContent:
		return problem.Refused("Upstash-Content-Based-Deduplication", "the runs of a schedule are never deduplicated; Upstash-Schedule-Id prevents a second schedule")
	}
	d.Send.Queue = queue
	if queue != "" {
		if err := sendreq.CheckQueueName("Upstash-Queue-Name", queue); err != nil {
			return err
		}
	}
	c.Attribute(&d.Send)
	send, err := a.Engine.ScheduledSend(a.Context, c.Account, &d.Send, d.delay)
	if err != nil {
		return err
	}
	hasNewTimes := false
	_, _, err = a.Engine.Schedules().Update(c.Context, c.Account, id, true, func(s *engine.ScheduleSettings) error {
		if mayRepeat && s.Cron != "" {
			return nil
		}
		hasNewTimes = cron.WithZone(s.Cron, s.Zone) != times
		if s.Send.Sign && !s.Send.QStash.Enabled {
			return problem.RefusedValue("Upstash-Schedule-Id", id, "that schedule came from /v1, and its runs would lose their signature; change it there, or delete it first")
		}
		send.QStash.Redact = cmp.Or(send.QStash.Redact, s.Send.QStash.Redact)
		if err := sendreq.KeepMasked(&s.Send, &send); err != nil {
			return err
		}
		s.Cron, s.Zone, s.Send = times, "", send
		return nil
	})
	if err != nil {
		return sendreq.ExplainCron("Upstash-Cron", err)
	}
	if parsed, err := cron.Parse(times, ""); err == nil && hasNewTimes { // applications store their schedules at each start
		for _, warning := range parsed.Warnings() { // the response has no place for them
			a.Log.Warn("a schedule may not run when it was meant to", "account", c.Account.String(), "schedule", id, "runs", parsed.Words(), "warning", warning)
		}
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		ID string `json:"scheduleId"`
	}{id})
}

// optionsOf returns the Upstash- headers of a request, as a text that does not depend on their order.
func optionsOf(header *fasthttp.RequestHeader) []byte {
	var lines []string
	for name, value := range header.All() {
		if option, ours := bytes.CutPrefix(name, []byte("Upstash-")); ours && !isPassive(option) {
			lines = append(lines, string(option)+": "+string(value))
		}
	}
	slices.Sort(lines)
	return []byte(strings.Join(lines, "\n"))
}

// getSchedule handles GET /v2/schedules/{id}.
func getSchedule(c *web.Call) error {
	s, err := c.Engine.Schedules().Get(c.Context, c.Account, c.PathValue("id"), engine.ScheduleReadOptions{Body: !c.Caller.NoPayloads})
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showSchedule(c, &s))
}

// maxScheduleListBytes bounds the list of schedules, which has no pages and includes their bodies.
const maxScheduleListBytes = 8 << 20

// listSchedules handles GET /v2/schedules. A partial list would pass for the whole, so it fails instead.
func listSchedules(c *web.Call) error {
	list := []byte{'['}
	for after, more := "", true; more; more = after != "" {
		page, next, err := c.Engine.Schedules().List(c.Context, c.Account, after, 100, engine.ScheduleReadOptions{Body: !c.Caller.NoPayloads})
		if err != nil {
			return err
		}
		for i := range page {
			if len(list) > 1 {
				list = append(list, ',')
			}
			list = jsonenc.Append(list, showSchedule(c, &page[i]))
		}
		after = next
		if len(list) > maxScheduleListBytes {
			return problem.Refused("request", "the schedules take more than "+strconv.Itoa(maxScheduleListBytes>>20)+" MiB; list them in pages with GET /v1/schedules")
		}
	}
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(list, ']'))
	return nil
}

// deleteSchedule handles DELETE /v2/schedules/{id}.
func deleteSchedule(c *web.Call) error {
	return c.Engine.Schedules().Delete(c.Context, c.Account, c.PathValue("id"))
}

// setSchedulePaused returns the handler of /v2/schedules/{id}/pause, or of /resume.
func setSchedulePaused(paused bool) web.Handler {
	return func(c *web.Call) error {
		_, err := c.Engine.Schedules().SetPaused(c.Context, c.Account, c.PathValue("id"), paused)
		return sendreq.ExplainCron("Upstash-Cron", err)
	}
}

type scheduleJSON struct {
	ID          string `json:"scheduleId"`
	Cron        string `json:"cron"`
	Destination string `json:"destination"`
	CreatedAt   int64  `json:"createdAt"`
	Paused      bool   `json:"isPaused"`

	Method                string              `json:"method"`
	Header                map[string][]string `json:"header,omitempty"`
	Body                  string              `json:"body,omitzero"`
	BodyBase64            []byte              `json:"bodyBase64,omitempty"`
	Retries               int                 `json:"retries"`
	RetryDelay            string              `json:"retryDelayExpression,omitzero"`
	Delay                 int64               `json:"delay,omitzero"` // seconds, as are timeout and period
	Timeout               int64               `json:"timeout"`
	Callback              string              `json:"callback,omitzero"`
	CallbackHeader        map[string][]string `json:"callbackHeader,omitempty"`
	FailureCallback       string              `json:"failureCallback,omitzero"`
	FailureCallbackHeader map[string][]string `json:"failureCallbackHeader,omitempty"`
	Queue                 string              `json:"queueName,omitzero"`
	CallerIP              string              `json:"callerIP,omitzero"`
	Label                 string              `json:"label,omitzero"`
	Labels                []string            `json:"labels,omitempty"`
	FlowKey               string              `json:"flowControlKey,omitzero"`
	Parallelism           int                 `json:"parallelism,omitzero"`
	Rate                  int                 `json:"rate,omitzero"`
	Period                int64               `json:"period,omitzero"`

	LastTime   int64             `json:"lastScheduleTime,omitzero"`
	NextTime   int64             `json:"nextScheduleTime,omitzero"`
	LastStates map[string]string `json:"lastScheduleStates,omitempty"`
}

// showSchedule also shows a schedule of /v1, whose zone becomes the prefix of its expression.
func showSchedule(c *web.Call, s *engine.Schedule) scheduleJSON {
	t := &s.Send
	m := showMessage(c, &engine.Delivery{
		Headers: t.Headers, Body: t.Body, Labels: t.Labels, Params: t.Params, Callback: t.Callback, FailureCallback: t.FailureCallback,
	})
	v := scheduleJSON{
		ID: s.ID, Cron: cron.WithZone(s.Cron, s.Zone), Destination: cmp.Or(c.Caller.ShowURL(t.Target.URL), t.QStash.Group), CreatedAt: s.CreatedAt.UnixMilli(), Paused: s.Paused,
		Method: t.Method, Header: m.Header, Body: m.Body, BodyBase64: m.BodyBase64, Retries: t.Policy.MaxAttempts - 1, RetryDelay: t.RetryDelay,
		Delay: int64(t.Delay.Seconds()), Timeout: int64(t.Policy.Timeout.Seconds()),
		Callback: m.Callback, CallbackHeader: m.CallbackHeader, FailureCallback: m.FailureCallback, FailureCallbackHeader: m.FailureCallbackHeader,
		Queue: t.Queue, CallerIP: m.CallerIP, Label: m.Label, Labels: t.Labels,
		FlowKey: t.Flow.Key, Parallelism: t.Flow.Parallelism, Rate: t.Flow.Quota.Limit, Period: cmp.Or(int64(t.Flow.Quota.Period.Seconds()), m.Period),
	}
	if len(s.Upcoming) > 0 {
		v.NextTime = s.Upcoming[0].UnixMilli()
	}
	for _, run := range s.Recent { // only the last has a delivery
		if !run.Delivery.IsZero() {
			v.LastTime = run.PlannedAt.UnixMilli()
		}
		if run.Status != 0 {
			v.LastStates = map[string]string{messageID(run.Delivery): runState(run.Status)}
		}
	}
	return v
}

func runState(s engine.Status) string {
	switch {
	case !s.Final():
		return "IN_PROGRESS"
	case s == engine.StatusDelivered:
		return "SUCCESS"
	}
	return "FAIL"
}
