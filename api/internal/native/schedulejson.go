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
	// The schedule's id
	ID string `json:"id" schema:"pattern: $ScheduleID"`
	// Your own text. It is not encrypted.
	Description string `json:"description" schema:"maxLength: 255"`
	// Five fields (minute, hour, day of month, month, day of week), or a macro such as @daily. CRON_TZ=ZONE may precede them.
	// L, W, # and the forms of Quartz, Spring and EventBridge are read too.
	Cron string `json:"cron" schema:"maxLength: 512"`
	// An IANA time zone, or an offset such as UTC+2. Default: the one in cron, or UTC.
	Zone string `json:"timezone" schema:"maxLength: 65"`
	// Its times in English, for people to read
	Words string `json:"in_words,omitzero" schema:"maxLength: 8192"`
	// No planned runs are made.
	Paused bool `json:"paused"`
	// Skip a run while the delivery of an earlier one is queued or retrying.
	SkipIfPending bool `json:"skip_if_pending"`
	// The send's target, or group:NAME for a URL group of /v2
	Target string `json:"target" schema:"maxLength: 2048"`
	// The send's method
	Method string `json:"method" schema:"enum: $Methods"`
	// When it was created
	CreatedAt time.Time `json:"created_at"`
	// When it was last changed, paused or resumed
	UpdatedAt time.Time `json:"updated_at"`
	// The next planned time; null while it is paused. It has passed while a run waits.
	NextRunAt *time.Time `json:"next_run_at"`
	// The next times; empty while it is paused
	NextRuns []localTimeJSON `json:"next_runs" schema:"maxItems: 3"`
	// Why a due run is not made yet: the account is suspended, the storage is full, the server is a copy, or it waits behind
	// other runs or for the account's rate limit
	WaitingFor string        `json:"waiting_for,omitzero" schema:"enum: [suspension, storage, turn, copy], examples: [storage]"`
	Runs       runCountsJSON `json:"runs"`
	// When a run was last counted as missed
	MissedAt time.Time `json:"last_missed_at,omitzero" schema:"examples: ['2026-06-09T04:12:30Z']"`
	LastRun  *runJSON  `json:"last_run,omitzero"`
	// The API key that last set or changed its send, if known
	KeyID    string   `json:"key_id,omitzero" schema:"pattern: $MakerID"`
	Warnings []string `json:"warnings,omitempty" schema:"$ref: Warnings"`
}

type runCountsJSON struct {
	Made    int `json:"made" schema:"minimum: 0, maximum: 9007199254740991"`    // Runs that created a delivery
	Skipped int `json:"skipped" schema:"minimum: 0, maximum: 9007199254740991"` // Runs that skip_if_pending left out
	Missed  int `json:"missed" schema:"minimum: 0, maximum: 9007199254740991"`  // Times that passed without a run
}

type runJSON struct {
	// The planned time; of the first, if there are several
	PlannedAt time.Time `json:"planned_at"`
	// The same in the schedule's time zone, as RFC 3339
	Local string `json:"planned_local" schema:"maxLength: 25"`
	// What became of it
	Outcome string `json:"outcome" schema:"enum: [made, skipped, missed]"`
	// The number of runs; 1 if it was made
	Count int `json:"count" schema:"minimum: 0, maximum: 9007199254740991"`
	// It was asked for with run.
	Manual bool `json:"manual"`
	// Its delivery, if it was made
	Delivery string `json:"queue_id,omitzero" schema:"pattern: '^hr_[0-9a-z]{26}$'"`
	Status   string `json:"status,omitzero" schema:"$ref: Status"`
	// Why it was missed
	Reason string `json:"reason,omitzero" schema:"maxLength: 200, examples: [too large for the log]"`
}

// scheduleJSON is a schedule with its send and its lists of runs.
type scheduleJSON struct {
	listedScheduleJSON
	// The last runs, newest first
	RecentRuns []runJSON `json:"recent_runs" schema:"maxItems: 10"`
	// The size of the send's body
	BodyBytes int               `json:"body_bytes" schema:"minimum: 0, maximum: 1073741824"`
	Send      scheduledSendJSON `json:"send" schema:"$ref: Send"`
	// Its send was stored under /v2. A new send under /v1 is refused, because it would lose QStash's headers, signature, retry rules and redaction.
	QStash bool `json:"qstash,omitzero" schema:"const: true, examples: [true]"`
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

func showListedSchedule(to *web.Caller, s *engine.Schedule) listedScheduleJSON {
	v := listedScheduleJSON{
		ID: s.ID, Description: s.Description, Cron: s.Cron, Zone: s.Location.String(), Paused: s.Paused, SkipIfPending: s.SkipIfPending,
		Target: to.ShowURL(showScheduledTarget(&s.Send)), Method: s.Send.Method,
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

// showSchedule returns a schedule's JSON. It lists the warnings about the request first, and then the
// warnings about the schedule's times.
func showSchedule(to *web.Caller, s *engine.Schedule, withPayload bool, w *jsondec.Warnings) scheduleJSON {
	listed := showListedSchedule(to, s)
	for _, warning := range listed.Warnings {
		w.Warn(warning)
	}
	listed.Warnings = w.Texts()
	return scheduleJSON{listed, showRuns(s), s.Send.BodyBytes, showScheduledSend(to, &s.Send, withPayload), s.Send.QStash.Enabled}
}

func showScheduledTarget(t *engine.ScheduledSend) string {
	return cmp.Or(t.Target.URL, "group:"+t.QStash.Group)
}

func showScheduledSend(to *web.Caller, t *engine.ScheduledSend, withPayload bool) scheduledSendJSON {
	send := scheduledSendJSON{
		Target: to.ShowURL(showScheduledTarget(t)), Method: t.Method, Policy: showPolicy(&t.Policy), Sign: t.Sign, Metadata: t.Metadata, Labels: t.Labels,
		Delay: t.Delay.Milliseconds(), FlowKey: t.Flow.Key, Rate: t.Flow.Rate, Parallelism: t.Flow.Parallelism,
		Quota: showQuota(t.Flow.Quota), Params: t.Params,
	}
	send.Callback, send.FailureCallback = showScheduledCallback(to, t.Callback), showScheduledCallback(to, t.FailureCallback)
	d := engine.Delivery{OrderingKey: t.OrderingKey, SkipFailed: t.SkipFailed, Headers: t.Headers, Body: t.Body, Params: t.Params}
	if o := showOrdering(&d); o != nil {
		send.OrderingKey, send.OnFailure = o.Key, o.OnFailure
	}
	if withPayload {
		p := showPayload(to, &d)
		send.Headers, send.Body, send.Encoding = p.Headers, p.Body, p.Encoding
		if t.Callback != nil {
			send.Callback.Headers = showHeaders(to, t.Callback.Headers, &t.Params)
		}
		if t.FailureCallback != nil {
			send.FailureCallback.Headers = showHeaders(to, t.FailureCallback.Headers, &t.Params)
		}
	}
	return send
}
