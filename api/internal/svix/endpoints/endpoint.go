package endpoints

import (
	"bytes"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/account"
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
	if err != nil {
		return err
	}
	reply := rest.CreatedReply(c, func(e *fanout.Endpoint) endpointJSON { return showEndpoint(c, e) })
	if e, err = c.Engine.Catalog().CreateEndpointWithReply(c.Context, c.Account, c.App.ID, e, reply); err != nil {
		return err
	}
	c.ResponseStored = true
	c.Warn(BlockedWarning(c, &e, true))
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
	c.Warn(BlockedWarning(c, &e, false)) // a lookup for each endpoint would slow an import down
	return jsonenc.Respond(c.HTTP, rest.CreatedOrOK(created), showEndpoint(c, &e))
}

// readNew reads a new endpoint, which may come with a secret and headers.
func readNew(c *rest.Call, in *fields.Object) (e fanout.Endpoint, err error) {
	given := readSettings(c, in, false)
	secret, headers := readSecret(in.Field("secret")), readHeaders(in.Field("headers"), false)
	if err := c.Err(); err != nil {
		return e, err
	}
	if secret != "" {
		if !c.May(rest.ManageEndpointSecret) {
			return e, rest.ErrForbidden
		}
		e.Secrets = []account.Secret{{Text: secret, CreatedAt: c.Now}}
	}
	e.ByCustomer = c.ByCustomer()
	if err := given.apply(c, &e); err != nil {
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
	given, secret := readSettings(c, in, partial), in.Field("secret")
	e, created, err := update(c, !partial, given.restriction, func(c *rest.Call, e *fanout.Endpoint) error {
		keepSecret(c, secret, e)
		if err := c.KeepID(in, fanout.EndpointPrefix, e.ID, e.UID); err != nil {
			return err
		}
		return given.apply(c, e)
	})
	if err != nil {
		return err
	}
	if headers := in.Field("headers"); headers.Given() && bytes.ContainsRune(headers.Raw, ':') { // not an empty object
		c.Warn("headers is ignored here: send it to the endpoint's /headers")
	}
	return jsonenc.Respond(c.HTTP, rest.CreatedOrOK(created), showEndpoint(c, &e))
}

// keepSecret gives a secret to the endpoint that a PUT creates, and ignores every other one. A program
// may repeat the request that created the endpoint, with a placeholder or a secret from before a rotation.
func keepSecret(c *rest.Call, f fields.Field, e *fanout.Endpoint) {
	if f.TextIfAny() == "" {
		return
	}
	secret, err := fanout.ParseSecret(f.Text())
	mayChange := c.May(rest.ManageEndpointSecret)
	mayCompare := mayChange || c.May(rest.ViewEndpointSecret) // or the warning would confirm a guess
	switch {
	case len(e.Secrets) > 0 && mayCompare && e.Secrets[0].Text == secret:
	case len(e.Secrets) > 0:
		c.Warn(f.Ignore("cannot be changed here: leave it out, or send it as key to the endpoint's /secret/rotate"))
	case !mayChange:
		c.Warn("the endpoint has got a random secret, because this token may not choose one")
	case err != nil:
		c.Warn("the endpoint has got a random secret, because the given one is not valid: " + err.Error())
	default:
		e.Secrets = []account.Secret{{Text: secret, CreatedAt: c.Now}}
	}
}

// update changes the endpoint of the path if the request is valid, and maintains its restriction.
func update(c *rest.Call, upsert bool, asked restriction, change func(*rest.Call, *fanout.Endpoint) error) (e fanout.Endpoint, created bool, err error) {
	if err := c.Err(); err != nil {
		return e, false, err
	}
	var old fanout.Endpoint
	e, created, err = c.Engine.Catalog().UpdateEndpoint(c.Context, c.Account, c.App.ID, c.PathValue("endpoint"), upsert, func(e *fanout.Endpoint) error {
		if asked.mistaken && e.ByCustomer {
			return errNeedsTrustURL
		}
		old = *e
		old.Headers = slices.Clone(e.Headers)
		if err := change(c, e); err != nil {
			return err
		}
		restrictIfSteered(c, &old, e)
		asked.apply(e)
		return nil
	})
	if err == nil && upsert {
		c.WarnOfMissingUID("endpoint", fanout.EndpointPrefix, old.UID, e.UID)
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
