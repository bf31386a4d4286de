package qstash

import (
	"time"

	"errors"
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/lane"
)

// enqueue handles POST /v2/enqueue/{queue}/{destination...}.
func (a *API) enqueue(c *web.Call) error {
	name := c.PathValue("queue")
	if err := sendreq.CheckQueueName("queue", name); err != nil {
		return err
	}
	return a.publishTo(c, name)
}

// upsertQueue handles POST /v2/queues.
func (a *API) upsertQueue(c *web.Call) error {
	in := c.Body()
	change, name := sendreq.ReadQueueChange(in), sendreq.ReadQueueName(in, "queueName")
	in.Strict()
	if _, err := in.Finish(); err != nil {
		return err
	}
	change.KeyID = c.Maker()
	q, _, err := a.Engine.Queues().Change(c.Context, c.Account, name, change, true)
	return respondQueue(c, &q, err)
}

// listQueues handles GET /v2/queues.
func (a *API) listQueues(c *web.Call) error {
	list, err := a.Engine.Queues().List(c.Account)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, jsonenc.Each(list, showQueue))
}

// getQueue handles GET /v2/queues/{name}.
func (a *API) getQueue(c *web.Call) error {
	q, err := a.Engine.Queues().Get(c.Account, c.PathValue("name"))
	return respondQueue(c, &q, err)
}

// pauseQueue returns the handler of POST /v2/queues/{name}/pause or /resume.
func (a *API) pauseQueue(paused bool) func(*web.Call) error {
	return func(c *web.Call) error {
		q, _, err := a.Engine.Queues().Change(c.Context, c.Account, c.PathValue("name"), lane.QueueChange{Paused: &paused}, false)
		return respondQueue(c, &q, err)
	}
}

// deleteQueue handles DELETE /v2/queues/{name}. It cancels the queue's pending messages. QStash's
// API has no 404 here, so a missing queue counts as deleted.
func (a *API) deleteQueue(c *web.Call) error {
	canceled, err := a.Engine.Queues().Delete(c.Context, c.Account, c.PathValue("name"), true, time.Time{})
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Canceled int64 `json:"cancelled"`
	}{canceled})
}

func respondQueue(c *web.Call, q *lane.Queue, err error) error {
	if errors.Is(err, engine.ErrNotFound) {
		return fmt.Errorf("queue: %w", err)
	} else if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showQueue(q))
}

type queueJSON struct {
	Name        string `json:"name"`
	Parallelism int    `json:"parallelism"`
	CreatedAt   int64  `json:"createdAt"`
	UpdatedAt   int64  `json:"updatedAt"`
	Lag         int64  `json:"lag"`
	Paused      bool   `json:"paused"`
}

func showQueue(q *lane.Queue) queueJSON {
	return queueJSON{q.Name, q.Parallelism, q.CreatedAt.UnixMilli(), q.UpdatedAt.UnixMilli(), q.Lag, q.Paused}
}
