package tasks

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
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
	page := c.Engine.Tasks().List(c.Account, scope(c), func(j *engine.Job) bool {
		return (status == "" || status == statuses[j.Status]) && (kind == "" || kind == j.Messages.Kind.String()) &&
			(!byEndpoint || endpoint == j.Messages.Endpoint)
	}, cursor)
	return rest.WritePage(c, page, idOf, appendTask)
}

func get(c *rest.Call) error {
	j, err := find(c)
	if err != nil {
		return err
	}
	return c.Write(fasthttp.StatusOK, appendTask(nil, &j))
}

// cancel stops a task. One that has ended stays as it is, so the request can be repeated.
func cancel(c *rest.Call) error {
	j, err := find(c)
	if err != nil {
		return err
	}
	if _, err := c.Engine.CancelJob(c.Context, c.Account, j.ID); errors.Is(err, engine.ErrFinished) {
		c.Reads = true
	} else if err != nil {
		return err
	}
	return get(c)
}

func find(c *rest.Call) (engine.Job, error) {
	id, ok := fanout.TaskPrefix.Parse(c.Params.Task)
	if !ok {
		return engine.Job{}, rest.ErrNotFound
	}
	return c.Engine.Tasks().Get(c.Account, scope(c), id)
}

func idOf(j *engine.Job) string {
	return fanout.TaskPrefix.Format(fanout.TaskID(j.CreatedAt, uint64(j.ID)))
}

// appendHead appends a task without its data and its closing brace.
func appendHead(b []byte, j *engine.Job) []byte {
	b = jsonenc.AppendString(append(b, `{"id":`...), idOf(j))
	b = jsonenc.AppendString(append(b, `,"status":`...), statuses[j.Status])
	b = jsonenc.AppendString(append(b, `,"task":`...), j.Messages.Kind.String())
	return rest.AppendTime(append(b, `,"updatedAt":`...), j.UpdatedAt)
}

func appendTask(b []byte, j *engine.Job) []byte {
	b = strconv.AppendInt(append(appendHead(b, j), `,"data":{"messagesSent":`...), j.Done, 10)
	b = strconv.AppendInt(append(b, `,"messagesSkipped":`...), j.Skipped, 10)
	if b = append(b, `,"messagesMatched":`...); j.Matched < 0 {
		b = append(b, "null"...)
	} else {
		b = strconv.AppendInt(b, j.Matched, 10)
	}
	b = strconv.AppendBool(append(b, `,"queued":`...), j.Queued)
	var failure string
	if j.Status == engine.JobCanceled {
		failure = cmp.Or(j.Error, "canceled")
	}
	b = jsonenc.AppendStringOrNull(append(b, `,"error":`...), failure)
	b = rest.AppendID(append(b, `,"appId":`...), fanout.AppPrefix, j.Messages.App)
	b = rest.AppendID(append(b, `,"endpointId":`...), fanout.EndpointPrefix, j.Messages.Endpoint)
	b = rest.AppendTime(append(b, `,"since":`...), j.Messages.Since)
	b = rest.AppendTime(append(b, `,"until":`...), j.Messages.Until)
	b = rest.AppendTime(append(b, `,"createdAt":`...), j.CreatedAt)
	b = jsonenc.AppendString(append(b, `,"jobId":`...), j.ID.String())
	return append(b, '}', '}')
}
