package qstash

import (
	"bytes"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

const (
	root      = "/v2"
	batchPath = "/v2/batch"
)

// An API serves the routes under /v2. It is safe for concurrent use.
type API struct {
	*web.Env
	Sends *sendreq.Parser
}

// Dialect returns the API for the router.
func (a *API) Dialect() *web.Dialect {
	routes := a.routes()
	for i := range routes {
		routes[i].Access, routes[i].Handle = apiKey, withQueryOptions(routes[i].Handle)
		if routes[i].Flags&(message|takesJSON) == 0 {
			routes[i].Handle = withoutBody(routes[i].Handle)
		}
	}
	return &web.Dialect{
		Root: root, Routes: routes, Find: find, LimitBody: a.limitBody, Begin: begin, Identify: a.identify, Authenticate: a.authenticate,
		WriteError: a.writeError, LazyMetrics: true, Statuses: []int{fasthttp.StatusTemporaryRedirect, fasthttp.StatusPreconditionFailed},
	}
}

// The flags of routes.
const (
	message   = web.ForeignQuery // its path ends in a destination, and its body is a message's
	takesJSON = web.DialectFlag  // its handler reads the body, and refuses unknown fields
)

// withoutBody wraps the handler of a route that reads no body, so that a field is refused.
func withoutBody(handle web.Handler) web.Handler {
	return func(c *web.Call) error {
		if err := c.CheckNoBody(); err != nil {
			return err
		}
		return handle(c)
	}
}

func (a *API) routes() []web.Route {
	return []web.Route{
		{Method: "POST", Path: "/v2/publish/{destination...}", Scope: web.Send, Handle: a.publish, Flags: message},
		{Method: "POST", Path: batchPath, Scope: web.Send, Handle: a.publishBatch, Flags: takesJSON, Around: web.ReserveForwardedBatch},
		{Method: "GET", Path: "/v2/topics", Scope: web.Read, Handle: a.listGroups, Flags: web.LargeResponse},
		{Method: "GET", Path: "/v2/topics/{name}", Scope: web.Read, Handle: a.getGroup},
		{Method: "DELETE", Path: "/v2/topics/{name}", Scope: web.Full, Handle: a.deleteGroup},
		{Method: "POST", Path: "/v2/topics/{name}/endpoints", Scope: web.Full, Handle: a.addEndpoints, Flags: takesJSON},
		{Method: "DELETE", Path: "/v2/topics/{name}/endpoints", Scope: web.Full, Handle: a.removeEndpoints, Flags: takesJSON},
		{Method: "GET", Path: "/v2/keys", Scope: web.Full, Handle: GetKeys},
		{Method: "POST", Path: "/v2/keys/rotate", Scope: web.Full, Handle: RotateKeys},
		{Method: "POST", Path: "/v2/schedules/{destination...}", Scope: web.Full, Handle: a.createSchedule, Flags: message},
		{Method: "POST", Path: "/v2/schedules/{id}", Scope: web.Full, Handle: a.createSchedule, Flags: message}, // id names a URL group
		{Method: "GET", Path: "/v2/schedules", Scope: web.Read, Handle: listSchedules, Flags: web.LargeResponse},
		{Method: "GET", Path: "/v2/schedules/{id}", Scope: web.Read, Handle: getSchedule, Flags: web.LargeResponse},
		{Method: "DELETE", Path: "/v2/schedules/{id}", Scope: web.Full, Handle: deleteSchedule},
		{Method: "POST", Path: "/v2/schedules/{id}/pause", Scope: web.Full, Handle: setSchedulePaused(true)},
		{Method: "PATCH", Path: "/v2/schedules/{id}/pause", Scope: web.Full, Handle: setSchedulePaused(true)},
		{Method: "POST", Path: "/v2/schedules/{id}/resume", Scope: web.Full, Handle: setSchedulePaused(false)},
		{Method: "PATCH", Path: "/v2/schedules/{id}/resume", Scope: web.Full, Handle: setSchedulePaused(false)},
		{Method: "GET", Path: "/v2/messages/{id}", Scope: web.Read, Handle: getMessage, Flags: web.LargeResponse},
		{Method: "POST", Path: "/v2/messages/{id}/retry", Scope: web.Support, Handle: runMessage},
		{Method: "DELETE", Path: "/v2/messages/{id}", Scope: web.Full, Handle: cancelMessage},
		{Method: "DELETE", Path: "/v2/messages", Scope: web.Full, Handle: cancelMessages, Flags: takesJSON},
		{Method: "GET", Path: "/v2/dlq", Scope: web.Read, Handle: listDeadLetters, Flags: web.LargeResponse},
		{Method: "GET", Path: "/v2/dlq/{id}", Scope: web.Read, Handle: getDeadLetter, Flags: web.LargeResponse},
		{Method: "DELETE", Path: "/v2/dlq/{id}", Scope: web.Full, Handle: deleteDeadLetter},
		{Method: "DELETE", Path: "/v2/dlq", Scope: web.Full, Handle: deleteDeadLetters, Flags: takesJSON},
		{Method: "DELETE", Path: "/v2/dlq/multi", Scope: web.Full, Handle: onlyByIDs(deleteDeadLetters), Flags: takesJSON},
		{Method: "DELETE", Path: "/v2/dlq/bulk", Scope: web.Full, Handle: runAction(engine.JobPurge, "delete"), Flags: takesJSON},
		{Method: "POST", Path: "/v2/dlq/retry/{id}", Scope: web.Support, Handle: a.retryDeadLetter},
		{Method: "POST", Path: "/v2/dlq/retry", Scope: web.Support, Handle: withoutOverrides(retryDeadLetters(fasthttp.StatusCreated)), Flags: takesJSON},
		{Method: "POST", Path: "/v2/dlq/retry/multi", Scope: web.Support, Handle: withoutOverrides(onlyByIDs(retryDeadLetters(fasthttp.StatusOK))), Flags: takesJSON},
		{Method: "POST", Path: "/v2/dlq/retry/bulk", Scope: web.Support, Handle: withoutOverrides(runAction(engine.JobReplay, "retry")), Flags: takesJSON},
		{Method: "GET", Path: "/v2/bulkActions/{id}", Scope: web.Read, Handle: getAction},
		{Method: "GET", Path: "/v2/flowControl", Scope: web.Read, Handle: listFlows, Flags: web.LargeResponse},
		{Method: "GET", Path: "/v2/flowControl/{key}", Scope: web.Read, Handle: getFlow},
		{Method: "POST", Path: "/v2/flowControl/{key}/pause", Scope: web.Full, Handle: pauseFlow},
		{Method: "POST", Path: "/v2/flowControl/{key}/resume", Scope: web.Full, Handle: resumeFlow},
		{Method: "POST", Path: "/v2/flowControl/{key}/pin", Scope: web.Full, Handle: pinFlow},
		{Method: "POST", Path: "/v2/flowControl/{key}/unpin", Scope: web.Full, Handle: unpinFlow},
		{Method: "POST", Path: "/v2/flowControl/{key}/resetRate", Scope: web.Full, Handle: resetFlow},
		{Method: "GET", Path: "/v2/globalParallelism", Scope: web.Read, Handle: getGlobalParallelism},
		{Method: "GET", Path: "/v2/logs", Scope: web.Read, Handle: listLog("logs"), Flags: web.LargeResponse},
		{Method: "GET", Path: "/v2/events", Scope: web.Read, Handle: listLog("events"), Flags: web.LargeResponse},
		{Method: "POST", Path: "/v2/enqueue/{queue}/{destination...}", Scope: web.Send, Handle: a.enqueue, Flags: message},
		{Method: "GET", Path: "/v2/queues", Scope: web.Read, Handle: a.listQueues},
		{Method: "POST", Path: "/v2/queues", Scope: web.Full, Handle: a.upsertQueue, Flags: takesJSON},
		{Method: "GET", Path: "/v2/queues/{name}", Scope: web.Read, Handle: a.getQueue},
		{Method: "DELETE", Path: "/v2/queues/{name}", Scope: web.Full, Handle: a.deleteQueue},
		{Method: "POST", Path: "/v2/queues/{name}/pause", Scope: web.Full, Handle: a.pauseQueue(true)},
		{Method: "POST", Path: "/v2/queues/{name}/resume", Scope: web.Full, Handle: a.pauseQueue(false)},
	}
}

// find also matches the two undocumented paths that QStash's Go library calls.
func find(rt *web.Router, path []byte) web.Match {
	if rest, ok := bytes.CutPrefix(path, []byte("/v2/Schedules")); ok {
		path = append([]byte("/v2/schedules"), rest...)
	} else if string(path) == "/v2/rotate" {
		path = []byte("/v2/keys/rotate")
	}
	return rt.Match(path)
}

// begin hides the token's parameter from the handlers, and refuses the routes of Upstash Workflow.
func begin(c *web.Call) (done bool, err error) {
	u := c.HTTP.URI()
	if c.Resource == nil {
		err = refuseWorkflowRoute(strings.TrimPrefix(string(u.PathOriginal()), root))
	} else if len(u.QueryString()) > 0 {
		u.QueryArgs().Del(tokenParameter)
	}
	return err != nil, err
}

// limitBody allows a large body only for the messages of an account that may send.
func (a *API) limitBody(r *web.Resource, header *fasthttp.RequestHeader, _ *fasthttp.URI) (limit web.BodyLimit, err error) {
	switch {
	case r == nil:
		return limit, nil
	case r.Flags&message != 0:
		limit = a.SendLimit()
	case r.Path == batchPath:
		limit = a.BatchLimit()
	default:
		return limit, nil
	}
	key, err := a.findKey(header)
	caller := web.CallerOf(&key)
	limit.Payer.Account = key.Account
	return a.AllowSendBody(limit, &caller, err)
}
