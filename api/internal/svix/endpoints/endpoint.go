package endpoints

import (
	"cmp"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// Find returns the endpoint of the path.
func Find(c *rest.Call) (fanout.Endpoint, error) {
	return c.Engine.Catalog().Endpoint(c.Context, c.Account, c.App.ID, c.PathValue("endpoint"))
}

func list(c *rest.Call) error {
	cursor := c.Cursor(fanout.EndpointPrefix, c.Descending(true))
	withHealth := c.QueryBool("with_health", false)
	if err := c.Err(); err != nil {
		return err
	}
	if withHealth {
		cursor.Limit = min(cursor.Limit, maxPageWithHealth)
	}
	page, err := c.Engine.Catalog().Endpoints(c.Context, c.Account, c.App.ID, cursor)
	if err != nil {
		return err
	}
	var health map[fanout.ID]*healthJSON
	if withHealth {
		if health, err = healthOfPage(c, page.Items); err != nil {
			return err
		}
	}
	return writePage(c, page, health)
}

func get(c *rest.Call) error {
	withHealth := c.QueryBool("with_health", false)
	if err := c.Err(); err != nil {
		return err
	}
	e, err := Find(c)
	if err != nil {
		return err
	}
	v := showEndpoint(c, &e)
	if withHealth {
		if v.Health, err = readHealth(c, &e); err != nil {
			return err
		}
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

func create(c *rest.Call) error {
	e, err := readNew(c, c.Body())
	if err == nil && !e.Polling {
		err = findReach(c, &e.Target).check(c, &e)
	}
	if err != nil {
		return err
	}
	reply := rest.CreatedReply(c, func(e *fanout.Endpoint) endpointJSON { return showEndpoint(c, e) })
	if e, err = c.Engine.Catalog().CreateEndpointWithReply(c.Context, c.Account, c.App.ID, e, reply); err != nil {
		return err
	}
	c.ResponseStored = true
	return jsonenc.Respond(c.HTTP, fasthttp.StatusCreated, showEndpoint(c, &e))
}

// Import creates or replaces an endpoint that keeps its id from another server. A
// customer may have entered its URL there, so it is restricted unless the request has "trustUrl".
// With "approved":false beside that, it is neither restricted nor approved, as it was before a move.
func Import(c *rest.Call) error {
	id, ok := fanout.EndpointPrefix.Parse(c.PathValue("endpoint"))
	if !ok || id.IsZero() {
		return rest.Invalid("must be an endpoint's id: ep_ and 27 letters or digits", "path", "id")
	}
	in := c.Body()
	createdAt, trusted := rest.ReadTime(in.Field("createdAt")), in.Field("trustUrl").Bool()
	approved := in.Field("approved")
	isApproved := (approved.Bool() || !approved.Given()) && trusted
	e, err := readNew(c, in)
	if err != nil {
		return err
	}
	e.ID, e.CreatedAt, e.ByCustomer, e.Trusted = id, createdAt, !trusted, isApproved
	e, created, err := c.Engine.Catalog().ImportEndpoint(c.Context, c.Account, c.App.ID, e)
	if err != nil {
		return err
	}
	shown := showEndpoint(c, &e)
	shown.Unreachable = BlockedWarning(c, &e, false) // a lookup for each endpoint would slow an import down
	c.Warn(shown.Unreachable)
	return jsonenc.Respond(c.HTTP, rest.CreatedOrOK(created), shown)
}

// readNew reads a new endpoint, which may come with a secret and headers.
func readNew(c *rest.Call, in *fields.Object) (e fanout.Endpoint, err error) {
	given := readSettings(c, in, false)
	secret, headers := readSecret(in.Field("secret")), readHeaders(in.Field("headers"), false)
	if err := c.Err(); err != nil {
		return e, err
	}
	if err := setFirstSecret(c, &e, secret); err != nil {
		return e, err
	}
	e.ByCustomer = c.ByCustomer()
	if err := cmp.Or(given.apply(c, &e), c.Err()); err != nil {
		return e, err
	}
	given.restriction.apply(&e)
	err = headers.apply(c, &e)
	return e, err
}

func replace(c *rest.Call) error { return updateSettings(c, false) }
func patch(c *rest.Call) error   { return updateSettings(c, true) }

func updateSettings(c *rest.Call, partial bool) error {
	in := c.Body()
	given, secret, headers := readSettings(c, in, partial), in.Field("secret"), readHeaders(in.Field("headers"), partial)
	given.values.UID = c.UIDOrPath(given.values.UID, "endpoint", fanout.EndpointPrefix)
	headers.keepsHidden = true // this route cannot list them as sensitive
	// Only a new URL waits for DNS.
	if stored, _ := Find(c); c.Err() == nil && stored.Target != given.values.Target {
		given.restriction.reach = findReach(c, &given.values.Target)
	}
	e, created, err := update(c, !partial, given.restriction, func(c *rest.Call, e *fanout.Endpoint) error {
		// An endpoint is read without its headers, so typed clients write it back with none.
		if err := cmp.Or(keepSecret(c, secret, e), given.apply(c, e)); err != nil || headers.isEmpty() {
			return err
		}
		return headers.apply(c, e)
	})
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, rest.CreatedOrOK(created), showEndpoint(c, &e))
}

// update changes the endpoint of the path if the request is valid, and maintains its restriction.
func update(c *rest.Call, upsert bool, asked restriction, change func(*rest.Call, *fanout.Endpoint) error) (e fanout.Endpoint, created bool, err error) {
	if err := c.Err(); err != nil {
		return e, false, err
	}
	var old fanout.Endpoint
	e, created, err = c.Engine.Catalog().UpdateEndpoint(c.Context, c.Account, c.App.ID, c.PathValue("endpoint"), upsert, func(e *fanout.Endpoint) error {
		if asked.mistaken && e.ByCustomer {
			return cannotLift(c)
		}
		old = *e
		old.Headers = slices.Clone(e.Headers)
		if err := cmp.Or(change(c, e), c.Err()); err != nil {
			return err
		}
		restrictIfSteered(c, &old, e)
		asked.apply(e)
		if e.Target == old.Target || e.Polling {
			return nil
		}
		return asked.reach.check(c, e)
	})
	if err == nil {
		c.WarnOfErasedUID(old.UID, e.UID)
	}
	if err == nil && !isReachedAlike(&old, &e) {
		c.Warn(BlockedWarning(c, &e, true))
	}
	if err == nil && old.Disabled && !e.Disabled && !e.Polling {
		c.Warn(missedWarning(c, &e))
	}
	return e, created, err
}

func remove(c *rest.Call) error {
	return c.NoContent(c.Engine.Catalog().DeleteEndpoint(c.Context, c.Account, c.App.ID, c.PathValue("endpoint")))
}
