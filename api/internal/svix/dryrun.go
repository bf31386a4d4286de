package svix

import (
	"strconv"

	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/dryrun"
	"github.com/harepost/harepost/engine/fanout"
)

// dryRunRoutes returns the routes that check the requests of an import, and store nothing.
func dryRunRoutes() []rest.Route {
	return []rest.Route{
		{Method: "PUT", Path: "/dry-run/event-type/{name}", Access: rest.Organization, Scope: web.Full, Handler: dry(replaceEventType), Doc: web.Doc{
			ID: "checkEventTypeImport", Tag: "Event types", Summary: "Check the import of an event type",
			Description: "Responds like the same path without /dry-run, and stores nothing.",
			In:          "EventTypeUpdate", Out: web.Out(200, "EventType", "The event type").Or(201, "EventType", "The event type"),
			Responses: []string{"StorageFull"},
		}},
		{Method: "PUT", Path: "/dry-run/import/app/{app}", Access: rest.Organization, Scope: web.Full, Handler: dry(importApp), Flags: rest.OwnLookup, Doc: web.Doc{
			ID: "checkAppImport", Tag: "Applications", Summary: "Check the import of an application",
			Description: "Responds like the same path without /dry-run, and stores nothing.",
			Params:      []string{"ImportedApp"}, In: "AppImport", Out: web.Out(200, "App", "The application").Or(201, "App", "The application"),
			Responses: []string{"Conflict", "StorageFull"},
		}},
		{Method: "PUT", Path: "/dry-run/import/app/{app}/endpoint/{endpoint}", Access: rest.Organization, Scope: web.Full, Handler: checkEndpointImport, Flags: rest.OwnLookup, Doc: web.Doc{
			ID: "checkEndpointImport", Tag: "Endpoints", Summary: "Check the import of an endpoint",
			Description: "Responds like the same path without /dry-run, and stores nothing. The application need not exist.",
			Params:      []string{"ImportedApp", "ImportedEndpoint", "EarlierEndpoints"}, In: "EndpointImport",
			Out: web.Out(200, "Endpoint", "The endpoint").Or(201, "Endpoint", "The endpoint"), Responses: []string{"Conflict", "StorageFull"},
		}},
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
