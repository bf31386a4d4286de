// Package endpoints handles the routes under /api/v1 that manage endpoints, their secrets, their
// headers and their other delivery settings. The endpoints of operational webhooks use the same
// handlers.
//
// If a customer makes a change that can affect where an endpoint's requests go, such as a new URL,
// header or script, the endpoint is restricted to public addresses. An imported endpoint is restricted
// too. The restriction lasts until the company that owns the account approves the URL with "trustUrl";
// see restriction.go. Most of its tests are in cmd/harepost/internal/svixtest.
package endpoints

import (
	"errors"
	"slices"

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
	return slices.Concat(handlingRoutes(one), pollingRoutes(), []rest.Route{
		{Method: "GET", Path: all, Access: rest.ViewBase, Scope: web.Read, Handler: list, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listEndpoints", Tag: "Endpoints", Summary: "List endpoints",
			Description: "The newest comes first by default.",
			Params:      []string{"Limit", "Iterator", "Order", "WithHealth"}, Out: web.Out(200, "EndpointPage", "Endpoints"),
		}},
		{Method: "POST", Path: all, Access: rest.ManageEndpoint, Scope: web.Full, Handler: create, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "createEndpoint", Tag: "Endpoints", Summary: "Create an endpoint",
			Description: "An account that is not trusted may use only its verified domains. An application's token also needs ManageEndpointSecret to " +
				"choose the secret, and its endpoints are restricted. If the server will not call the URL, the header X-Harepost-Warning says why, here and after a change.",
			Params: []string{"IdempotencyKey"}, In: "EndpointIn", Out: web.Out(201, "Endpoint", "The endpoint"),
			Responses: []string{"Conflict", "StorageFull"},
		}},
		{Method: "GET", Path: one, Access: rest.ViewBase, Scope: web.Read, Handler: get, Doc: web.Doc{
			ID: "getEndpoint", Tag: "Endpoints", Summary: "Get an endpoint",
			Description: "Its secret and its headers have routes of their own.",
			Params:      []string{"WithHealth"}, Out: web.Out(200, "Endpoint", "The endpoint"),
		}},
		{Method: "PUT", Path: one, Access: rest.ManageEndpoint, Scope: web.Full, Handler: replace, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "replaceEndpoint", Tag: "Endpoints", Summary: "Replace or create an endpoint",
			Description: "Absent fields get their defaults. Without a uid in the body, a uid in the path counts. A new endpoint is restricted if the path may " +
				"have named a restricted endpoint before.",
			In: "EndpointUpdate", Out: web.Out(200, "Endpoint", "The endpoint").Or(201, "Endpoint", "The endpoint"),
			Responses: []string{"Conflict", "StorageFull"},
		}},
		{Method: "PATCH", Path: one, Access: rest.ManageEndpoint, Scope: web.Full, Handler: patch, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "patchEndpoint", Tag: "Endpoints", Summary: "Change an endpoint",
			Description: "Changes only the given fields; null clears one. While a header's value is hidden from an application's token, it cannot change " +
				"the URL, here or with PUT.",
			In: "EndpointPatch", Out: web.Out(200, "Endpoint", "The endpoint"), Responses: []string{"Conflict", "StorageFull"},
		}},
		{Method: "DELETE", Path: one, Access: rest.ManageEndpoint, Scope: web.Full, Handler: remove, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "deleteEndpoint", Tag: "Endpoints", Summary: "Delete an endpoint",
			Description: "Its waiting messages are not sent.",
			Responses:   []string{"Done"},
		}},
		{Method: "GET", Path: one + "/health", Access: rest.ViewBase, Scope: web.Read, Handler: getHealth, Doc: web.Doc{
			ID: "getEndpointHealth", Tag: "Endpoints", Summary: "Get an endpoint's health",
			Description: "Says whether it fails, since when and why, and how many messages wait for it.",
			Out:         web.Out(200, "EndpointHealth", "The health"),
		}},
		{Method: "GET", Path: one + "/secret", Access: rest.ViewEndpointSecret, Scope: web.Full, Handler: getSecret, Doc: web.Doc{
			ID: "getEndpointSecret", Tag: "Endpoints", Summary: "Get an endpoint's secret",
			Description: "The private key of an Ed25519 endpoint is never returned.",
			Out:         web.Out(200, "EndpointSecret", "The current key"),
		}},
		{Method: "POST", Path: one + "/secret/rotate", Access: rest.ManageEndpointSecret, Scope: web.Full, Handler: rotateSecret, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "rotateEndpointSecret", Tag: "Endpoints", Summary: "Rotate an endpoint's secret",
			Description: "Attempts are signed with the old secret too until its grace period ends. At most 10 old secrets can sign.",
			Params:      []string{"IdempotencyKey"}, OptionalIn: "Rotation", Responses: []string{"Done"},
			Out: web.Out(200, "EndpointSecret", "The new key, only for Svix's libraries from 2.8 on, and if the caller may read secrets"),
		}},
		{Method: "GET", Path: one + "/headers", Access: rest.ViewBase, Scope: web.Read, Handler: getHeaders, Doc: web.Doc{
			ID: "getEndpointHeaders", Tag: "Endpoints", Summary: "Get an endpoint's headers",
			Description: "Credentials such as Authorization are only named, and without ViewEndpointSecret all headers.",
			Out:         web.Out(200, "EndpointHeaders", "The headers"),
		}},
		{Method: "PUT", Path: one + "/headers", Access: rest.ManageEndpoint, Scope: web.Full, Handler: replaceHeaders, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "replaceEndpointHeaders", Tag: "Endpoints", Summary: "Replace an endpoint's headers",
			Description: "Headers that are neither given nor listed in sensitive are removed, including credentials. An application's token leaves the headers whose values it cannot read.",
			In:          "HeadersIn", Responses: []string{"Done"},
		}},
		{Method: "PATCH", Path: one + "/headers", Access: rest.ManageEndpoint, Scope: web.Full, Handler: patchHeaders, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "patchEndpointHeaders", Tag: "Endpoints", Summary: "Change an endpoint's headers",
			Description: "Removes headers and then sets others. Names match in any case.",
			In:          "HeadersPatch", Responses: []string{"Done"},
		}},
		{Method: "PUT", Path: "/import" + one, Access: rest.Organization, Scope: web.Full, Handler: Import, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "importEndpoint", Tag: "Endpoints", Summary: "Import an endpoint",
			Description: "Replaces the endpoint, or creates it with this id and createdAt.",
			Params:      []string{"ImportedEndpoint"}, In: "EndpointImport",
			Out: web.Out(200, "Endpoint", "The endpoint").Or(201, "Endpoint", "The endpoint"), Responses: []string{"Conflict", "StorageFull"},
		}},

		{Method: "GET", Path: allOperational, Access: rest.Organization, Scope: web.Read, Handler: listOperational, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listOperationalEndpoints", Tag: "Operational webhooks", Summary: "List operational endpoints",
			Description: "The newest comes first by default.",
			Params:      []string{"Limit", "Iterator", "Order"}, Out: web.Out(200, "EndpointPage", "Endpoints"),
		}},
		{Method: "POST", Path: allOperational, Access: rest.Organization, Scope: web.Full, Handler: operational(create), Doc: web.Doc{
			ID: "createOperationalEndpoint", Tag: "Operational webhooks", Summary: "Create an operational endpoint",
			Description: "Its event types are those of operational webhooks, such as endpoint.disabled and message.attempt.exhausted.",
			Params:      []string{"IdempotencyKey"}, In: "EndpointIn", Out: web.Out(201, "Endpoint", "The endpoint"),
			Responses: []string{"Conflict", "StorageFull"},
		}},
		{Method: "GET", Path: oneOperational, Access: rest.Organization, Scope: web.Read, Handler: operational(get), Doc: web.Doc{
			ID: "getOperationalEndpoint", Tag: "Operational webhooks", Summary: "Get an operational endpoint",
			Description: "Its secret and its headers have routes of their own.",
			Out:         web.Out(200, "Endpoint", "The endpoint"),
		}},
		{Method: "PUT", Path: oneOperational, Access: rest.Organization, Scope: web.Full, Handler: operational(replace), Doc: web.Doc{
			ID: "replaceOperationalEndpoint", Tag: "Operational webhooks", Summary: "Replace or create an operational endpoint",
			Description: "Absent fields get their defaults. Without a uid in the body, a uid in the path counts. A new endpoint is restricted if the path may " +
				"have named a restricted endpoint before.",
			In: "EndpointUpdate", Out: web.Out(200, "Endpoint", "The endpoint").Or(201, "Endpoint", "The endpoint"),
			Responses: []string{"Conflict", "StorageFull"},
		}},
		{Method: "DELETE", Path: oneOperational, Access: rest.Organization, Scope: web.Full, Handler: operational(remove), Doc: web.Doc{
			ID: "deleteOperationalEndpoint", Tag: "Operational webhooks", Summary: "Delete an operational endpoint",
			Description: "Its waiting messages are not sent.",
			Responses:   []string{"Done"},
		}},
		{Method: "GET", Path: oneOperational + "/secret", Access: rest.Organization, Scope: web.Full, Handler: operational(getSecret), Doc: web.Doc{
			ID: "getOperationalEndpointSecret", Tag: "Operational webhooks", Summary: "Get an operational endpoint's secret",
			Description: "The private key of an Ed25519 endpoint is never returned.",
			Out:         web.Out(200, "EndpointSecret", "The current key"),
		}},
		{Method: "POST", Path: oneOperational + "/secret/rotate", Access: rest.Organization, Scope: web.Full, Handler: operational(rotateSecret), Doc: web.Doc{
			ID: "rotateOperationalEndpointSecret", Tag: "Operational webhooks", Summary: "Rotate an operational endpoint's secret",
			Description: "Attempts are signed with the old secret too until its grace period ends. At most 10 old secrets can sign.",
			Params:      []string{"IdempotencyKey"}, OptionalIn: "Rotation", Responses: []string{"Done", "StorageFull"},
		}},
		{Method: "GET", Path: oneOperational + "/headers", Access: rest.Organization, Scope: web.Read, Handler: operational(getHeaders), Doc: web.Doc{
			ID: "getOperationalEndpointHeaders", Tag: "Operational webhooks", Summary: "Get an operational endpoint's headers",
			Description: "Credentials such as Authorization are only named, and without ViewEndpointSecret all headers.",
			Out:         web.Out(200, "EndpointHeaders", "The headers"),
		}},
		{Method: "PUT", Path: oneOperational + "/headers", Access: rest.Organization, Scope: web.Full, Handler: operational(replaceHeaders), Doc: web.Doc{
			ID: "replaceOperationalEndpointHeaders", Tag: "Operational webhooks", Summary: "Replace an operational endpoint's headers",
			Description: "Headers that are neither given nor listed in sensitive are removed, including credentials. An application's token leaves the headers whose values it cannot read.",
			In:          "HeadersIn", Responses: []string{"Done", "StorageFull"},
		}},
	})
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
