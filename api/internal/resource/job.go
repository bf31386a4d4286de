package resource

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// isAny and isReplay select the jobs of /v1/jobs and /v1/replays.
func isAny(*engine.Job) bool      { return true }
func isReplay(j *engine.Job) bool { return j.Kind == engine.JobReplay }

// ListJobs handles GET /v1/jobs, newest first. The engine keeps a limited number, so there is no
// paging.
func (h *Handlers) ListJobs(c *Call) error { return h.writeJobs(c, isAny) }

// ListReplays handles GET /v1/replays.
func (h *Handlers) ListReplays(c *Call) error { return h.writeJobs(c, isReplay) }

func (h *Handlers) writeJobs(c *Call, shown func(*engine.Job) bool) error {
	jobs, err := h.Engine.Jobs(h.Context, c.Account)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"data":[`...)
	for i := range jobs {
		if !shown(&jobs[i]) {
			continue
		}
		if b[len(b)-1] != '[' {
			b = append(b, ',')
		}
		b = appendJob(b, &jobs[i])
	}
	b = h.warnOfParameters(c).AppendWarnings(append(b, ']'))
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// GetJob handles GET /v1/jobs/{id}.
func (h *Handlers) GetJob(c *Call) error { return h.writeJob(c, isAny) }

// GetReplay handles GET /v1/replays/{id}.
func (h *Handlers) GetReplay(c *Call) error { return h.writeJob(c, isReplay) }

func (h *Handlers) writeJob(c *Call, shown func(*engine.Job) bool) error {
	j, err := h.findJob(c, shown)
	if err != nil {
		return err
	}
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(appendJob(nil, &j), '\n'))
	return nil
}

// CancelJob handles POST /v1/jobs/{id}/cancel. Completed work is not undone.
func (h *Handlers) CancelJob(c *Call) error { return h.stopJob(c, isAny) }

// CancelReplay handles POST /v1/replays/{id}/cancel.
func (h *Handlers) CancelReplay(c *Call) error { return h.stopJob(c, isReplay) }

func (h *Handlers) stopJob(c *Call, shown func(*engine.Job) bool) error {
	w, err := jsondec.ParseEmptyObject(c.HTTP.PostBody(), h.MaxWarnings)
	if err != nil {
		return err
	}
	j, err := h.findJob(c, shown)
	if err != nil {
		return err
	}
	if j, err = h.Engine.CancelJob(h.Context, c.Account, j.ID); err != nil {
		return err
	}
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(w.InsertInto(appendJob(nil, &j)), '\n'))
	return nil
}

func (h *Handlers) findJob(c *Call, shown func(*engine.Job) bool) (engine.Job, error) {
	id, err := engine.ParseJobID(c.Param)
	if err != nil {
		return engine.Job{}, problem.ErrNotFound
	}
	j, err := h.Engine.Job(h.Context, c.Account, id)
	if err == nil && !shown(&j) {
		err = problem.ErrNotFound
	}
	return j, err
}

// appendJob appends a job. matched and remaining are null until its deliveries have been counted.
func appendJob(b []byte, j *engine.Job) []byte {
	b = append(b, `{"job_id":`...)
	b = jsonenc.AppendString(b, j.ID.String())
	if isReplay(j) {
		b = append(b, `,"replay_id":`...)
		b = jsonenc.AppendString(b, j.ID.String())
	}
	b = append(b, `,"kind":`...)
	b = jsonenc.AppendString(b, j.Kind.String())
	b = append(b, `,"status":`...)
	b = jsonenc.AppendString(b, j.Status.String())
	matched, remaining := j.Matched, j.Remaining()
	if matched < 0 {
		remaining = -1
	}
	b = append(b, `,"matched":`...)
	b = appendCountOrNull(b, matched)
	b = append(b, `,"done":`...)
	b = strconv.AppendInt(b, j.Done, 10)
	b = append(b, `,"skipped":`...)
	b = strconv.AppendInt(b, j.Skipped, 10)
	b = append(b, `,"remaining":`...)
	b = appendCountOrNull(b, remaining)
	b = append(b, `,"rate_per_second":`...)
	b = jsonenc.AppendIntOrNull(b, j.RatePerSecond)
	b = append(b, `,"filter":`...)
	if j.Messages == nil {
		b = appendFilter(b, &j.Filter)
	} else {
		b = appendFilter(b, &engine.Filter{Since: j.Messages.Since, Until: j.Messages.Until})
		b = appendResend(append(b, `,"resend":`...), j)
	}
	b = append(b, `,"created_at":`...)
	b = jsonenc.AppendTime(b, j.CreatedAt)
	b = append(b, `,"updated_at":`...)
	b = jsonenc.AppendTime(b, j.UpdatedAt)
	return append(b, '}')
}

// appendResend appends the details of a job that resends messages.
func appendResend(b []byte, j *engine.Job) []byte {
	sel := j.Messages
	b = jsonenc.AppendString(append(b, `{"task":`...), sel.Kind.String())
	b = jsonenc.AppendString(append(b, `,"task_id":`...), fanout.TaskPrefix.Format(fanout.TaskID(j.CreatedAt, uint64(j.ID))))
	b = jsonenc.AppendString(append(b, `,"app_id":`...), fanout.AppPrefix.Format(sel.App))
	b = jsonenc.AppendString(append(b, `,"endpoint_id":`...), fanout.EndpointPrefix.Format(sel.Endpoint))
	b = strconv.AppendBool(append(b, `,"queued":`...), j.Queued)
	b = jsonenc.AppendStringOrNull(append(b, `,"error":`...), j.Error)
	return append(b, '}')
}

// appendCountOrNull appends null for a count that is not known yet.
func appendCountOrNull(b []byte, n int64) []byte {
	if n < 0 {
		return append(b, "null"...)
	}
	return strconv.AppendInt(b, n, 10)
}
