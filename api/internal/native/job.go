package native

import (
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/internal/weburl"
)

// isAny and isReplay select the jobs of /v1/jobs and /v1/replays.
func isAny(*engine.Job) bool      { return true }
func isReplay(j *engine.Job) bool { return j.Kind == engine.JobReplay }

// ListJobs handles GET /v1/jobs, newest first. The engine keeps a limited number, so there is no
// paging.
func (h *Handlers) ListJobs(c *web.Call) error { return h.writeJobs(c, isAny) }

// ListReplays handles GET /v1/replays.
func (h *Handlers) ListReplays(c *web.Call) error { return h.writeJobs(c, isReplay) }

func (h *Handlers) writeJobs(c *web.Call, shown func(*engine.Job) bool) error {
	jobs, err := h.Engine.Jobs().List(c.Account)
	if err != nil {
		return err
	}
	jobs = slices.DeleteFunc(jobs, func(j engine.Job) bool { return !shown(&j) })
	return writeList(c, jsonenc.Each(jobs, func(j *engine.Job) jobJSON { return showJob(c, j) }))
}

// GetJob handles GET /v1/jobs/{id}.
func (h *Handlers) GetJob(c *web.Call) error { return h.writeJob(c, isAny) }

// GetReplay handles GET /v1/replays/{id}.
func (h *Handlers) GetReplay(c *web.Call) error { return h.writeJob(c, isReplay) }

func (h *Handlers) writeJob(c *web.Call, shown func(*engine.Job) bool) error {
	j, err := h.findJob(c, shown)
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, showJob(c, &j))
}

// CancelJob handles POST /v1/jobs/{id}/cancel. Completed work is not undone.
func (h *Handlers) CancelJob(c *web.Call) error { return h.stopJob(c, isAny) }

// CancelReplay handles POST /v1/replays/{id}/cancel.
func (h *Handlers) CancelReplay(c *web.Call) error { return h.stopJob(c, isReplay) }

func (h *Handlers) stopJob(c *web.Call, shown func(*engine.Job) bool) error {
	w, err := c.OptionalBody().Finish()
	if err != nil {
		return err
	}
	j, err := h.findJob(c, shown)
	if err != nil {
		return err
	}
	// A smaller scope stops only the jobs that it can start.
	if !isReplay(&j) && j.Kind != job.Resend && (j.Change == nil || j.Change.ChangesSend()) {
		if err := c.Caller.Require(web.Full); err != nil {
			return err
		}
	}
	if j, err = h.Engine.Jobs().CancelJob(c.Context, c.Account, j.ID); err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, showJob(c, &j), w)
}

func (h *Handlers) findJob(c *web.Call, shown func(*engine.Job) bool) (engine.Job, error) {
	id, err := engine.ParseJobID(c.PathValue("id"))
	if err != nil {
		return engine.Job{}, problem.ErrNotFound
	}
	j, err := h.Engine.Jobs().Get(c.Account, id)
	if err == nil && !shown(&j) {
		err = problem.ErrNotFound
	}
	return j, err
}

type jobJSON struct {
	// Id of the job
	ID string `json:"job_id" schema:"pattern: $JobID"`
	// For a replay, the same value as job_id
	ReplayID string `json:"replay_id,omitzero" schema:"pattern: $JobID"`
	// The operation applied to each delivery. A job of the kind resend or expunge starts under /api/v1, and counts messages.
	Kind string `json:"kind" schema:"enum: [replay, cancel, change, purge, resend, expunge]"`
	// Whether the job is running, done or canceled
	Status string `json:"status" schema:"enum: [running, done, canceled]"`
	// Deliveries that matched the filter; null while they are being counted.
	Matched *int64 `json:"matched" schema:"minimum: 0"`
	// Deliveries that the job has changed
	Done int64 `json:"done" schema:"minimum: 0"`
	// Deliveries that matched but changed before the job reached them, or that its change did not fit.
	Skipped int64 `json:"skipped" schema:"minimum: 0"`
	// Deliveries not yet processed, also after the job is canceled; null while they are being counted.
	Remaining *int64 `json:"remaining" schema:"minimum: 0"`
	// Maximum deliveries per second; null if the job runs as fast as it can without delaying other work.
	Rate     *int             `json:"rate_per_second" schema:"minimum: 1, maximum: 1000000"`
	Filter   filterJSON       `json:"filter" schema:"$ref: Filter"`
	Change   *changeJSON      `json:"change,omitzero"`
	Attempts *jobAttemptsJSON `json:"attempts,omitzero"`
	Resend   *resendJSON      `json:"resend,omitzero"`
	// For the kind expunge, the application of the messages
	App string `json:"app_id,omitzero" schema:"pattern: $AppID, examples: [app_371bc3eSyvxDvEKfbE4Lxogo9K2]"`
	// Present for a job of the kind cancel that then deletes the queue of its filter
	DeletesQueue bool `json:"deletes_queue,omitzero" schema:"examples: [true]"`
	// When the job started. It does not affect deliveries accepted later.
	CreatedAt time.Time `json:"created_at"`
	// When the job last made progress
	UpdatedAt time.Time `json:"updated_at"`
}

// jobAttemptsJSON has the results of a job that asks for attempts.
type jobAttemptsJSON struct {
	Delivered int `json:"delivered" schema:"minimum: 0, maximum: 1000"` // Deliveries that have arrived
	Failed    int `json:"failed" schema:"minimum: 0, maximum: 1000"`    // Deliveries whose attempt has failed, and that have not arrived since
	Waiting   int `json:"waiting" schema:"minimum: 0, maximum: 1000"`   // Deliveries whose attempt has not ended yet
}

// resendJSON has the details of a job that resends messages.
type resendJSON struct {
	// Whether it resends failed, missed or all attempted messages
	Task string `json:"task" schema:"enum: [endpoint.recover, endpoint.replay, endpoint.bulk-replay]"`
	// The job's id under /api/v1/background-task
	TaskID string `json:"task_id" schema:"pattern: '^qtask_[0-9A-Za-z]{27}$'"`
	// The application of the messages
	App string `json:"app_id" schema:"pattern: $AppID"`
	// The endpoint that gets them
	Endpoint string `json:"endpoint_id" schema:"pattern: $EndpointID"`
	// Whether the job waits for an earlier one of its endpoint
	Queued bool `json:"queued"`
	// Whether a customer has started the job, and it waits for the application's budget
	Throttled bool `json:"throttled"`
	// Why the server canceled the job; otherwise null
	Error *string `json:"error" schema:"maxLength: 256"`
}

func showJob(c *web.Call, j *engine.Job) jobJSON {
	v := jobJSON{
		ID: j.ID.String(), Kind: j.Kind.String(), Status: j.Status.String(),
		Matched: jsonenc.CountOrNull(j.Matched), Done: j.Done, Skipped: j.Skipped, Rate: jsonenc.OrNull(j.RatePerSecond),
		Filter: showFilter(&j.Filter), DeletesQueue: j.DeletesQueue(), CreatedAt: j.CreatedAt, UpdatedAt: j.UpdatedAt,
		Attempts: (*jobAttemptsJSON)(j.Attempts),
	}
	v.Filter.Target, v.Filter.TargetContains = c.Caller.ShowURL(v.Filter.Target), c.Caller.ShowURL(v.Filter.TargetContains)
	if v.Filter.Payload != "" && c.Caller.NoPayloads {
		v.Filter.Payload = weburl.Masked
	}
	if isReplay(j) {
		v.ReplayID = v.ID
	}
	if j.Change != nil {
		v.Change = showChange(&c.Caller, j.Change)
	}
	if v.Matched != nil {
		v.Remaining = jsonenc.CountOrNull(j.Remaining())
	}
	if sel := j.Messages; j.Kind == job.Expunge {
		v.Filter, v.App = showFilter(&engine.Filter{Until: sel.Until}), fanout.AppPrefix.Format(sel.App)
	} else if sel != nil {
		v.Filter = showFilter(&engine.Filter{Since: sel.Since, Until: sel.Until})
		v.Resend = &resendJSON{
			Task: sel.Kind.String(), TaskID: fanout.TaskPrefix.Format(fanout.TaskID(j.CreatedAt, uint64(j.ID))),
			App: fanout.AppPrefix.Format(sel.App), Endpoint: fanout.EndpointPrefix.Format(sel.Endpoint),
			Queued: j.Queued, Throttled: j.Throttled, Error: jsonenc.OrNull(j.Error),
		}
	}
	return v
}
