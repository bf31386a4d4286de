package svix

import (
	"strconv"

	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/dryrun"
)

// dryRunRoutes returns the routes that check the requests of an import, and store nothing. They have
// paths of their own, because an older server would ignore a parameter and store the object.
func dryRunRoutes() []rest.Route {
	return []rest.Route{
		{Method: "PUT", Path: "/dry-run/event-type/{name}", Access: rest.Organization, Scope: web.Full, Handler: dry(replaceEventType)},
		{Method: "PUT", Path: "/dry-run/import/app/{app}", Access: rest.Organization, Scope: web.Full, Handler: dry(importApp), Flags: rest.OwnLookup},
		{Method: "PUT", Path: "/dry-run/import/app/{app}/endpoint/{endpoint}", Access: rest.Organization, Scope: web.Full, Handler: checkEndpointImport, Flags: rest.OwnLookup},
	}
}

func dry(h rest.Handler) rest.Handler {
	return func(c *rest.Call) error {
		c.Context, c.Reads = dryrun.With(c.Context, dryrun.Run{}), true
		return h(c)
	}
}

// checkEndpointImport assumes that the application, and some of its endpoints, were imported before.
func checkEndpointImport(c *rest.Call) error {
	id, err := importedAppID(c)
	if err != nil {
		return err
	}
	earlier, err := strconv.ParseUint(c.Query("earlier"), 10, 16)
	if err != nil && c.Query("earlier") != "" {
		c.InvalidQuery("earlier", "must be a whole number from 0 to 65535")
	}
	c.Context, c.Reads = dryrun.With(c.Context, dryrun.Run{AssumesApp: true, Endpoints: int(earlier)}), true
	c.App = &fanout.App{ID: id}
	return endpoints.Import(c)
}
