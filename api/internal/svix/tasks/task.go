package tasks

import (
	"cmp"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/job"
)

// statuses maps a job's status to a task's status. Svix's libraries refuse any other.
var statuses = map[engine.JobStatus]string{
	engine.JobRunning: "running", engine.JobDone: "finished", engine.JobCanceled: "failed",
}

// scope returns the application whose tasks the caller may see, or zero for all.
func scope(c *rest.Call) fanout.ID {
	if c.ByCustomer() {
		return c.OwnApp.ID
	}
	return fanout.ID{}
}

// isVisible reports whether the caller may see a task in its scope. An erasure is the company's own
// affair.
func isVisible(c *rest.Call, j *engine.Job) bool { return j.Kind != job.Expunge || !c.ByCustomer() }

func list(c *rest.Call) error {
	cursor := c.Cursor(fanout.TaskPrefix, c.Descending(true))
	status, kind := c.Query("status"), c.Query("task")
	switch status {
	case "", "running", "finished", "failed":
	default:
		c.MalformedQuery("status", "must be running, finished or failed")
	}
	if kind != "" && !rest.IsName(kind) { // Svix has more types, which select nothing here
		c.MalformedQuery("task", "must be a type such as endpoint.recover")
	}
	endpoint, byEndpoint := fanout.EndpointPrefix.Parse(c.Query("endpoint_id"))
	if !byEndpoint && c.Query("endpoint_id") != "" {
		c.InvalidQuery("endpoint_id", "must be the id of an endpoint, which starts with ep_")
	}
	if err := c.Err(); err != nil {
		return err
	}
	page := c.Engine.Jobs().Tasks().List(c.Account, scope(c), func(j *engine.Job) bool {
		return isVisible(c, j) && (status == "" || status == statuses[j.Status]) && (kind == "" || kind == j.Messages.Kind.String()) &&
			(!byEndpoint || endpoint == j.Messages.Endpoint)
	}, cursor)
	return rest.WritePage(c, page, idOf, showTask)
}

func get(c *rest.Call) error {
	j, err := find(c)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showTask(&j))
}

// cancel stops a task. One that has ended stays as it is, so the request can be repeated.
func cancel(c *rest.Call) error {
	j, err := find(c)
	if err != nil {
		return err
	}
	if j.Kind == job.Expunge { // a smaller scope stops only the tasks that it can start
		if err := c.Caller.Require(web.Full); err != nil {
			return err
		}
	}
	if _, err := c.Engine.Jobs().CancelJob(c.Context, c.Account, j.ID); errors.Is(err, engine.ErrFinished) {
		c.Reads = true
	} else if err != nil {
		return err
	}
	return get(c)
}

func find(c *rest.Call) (engine.Job, error) {
	id, ok := fanout.TaskPrefix.Parse(c.PathValue("task"))
	if !ok {
		return engine.Job{}, rest.NotFound("task")
	}
	j, err := c.Engine.Jobs().Tasks().Get(c.Account, scope(c), id)
	if errors.Is(err, fanout.ErrNotFound) || err == nil && !isVisible(c, &j) {
		err = rest.NotFound("task")
	}
	return j, err
}

func idOf(j *engine.Job) string {
	return fanout.TaskPrefix.Format(fanout.TaskID(j.CreatedAt, uint64(j.ID)))
}

type taskJSON struct {
	ID     string `json:"id" schema:"$ref: TaskID"`
	Status string `json:"status" schema:"$ref: TaskStatus"`
	// Its kind
	Task string `json:"task" schema:"enum: [endpoint.recover, endpoint.replay, endpoint.bulk-replay, application.purge_content]"`
	// When it last made progress
	UpdatedAt rest.Time `json:"updatedAt"`
	Data      *dataJSON `json:"data,omitzero"`
}

type dataJSON struct {
	*resendJSON
	// Messages that it has expunged
	Purged *int64 `json:"messagesPurged,omitzero" schema:"$ref: Count"`
	// The task waits for an earlier one of its endpoint, or an earlier expunge.
	Queued bool `json:"queued"`
	// canceled, or why the server stopped the task
	Error *string `json:"error"`
	App   string  `json:"appId" schema:"$ref: AppID"`
	// The end of its period
	Until rest.Time `json:"until"`
	// When it was requested
	CreatedAt rest.Time `json:"createdAt"`
	// Its id under /v1/jobs
	Job string `json:"jobId" schema:"pattern: '^job_[0-9a-z]{13}$'"`
}

// resendJSON has the fields of a task that resends.
type resendJSON struct {
	// Messages that were queued for their attempt
	Sent int64 `json:"messagesSent" schema:"$ref: Count"`
	// Messages whose payload is gone, whose resend was already pending, or that a retry has delivered since the count
	Skipped int64 `json:"messagesSkipped" schema:"$ref: Count"`
	// Messages selected; null until they are counted
	Matched *int64 `json:"messagesMatched" schema:"minimum: 0"`
	// A customer has started the task, and it is slowed by the application's budget.
	Throttled bool   `json:"throttled"`
	Endpoint  string `json:"endpointId" schema:"$ref: EndpointID"`
	// The start of its period
	Since rest.Time `json:"since" schema:"$ref: OptionalTime"`
	// What has become of its first 1,000 messages. Absent before it has queued any, and after a restart or a failover.
	Attempts *attemptsJSON `json:"attempts,omitzero"`
}

type attemptsJSON struct {
	Delivered int `json:"delivered" schema:"$ref: Count"` // Messages that have arrived
	Failed    int `json:"failed" schema:"$ref: Count"`    // Messages whose attempt has failed
	Waiting   int `json:"waiting" schema:"$ref: Count"`   // Messages whose attempt has not ended yet
}

func showTask(j *engine.Job) taskJSON {
	sel := j.Messages
	return taskJSON{idOf(j), statuses[j.Status], sel.Kind.String(), rest.Time(j.UpdatedAt), &dataJSON{
		resendJSON: jsonenc.If(j.Kind == job.Resend, resendJSON{
			Sent: j.Done, Skipped: j.Skipped, Matched: jsonenc.CountOrNull(j.Matched), Throttled: j.Throttled,
			Endpoint: fanout.EndpointPrefix.Format(sel.Endpoint), Since: rest.Time(sel.Since), Attempts: (*attemptsJSON)(j.Attempts),
		}),
		Purged: jsonenc.If(j.Kind == job.Expunge, j.Done), Queued: j.Queued,
		Error: jsonenc.If(j.Status == engine.JobCanceled, cmp.Or(j.Error, "canceled")),
		App:   fanout.AppPrefix.Format(sel.App), Until: rest.Time(sel.Until), CreatedAt: rest.Time(j.CreatedAt), Job: j.ID.String(),
	}}
}
