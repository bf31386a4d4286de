// Package endpoints handles the routes under /api/v1 that manage endpoints, their secrets, their
// headers and their handling. The endpoints of operational webhooks use the same handlers.
//
// An endpoint whose requests a customer may have steered is restricted to public addresses, until
// the company approves its URL with "trustUrl"; see restriction.go. So is an imported endpoint.
package endpoints

import (
	"errors"

	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
)

// Routes returns the routes of this package.
func Routes() []rest.Route {
	const (
		all, one       = "/app/{app}/endpoint", "/app/{app}/endpoint/{endpoint}"
		allOperational = "/operational-webhook/endpoint"
		oneOperational = allOperational + "/{endpoint}"
	)
	return append(handlingRoutes(one), []rest.Route{
		{Method: "GET", Path: all, Access: rest.ViewBase, Scope: web.Read, Handler: list, Flags: rest.LargeResponse},
		{Method: "POST", Path: all, Access: rest.ManageEndpoint, Scope: web.Full, Handler: create},
		{Method: "GET", Path: one, Access: rest.ViewBase, Scope: web.Read, Handler: get},
		{Method: "PUT", Path: one, Access: rest.ManageEndpoint, Scope: web.Full, Handler: replace},
		{Method: "PATCH", Path: one, Access: rest.ManageEndpoint, Scope: web.Full, Handler: patch},
		{Method: "DELETE", Path: one, Access: rest.ManageEndpoint, Scope: web.Full, Handler: remove},
		{Method: "GET", Path: one + "/health", Access: rest.ViewBase, Scope: web.Read, Handler: getHealth},
		{Method: "GET", Path: one + "/secret", Access: rest.ViewEndpointSecret, Scope: web.Full, Handler: getSecret},
		{Method: "POST", Path: one + "/secret/rotate", Access: rest.ManageEndpointSecret, Scope: web.Full, Handler: rotateSecret},
		{Method: "GET", Path: one + "/headers", Access: rest.ViewBase, Scope: web.Read, Handler: getHeaders},
		{Method: "PUT", Path: one + "/headers", Access: rest.ManageEndpoint, Scope: web.Full, Handler: replaceHeaders},
		{Method: "PATCH", Path: one + "/headers", Access: rest.ManageEndpoint, Scope: web.Full, Handler: patchHeaders},
		{Method: "PUT", Path: "/import" + one, Access: rest.Organization, Scope: web.Full, Handler: Import},

		{Method: "GET", Path: allOperational, Access: rest.Organization, Scope: web.Read, Handler: listOperational, Flags: rest.LargeResponse},
		{Method: "POST", Path: allOperational, Access: rest.Organization, Scope: web.Full, Handler: operational(create)},
		{Method: "GET", Path: oneOperational, Access: rest.Organization, Scope: web.Read, Handler: operational(get)},
		{Method: "PUT", Path: oneOperational, Access: rest.Organization, Scope: web.Full, Handler: operational(replace)},
		{Method: "DELETE", Path: oneOperational, Access: rest.Organization, Scope: web.Full, Handler: operational(remove)},
		{Method: "GET", Path: oneOperational + "/secret", Access: rest.Organization, Scope: web.Full, Handler: operational(getSecret)},
		{Method: "POST", Path: oneOperational + "/secret/rotate", Access: rest.Organization, Scope: web.Full, Handler: operational(rotateSecret)},
		{Method: "GET", Path: oneOperational + "/headers", Access: rest.Organization, Scope: web.Read, Handler: operational(getHeaders)},
		{Method: "PUT", Path: oneOperational + "/headers", Access: rest.Organization, Scope: web.Full, Handler: operational(replaceHeaders)},
	}...)
}

// operational runs h on the account's hidden application, which the first POST or PUT creates.
func operational(h rest.Handler) rest.Handler {
	return func(c *rest.Call) error {
		app, err := c.Engine.Catalog().OperationalApp(c.Context, c.Account, c.HTTP.IsPost() || c.HTTP.IsPut())
		if err != nil {
			return err
		}
		c.App = &app
		return h(c)
	}
}

// listOperational responds with an empty list until the hidden application exists.
func listOperational(c *rest.Call) error {
	err := operational(list)(c)
	if errors.Is(err, fanout.ErrNotFound) {
		return writePage(c, fanout.Page[fanout.Endpoint]{Done: true}, nil)
	}
	return err
}
