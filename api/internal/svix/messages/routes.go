// Package messages handles the routes under /api/v1 that create, resend, read and poll messages
// and their attempts. Most of its tests are in cmd/harepost/internal/svixtest.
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

		batchFlags = rest.LargeBody | rest.OwnIdempotency | web.ParsedOnce
		batchRules = "A batch may have 10,000 messages and 16 MiB. One invalid message refuses it with 422, and overload with 503. The messages " +
			"are accepted in their order, and are durable before the response. A used eventId makes a duplicate. A crash or a change of leader " +
			"can leave a part stored; a repeat with the same Idempotency-Key or event ids stores the rest."
	)
	return append(pollRoutes(), []rest.Route{
		{Method: "POST", Path: app + "/msg", Access: rest.Organization, Scope: web.Send, Handler: create, Flags: rest.OwnLookup | rest.OwnIdempotency | web.ParsedOnce, Doc: web.Doc{
			ID: "createMessage", Tag: "Messages", Summary: "Create a message",
			Description: "When the response arrives, the message is stored with a delivery for each matching endpoint. It counts as one send against the " +
				"account's rate limit. Another message under a used Idempotency-Key gets 409.",
			Params: []string{"WithContent", "IdempotencyKey"}, In: "MessageIn", Out: web.Out(202, "Message", "The message"),
			Responses: []string{"Conflict", "RateLimited", "StorageFull"},
		}},
		{Method: "POST", Path: app + "/msg/batch", Access: rest.Organization, Scope: web.Send, Handler: createBatch, Flags: batchFlags, Around: web.ReserveForwardedBatch, Doc: web.Doc{
			ID: "createMessageBatch", Tag: "Messages", Summary: "Create many messages for an application",
			Description: "Stores all messages or none, so every result has an id. A batch with more messages than the account may send in a minute gets " +
				"400 with limit_reached. " + batchRules,
			Params: []string{"IdempotencyKey"}, In: "MessageBatchIn", Out: web.Out(202, "MessageResults", "The id of each message"),
			Responses: []string{"Conflict", "RateLimited", "StorageFull"},
		}},
		{Method: "POST", Path: "/msg/batch", Access: rest.Organization, Scope: web.Send, Handler: createBatch, Flags: batchFlags, Around: web.ReserveForwardedBatch, Doc: web.Doc{
			ID: "createMessages", Tag: "Messages", Summary: "Create many messages for several applications",
			Description: "A message whose application is missing or has moved fails alone. The account's rate limit and a disk that fills refuse the " +
				"rest of the batch. So check each result. " + batchRules,
			Params: []string{"IdempotencyKey"}, In: "AppMessageBatchIn", Out: web.Out(202, "MessageResults", "The result of each message"),
			Responses: []string{"Conflict", "StorageFull"},
		}},
		{Method: "POST", Path: endpoint + "/send-example", Access: rest.Organization, Scope: web.Full, Handler: sendExample, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "sendExample", Tag: "Messages", Summary: "Send an example",
			Description: "Creates a message for this endpoint alone, whose filters apply. A disabled endpoint gets 400 with endpoint_disabled, and an event " +
				"type without that example 400 with invalid_scheme. The response has no content in payload.",
			Params: []string{"IdempotencyKey"}, In: "Example", Out: web.Out(200, "Message", "The message"),
			Responses: []string{"RateLimited", "StorageFull"},
		}},
		{Method: "POST", Path: endpoint + "/send-test", Access: rest.CreateAttempts, Scope: web.Full, Handler: newTester().send, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "sendTestEvent", Tag: "Messages", Summary: "Send a test event",
			Description: "Creates a message for this endpoint alone, whatever its filters. An application may send 10 in a row, and then one every 6 " +
				"seconds, within the account's rate limit. A disabled endpoint gets 400 with generic_error. The response has no content in payload.",
			Params: []string{"IdempotencyKey"}, In: "TestEvent", Out: web.Out(202, "Message", "The message"), Responses: []string{"StorageFull"},
		}},
		{Method: "POST", Path: message + "/endpoint/{endpoint}/resend", Access: rest.CreateAttempts, Scope: web.Support, Handler: resend, Doc: web.Doc{
			ID: "resendMessage", Tag: "Messages", Summary: "Replay a message",
			Description: "Queues one attempt, whatever the endpoint's filters. If it fails, the planned retries stay. A disabled endpoint gets 400 with " +
				"endpoint_disabled, and a payload that is gone 400 with missing_payload.",
			Params: []string{"IdempotencyKey"}, Out: web.Out(202, "Empty", "The attempt is queued."), Responses: []string{"StorageFull"},
		}},
		{Method: "DELETE", Path: message + "/content", Access: rest.Organization, Scope: web.Full, Handler: expungePayload, Doc: web.Doc{
			ID: "expungeMessage", Tag: "Messages", Summary: "Expunge a message's payload",
			Description: "Also erases the responses of its attempts, and drops its retries.",
			Responses:   []string{"Done"},
		}},
		{Method: "POST", Path: app + "/msg/bulk-expunge", Access: rest.Organization, Scope: web.Full, Handler: expungePayloads, Doc: web.Doc{
			ID: "expungeMessages", Tag: "Messages", Summary: "Expunge the payloads of several messages",
			Description: "Does what expungeMessage does, for one message after another. After a failure, some may be expunged: repeat the request.",
			Params:      []string{"IdempotencyKey"}, In: "BulkExpunge", Out: web.Out(200, "BulkExpungeResults", "The result for each id"),
		}},
		{Method: "DELETE", Path: message + "/attempt/{attempt}/content", Access: rest.Organization, Scope: web.Full, Handler: expungeResponse, Doc: web.Doc{
			ID: "expungeAttempt", Tag: "Attempts", Summary: "Expunge an attempt's response",
			Description: "The attempt itself stays.",
			Responses:   []string{"Done"},
		}},
		{Method: "GET", Path: endpoint + "/stats", Access: rest.ViewBase, Scope: web.Read, Handler: getStats, Doc: web.Doc{
			ID: "getEndpointStats", Tag: "Endpoints", Summary: "Count an endpoint's attempts",
			Description: "A period that is too long or ends in the future gets 400 with invalid_range.",
			Params:      []string{"Since", "Until", "StatsPeriod"}, Out: web.Out(200, "EndpointStats", "The counts"),
		}},
		{Method: "GET", Path: message + "/attempt/{attempt}", Access: rest.ViewBase, Scope: web.Read, Handler: getAttempt, Doc: web.Doc{
			ID: "getAttempt", Tag: "Attempts", Summary: "Get an attempt",
			Description: "It always has its response.",
			Out:         web.Out(200, "Attempt", "The attempt"),
		}},
		{Method: "GET", Path: message, Access: rest.ViewBase, Scope: web.Read, Handler: getMessage, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "getMessage", Tag: "Messages", Summary: "Get a message",
			Description: "A message outlasts its payload.",
			Params:      []string{"WithContent", "WithStatus"}, Out: web.Out(200, "Message", "The message"),
		}},
		{Method: "GET", Path: message + "/request", Access: rest.ViewBase, Scope: web.Read, Handler: getRequest, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "getMessageRequest", Tag: "Messages", Summary: "Get a message's exact request",
			Description: "Has its bytes, and for an inbox the provider's headers and query. A payload that is gone gets 400 with missing_payload.",
			Out:         web.Out(200, "MessageRequest", "The request"),
		}},
		{Method: "GET", Path: app + "/msg", Access: rest.ViewBase, Scope: web.Read, Handler: listMessages, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listMessages", Tag: "Messages", Summary: "List messages",
			Description: "The newest comes first. With status or payload, a page is a scan of at most 1,000 messages and 8 MiB of payloads, and may be " +
				"empty without being the last.",
			Params: listParams("WithStatus", "DeliveryStatus", "PayloadText"), Out: web.Out(200, "MessagePage", "Messages"),
		}},
		{Method: "GET", Path: endpoint + "/msg", Access: rest.ViewBase, Scope: web.Read, Handler: listMessagesOfEndpoint, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listEndpointMessages", Tag: "Messages", Summary: "List an endpoint's messages",
			Description: "The newest comes first.",
			Params:      listParams("Status"), Out: web.Out(200, "EndpointMessagePage", "Messages with their status"),
		}},
		{Method: "GET", Path: message + "/endpoint", Access: rest.ViewBase, Scope: web.Read, Handler: listDestinations, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listMessageEndpoints", Tag: "Messages", Summary: "List a message's endpoints",
			Description: "Has every endpoint at which the message has a delivery, including deleted ones, oldest first.",
			Params:      []string{"Limit", "Iterator", "WithSkipped"}, Out: web.Out(200, "MessageEndpointPage", "Endpoints with the message's status"),
		}},
		{Method: "GET", Path: app + "/attempt/endpoint/{endpoint}", Access: rest.ViewBase, Scope: web.Read, Handler: listAttemptsOfEndpoint, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listEndpointAttempts", Tag: "Attempts", Summary: "List an endpoint's attempts",
			Description: "The newest comes first.",
			Params:      listParams("Status", "StatusCodeClass", "WithMessage"), Out: web.Out(200, "AttemptPage", "Attempts"),
		}},
		{Method: "GET", Path: app + "/attempt/msg/{msg}", Access: rest.ViewBase, Scope: web.Read, Handler: listAttemptsOfMessage, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listMessageAttempts", Tag: "Attempts", Summary: "List a message's attempts",
			Description: "The newest comes first.",
			Params:      listParams("Status", "StatusCodeClass", "WithMessage", "AttemptEndpoint"), Out: web.Out(200, "AttemptPage", "Attempts"),
		}},

		// Old libraries use these paths.
		{Method: "GET", Path: message + "/attempt", Access: rest.ViewBase, Scope: web.Read, Handler: listAttemptsOfMessage, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listMessageAttemptsOld", Tag: "Attempts", Summary: "List a message's attempts", Deprecated: true,
			Description: "The older path of listMessageAttempts.",
			Params:      listParams("Status", "StatusCodeClass", "WithMessage", "AttemptEndpoint"), Out: web.Out(200, "AttemptPage", "Attempts"),
		}},
		{Method: "GET", Path: message + "/endpoint/{endpoint}/attempt", Access: rest.ViewBase, Scope: web.Read, Handler: listAttemptsOfMessage, Flags: rest.LargeResponse, Doc: web.Doc{
			ID: "listMessageEndpointAttempts", Tag: "Attempts", Summary: "List a message's attempts at an endpoint", Deprecated: true,
			Description: "The older form of listMessageAttempts with endpoint_id.",
			Params:      listParams("Status", "StatusCodeClass", "WithMessage"), Out: web.Out(200, "AttemptPage", "Attempts"),
		}},
	}...)
}

// listParams returns the parameters of every list of messages or attempts, and more.
func listParams(more ...string) []string {
	return append([]string{"Limit", "Iterator", "Before", "After", "EventTypes", "Channel", "Tag", "WithContent"}, more...)
}
