// Package messages handles the routes under /api/v1 that create, resend and read messages and
// their attempts.
package messages

import (
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
)

// Routes returns the routes of this package.
func Routes() []rest.Route {
	const (
		app      = "/app/{app}"
		message  = app + "/msg/{msg}"
		endpoint = app + "/endpoint/{endpoint}"
	)
	large := func(path string, h rest.Handler) rest.Route {
		return rest.Route{Method: "GET", Path: path, Access: rest.ViewBase, Scope: web.Read, Handler: h, Flags: rest.LargeResponse}
	}
	return []rest.Route{
		{Method: "POST", Path: app + "/msg", Access: rest.Organization, Scope: web.Send, Handler: create, Flags: rest.OwnLookup | rest.OwnIdempotency},
		{Method: "POST", Path: endpoint + "/send-example", Access: rest.Organization, Scope: web.Full, Handler: sendExample},
		{Method: "POST", Path: endpoint + "/send-test", Access: rest.CreateAttempts, Scope: web.Full, Handler: newTester().send},
		{Method: "POST", Path: message + "/endpoint/{endpoint}/resend", Access: rest.CreateAttempts, Scope: web.Support, Handler: resend},
		{Method: "DELETE", Path: message + "/content", Access: rest.Organization, Scope: web.Full, Handler: expungePayload},
		{Method: "DELETE", Path: message + "/attempt/{attempt}/content", Access: rest.Organization, Scope: web.Full, Handler: expungeResponse},
		{Method: "GET", Path: endpoint + "/stats", Access: rest.ViewBase, Scope: web.Read, Handler: getStats},
		{Method: "GET", Path: message + "/attempt/{attempt}", Access: rest.ViewBase, Scope: web.Read, Handler: getAttempt},
		large(message, getMessage),
		large(app+"/msg", listMessages),
		large(endpoint+"/msg", listMessagesOfEndpoint),
		large(message+"/endpoint", listDestinations),
		large(app+"/attempt/endpoint/{endpoint}", listAttemptsOfEndpoint),
		large(app+"/attempt/msg/{msg}", listAttemptsOfMessage),

		// Old libraries use these paths.
		large(message+"/attempt", listAttemptsOfMessage),
		large(message+"/endpoint/{endpoint}/attempt", listAttemptsOfMessage),
	}
}
