package native

import (
	"cmp"
	"time"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/cron"
)

// listedScheduleJSON is the short form of a schedule.
type listedScheduleJSON struct {
	ID            string          `json:"id"`
	Description   string          `json:"description"`
	Cron          string          `json:"cron"`
	Zone          string          `json:"timezone"`
	Words         string          `json:"in_words,omitzero"`
	Paused        bool            `json:"paused"`
	SkipIfPending bool            `json:"skip_if_pending"`
	Target        string          `json:"target"`
	Method        string          `json:"method"`
	CreatedAt     time.Time       `json:"created_at"`
	UpdatedAt     time.Time       `json:"updated_at"`
	NextRunAt     *time.Time      `json:"next_run_at"`
	NextRuns      []localTimeJSON `json:"next_runs"`
	WaitingFor    string          `json:"waiting_for,omitzero"`
	Runs          runCountsJSON   `json:"runs"`
	MissedAt      time.Time       `json:"last_missed_at,omitzero"`
	LastRun       *runJSON        `json:"last_run,omitzero"`
	KeyID         string          `json:"key_id,omitzero"`
	Warnings      []string        `json:"warnings,omitempty"`
}

type runCountsJSON struct {
	Made    int `json:"made"`
	Skipped int `json:"skipped"`
	Missed  int `json:"missed"`
}

type runJSON struct {
	PlannedAt time.Time `json:"planned_at"`
	Local     string    `json:"planned_local"`
	Outcome   string    `json:"outcome"`
	Count     int       `json:"count"`
	Manual    bool      `json:"manual"`
	Delivery  string    `json:"queue_id,omitzero"`
	Status    string    `json:"status,omitzero"`
	Reason    string    `json:"reason,omitzero"`
}

// scheduleJSON is a schedule with its send and its lists of runs.
type scheduleJSON struct {
	listedScheduleJSON
	RecentRuns []runJSON         `json:"recent_runs"`
	BodyBytes  int               `json:"body_bytes"`
	Send       scheduledSendJSON `json:"send"`
	QStash     bool              `json:"qstash,omitzero"`
}

// scheduledSendJSON has the form of the request.
type scheduledSendJSON struct {
	Target      string      `json:"target"`
	Method      string      `json:"method"`
	Policy      policyJSON  `json:"delivery"`
	Sign        bool        `json:"sign"`
	Metadata    jsonenc.Raw `json:"metadata,omitzero"`
	Labels      []string    `json:"labels"`
	Delay       int64       `json:"delay_ms,omitzero"`
	OrderingKey string      `json:"ordering_key,omitzero"`
	OnFailure   string      `json:"on_failure,omitzero"`
	FlowKey     string      `json:"flow_key,omitzero"`
	Rate        float64     `json:"rate,omitzero"`
	Parallelism int         `json:"parallelism,omitzero"`
	Quota       quotaJSON   `json:"quota,omitzero"`
	engine.Params

	Callback        *scheduledCallbackJSON `json:"callback,omitzero"`
	FailureCallback *scheduledCallbackJSON `json:"failure_callback,omitzero"`

	// Only with include=payload.
	Headers  jsonenc.Pairs `json:"headers,omitzero"`
	Body     *string       `json:"body,omitzero"`
	Encoding string        `json:"body_encoding,omitzero"`
}

func showListedSchedule(s *engine.Schedule) listedScheduleJSON {
	v := listedScheduleJSON{
		ID: s.ID, Description: s.Description, Cron: s.Cron, Zone: s.Location.String(), Paused: s.Paused, SkipIfPending: s.SkipIfPending,
		Target: cmp.Or(s.Send.Target.URL, "group:"+s.Send.QStash.Group), Method: s.Send.Method,
		CreatedAt: s.CreatedAt, UpdatedAt: s.UpdatedAt, WaitingFor: s.WaitingFor, Runs: runCountsJSON{s.Made, s.Skipped, s.Missed}, MissedAt: s.MissedAt,
		KeyID: showMaker(s.Send.KeyID), NextRuns: showLocalTimes(s.Upcoming, s.Location),
	}
	if times, err := cron.Parse(s.Cron, s.Zone); err == nil { // otherwise this node lacks the zone
		v.Words, v.Warnings = times.Words(), times.Warnings()
	}
	if len(s.Upcoming) > 0 {
		v.NextRunAt = &s.Upcoming[0]
	}
	if runs := showRuns(s); len(runs) > 0 {
		v.LastRun = &runs[0]
	}
	return v
}

func showRuns(s *engine.Schedule) (runs []runJSON) {
	for _, r := range s.Recent {
		v := runJSON{PlannedAt: r.PlannedAt, Local: r.PlannedAt.In(s.Location).Format(time.RFC3339), Outcome: r.Outcome, Count: r.Count, Manual: r.Manual, Reason: r.Reason}
		if !r.Delivery.IsZero() {
			v.Delivery = r.Delivery.String()
		}
		if r.Status != 0 {
			v.Status = r.Status.String()
		}
		runs = append(runs, v)
	}
	return runs
}

// showSchedule shows the warnings of the request, and then those of the schedule's times.
func showSchedule(c *web.Call, s *engine.Schedule, withPayload bool, w *jsondec.Warnings) scheduleJSON {
	t, listed := &s.Send, showListedSchedule(s)
	for _, warning := range listed.Warnings {
		w.Warn(warning)
	}
	listed.Warnings = w.Texts()
	send := scheduledSendJSON{
		Target: listed.Target, Method: t.Method, Policy: showPolicy(&t.Policy), Sign: t.Sign, Metadata: t.Metadata, Labels: t.Labels,
		Delay: t.Delay.Milliseconds(), FlowKey: t.Flow.Key, Rate: t.Flow.Rate, Parallelism: t.Flow.Parallelism,
		Quota: showQuota(t.Flow.Quota), Params: t.Params,
	}
	send.Policy.Source = ""
	send.Callback, send.FailureCallback = showScheduledCallback(t.Callback), showScheduledCallback(t.FailureCallback)
	d := engine.Delivery{OrderingKey: t.OrderingKey, SkipFailed: t.SkipFailed, Headers: t.Headers, Body: t.Body, Params: t.Params}
	if o := showOrdering(&d); o != nil {
		send.OrderingKey, send.OnFailure = o.Key, o.OnFailure
	}
	if withPayload {
		p := showPayload(&c.Caller, &d)
		send.Headers, send.Body, send.Encoding = p.Headers, p.Body, p.Encoding
		if t.Callback != nil {
			send.Callback.Headers = showHeaders(&c.Caller, t.Callback.Headers, &t.Params)
		}
		if t.FailureCallback != nil {
			send.FailureCallback.Headers = showHeaders(&c.Caller, t.FailureCallback.Headers, &t.Params)
		}
	}
	return scheduleJSON{listed, showRuns(s), t.BodyBytes, send, t.QStash.Enabled}
}
