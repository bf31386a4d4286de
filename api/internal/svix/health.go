package svix

import (
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
)

func (a *API) serverRoutes() []rest.Route {
	document := web.ServeDocument(OpenAPI)
	return []rest.Route{
		{Method: "GET", Path: "/openapi.json", Handler: func(c *rest.Call) error { return document(c.Call) }, Flags: web.Local},
		{Method: "GET", Path: "/health", Handler: a.health, Flags: web.Local | web.Probe},
		{Method: "GET", Path: "/health/ping", Handler: noContent, Flags: web.Local | web.Probe},
		// In Svix's server this requeues tasks that its queue gave up on. The log has no such tasks.
		{Method: "POST", Path: "/admin/redrive-dlq", Access: rest.Organization, Handler: noContent, Flags: rest.OwnIdempotency},
	}
}

func noContent(c *rest.Call) error { return c.NoContent(nil) }

// health reports the node's readiness for each of the three parts that clients expect. A failure
// also has the fields of an error, which some libraries require.
func (a *API) health(c *rest.Call) error {
	const report = `{"database":{"status":%[1]q},"queue":{"status":%[1]q},"cache":{"status":%[1]q}%s}`
	if err := c.Ready(); err != nil {
		fields := jsonenc.AppendString([]byte(`,"code":"server_error","detail":`), err.Error())
		return c.Write(fasthttp.StatusInternalServerError, fmt.Appendf(nil, report, "error", fields))
	}
	return c.Write(fasthttp.StatusOK, fmt.Appendf(nil, report, "ok", ""))
}
