package svix

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conditionview"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
)

func appRoutes() []rest.Route {
	return []rest.Route{
		{Method: "GET", Path: "/app", Access: rest.Organization, Scope: web.Read, Handler: listApps},
		{Method: "POST", Path: "/app", Access: rest.Organization, Scope: web.Full, Handler: createApp},
		{Method: "GET", Path: "/app/{app}", Access: rest.ViewBase, Scope: web.Read, Handler: getApp},
		{Method: "GET", Path: "/app/{app}/conditions", Access: rest.ViewBase, Scope: web.Read, Handler: listConditions},
		{Method: "PUT", Path: "/app/{app}", Access: rest.Organization, Scope: web.Full, Handler: replaceApp, Flags: rest.OwnLookup},
		{Method: "PATCH", Path: "/app/{app}", Access: rest.Organization, Scope: web.Full, Handler: patchApp, Flags: rest.OwnLookup},
		{Method: "DELETE", Path: "/app/{app}", Access: rest.Organization, Scope: web.Full, Handler: deleteApp, Flags: rest.OwnLookup},
		{Method: "PUT", Path: "/import/app/{app}", Access: rest.Organization, Scope: web.Full, Handler: importApp, Flags: rest.OwnLookup},
	}
}

func listApps(c *rest.Call) error {
	cursor := c.Cursor(fanout.AppPrefix, c.Descending(false))
	if err := c.Err(); err != nil {
		return err
	}
	page, err := c.Engine.Catalog().Apps(c.Context, c.Account, cursor)
	if err != nil {
		return err
	}
	return rest.WritePage(c, page, func(app *fanout.App) string { return fanout.AppPrefix.Format(app.ID) }, showApp)
}

// listConditions is GET /v1/conditions for one application. Proxies open only /api/v1 to customers.
func listConditions(c *rest.Call) error {
	q := conditionview.Query{Apps: [][20]byte{c.App.ID}}
	for k, v := range c.HTTP.QueryArgs().All() {
		if _, invalid := q.Read(string(k), string(v)); invalid != nil {
			c.InvalidQuery(string(k), invalid.Detail)
		}
	}
	if err := c.Err(); err != nil {
		return err
	}
	return q.Respond(c.Call, nil)
}

func createApp(c *rest.Call) error {
	given, getIfExists := c.Body().App(false), c.QueryBool("get_if_exists", false)
	if err := c.Err(); err != nil {
		return err
	}
	app, created, err := c.Engine.Catalog().CreateAppWithReply(c.Context, c.Account, given, getIfExists, rest.CreatedReply(c, showApp))
	if err != nil {
		return err
	}
	c.Reads, c.ResponseStored = !created, created
	return jsonenc.Respond(c.HTTP, rest.CreatedOrOK(created), showApp(&app))
}

func getApp(c *rest.Call) error { return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showApp(c.App)) }

func replaceApp(c *rest.Call) error { return upsertApp(c, c.Body().App(false)) }

// importApp is like replaceApp, but a new application gets the path's id and the given time.
func importApp(c *rest.Call) (err error) {
	in := c.Body()
	given := in.App(false)
	given.CreatedAt = in.Field("createdAt").Time()
	if given.ID, err = importedAppID(c); err != nil {
		return err
	}
	return upsertApp(c, given)
}

func importedAppID(c *rest.Call) (fanout.ID, error) {
	id, _ := fanout.AppPrefix.Parse(c.PathValue("app"))
	if id.IsZero() {
		return id, rest.Invalid("must be an application's id: app_ and 27 letters or digits", "path", "app_id")
	}
	return id, nil
}

func upsertApp(c *rest.Call, given fanout.App) error {
	return updateApp(c, true, func(app *fanout.App) {
		if app.ID.IsZero() {
			app.ID, app.CreatedAt = given.ID, given.CreatedAt
		}
		app.Name, app.UID, app.Rate, app.Metadata = given.Name, given.UID, given.Rate, given.Metadata
	})
}

func patchApp(c *rest.Call) error {
	in := c.Body()
	given := in.App(true)
	return updateApp(c, false, func(app *fanout.App) {
		rest.Patch(in, &app.Name, given.Name, "name")
		rest.Patch(in, &app.UID, given.UID, "uid")
		rest.Patch(in, &app.Rate, given.Rate, "throttleRate", "rateLimit")
		rest.Patch(in, &app.Metadata, given.Metadata, "metadata")
	})
}

// updateApp applies change if the request is valid, and responds with the result.
func updateApp(c *rest.Call, upsert bool, change func(*fanout.App)) error {
	if err := c.Err(); err != nil {
		return err
	}
	app, created, err := c.Engine.Catalog().UpdateApp(c.Context, c.Account, c.PathValue("app"), upsert, func(app *fanout.App) error {
		change(app)
		return nil
	})
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, rest.CreatedOrOK(created), showApp(&app))
}

func deleteApp(c *rest.Call) error {
	return c.NoContent(c.Engine.Catalog().DeleteApp(c.Context, c.Account, c.PathValue("app")))
}

type appJSON struct {
	ID           string            `json:"id"`
	UID          *string           `json:"uid"`
	Name         string            `json:"name"`
	ThrottleRate *int              `json:"throttleRate"`
	RateLimit    *int              `json:"rateLimit"`
	Metadata     map[string]string `json:"metadata"`
	CreatedAt    rest.Time         `json:"createdAt"`
	UpdatedAt    rest.Time         `json:"updatedAt"`
}

func showApp(app *fanout.App) appJSON {
	return appJSON{
		ID: fanout.AppPrefix.Format(app.ID), UID: jsonenc.OrNull(app.UID), Name: app.Name,
		ThrottleRate: jsonenc.OrNull(app.Rate), RateLimit: jsonenc.OrNull(app.Rate), Metadata: app.Metadata,
		CreatedAt: rest.Time(app.CreatedAt), UpdatedAt: rest.Time(app.UpdatedAt),
	}
}
