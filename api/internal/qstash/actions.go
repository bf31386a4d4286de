package qstash

import (
	"fmt"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// QStash runs a bulk action in the background, and its caller polls for the end. Here an action has
// finished when its request returns. So nothing is stored, and its id holds all that a poll shows.
const actionIDFormat = "action_dlq_%s-%d-%d" // the kind, the total, and the time in milliseconds

// runAction returns the handler of POST /v2/dlq/retry/bulk or DELETE /v2/dlq/bulk.
func runAction(kind engine.JobKind, name string) web.Handler {
	return func(c *web.Call) error {
		s, err := newBulkScan(c)
		if err != nil {
			return err
		} else if s.count > 0 {
			return problem.Refused("count", "a bulk action takes every match; remove it, or remove /bulk from the path")
		}
		return s.controlAll(kind, func(total int) any {
			return struct {
				ActionID string `json:"actionId"`
				Total    int    `json:"total"`
			}{fmt.Sprintf(actionIDFormat, name, total, c.Engine.Now().UnixMilli()), total}
		})
	}
}

type actionJSON struct {
	ActionID    string `json:"actionId"`
	Kind        string `json:"kind"`
	State       string `json:"state"`
	Total       uint64 `json:"total"`
	Processed   uint64 `json:"processed"`
	CreatedAt   uint64 `json:"createdAt"`
	CompletedAt uint64 `json:"completedAt"`
}

// getAction handles GET /v2/bulkActions/{id}.
func getAction(c *web.Call) error {
	id := c.PathValue("id")
	var total, at uint64
	for _, name := range []string{"retry", "delete"} {
		if _, err := fmt.Sscanf(id, strings.Replace(actionIDFormat, "%s", name, 1), &total, &at); err == nil {
			return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, actionJSON{id, "dlq_" + name, "FINISHED", total, total, at, at})
		}
	}
	return &problem.Problem{Status: fasthttp.StatusNotFound, Message: "bulk action not found", Detail: "give the actionId of its response, unchanged"}
}
