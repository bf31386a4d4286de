package svix

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
)

func (a *API) serverRoutes() []rest.Route {
	document := web.ServeDocument(OpenAPI)
	return []rest.Route{
		{Method: "GET", Path: "/openapi.json", Scope: web.NoScope, Handler: func(c *rest.Call) error { return document(c.Call) }, Flags: web.Local, Doc: web.Doc{
			ID: "getOpenAPI", Tag: "Server", Summary: "Get this OpenAPI document",
			Description: "The document changes only with the server's version.",
			Params:      []string{"IfNoneMatch"}, Responses: []string{"Document", "NotModified"},
		}},
		{Method: "GET", Path: "/health", Scope: web.NoScope, Handler: a.health, Flags: web.Local | web.Probe, Doc: web.Doc{
			ID: "health", Tag: "Server", Summary: "Check that the node is ready",
			Description: "The node that gets the request responds; it is not forwarded to the leader. The check is the same as " +
				"that of /readyz, so it also fails while the node's disk hangs.",
			Out: web.Out(200, "Health", "The node is ready."), Responses: []string{"Unhealthy"},
		}},
		{Method: "GET", Path: "/health/ping", Scope: web.NoScope, Handler: noContent, Flags: web.Local | web.Probe, Doc: web.Doc{
			ID: "ping", Tag: "Server", Summary: "Check that the process is alive",
			Description: "The node that gets the request responds; it is not forwarded to the leader.",
			Responses:   []string{"Done"},
		}},
		// In Svix's server this requeues tasks that its queue gave up on. The log has no such tasks.
		{Method: "POST", Path: "/admin/redrive-dlq", Access: rest.Organization, Scope: web.Full, Handler: noContent, Flags: rest.OwnIdempotency, Doc: web.Doc{
			ID: "redriveQueue", Tag: "Server", Summary: "Requeue internal tasks",
			Description: "Has no effect, because Harepost has no such queue.",
			Responses:   []string{"Done"},
		}},
	}
}

func noContent(c *rest.Call) error { return c.NoContent(nil) }

type partJSON struct {
	Status string `json:"status" schema:"enum: [ok, error]"` // Whether the node can serve
}

type healthJSON struct {
	Database partJSON `json:"database"`
	Queue    partJSON `json:"queue"`
	Cache    partJSON `json:"cache"`
	Code     string   `json:"code,omitzero"`
	Detail   string   `json:"detail,omitzero"`
}

// health reports the node's readiness for each of the three parts that clients expect. A failure
// also has the fields of an error, which some libraries require.
func (a *API) health(c *rest.Call) error {
	status, state, code, detail := fasthttp.StatusOK, partJSON{"ok"}, "", ""
	if err := c.Ready(); err != nil {
		status, state, code, detail = fasthttp.StatusInternalServerError, partJSON{"error"}, "server_error", err.Error()
	}
	return jsonenc.Respond(c.HTTP, status, healthJSON{state, state, state, code, detail})
}
