// Package tasks handles the routes under /api/v1 that start, read and cancel background tasks. A task
// is a job of the engine that either resends messages to one endpoint or expunges the messages of an
// application. Its tests are in cmd/harepost/internal/svixtest.
package tasks

import (
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
)

// Routes returns the routes of this package.
func Routes() []rest.Route {
	const (
		endpoint = "/app/{app}/endpoint/{endpoint}"
		task     = "/background-task/{task}"
	)
	return []rest.Route{
		{Method: "POST", Path: endpoint + "/recover", Access: rest.CreateAttempts, Scope: web.Support, Handler: recoverFailed, Flags: web.DryRun, Doc: web.Doc{
			ID: "recoverMessages", Tag: "Tasks", Summary: "Replay failed messages",
			Description: "Selects the messages that have a failed attempt in the period and have never arrived at the endpoint, even if a retry is planned. Test events " +
				"and canceled messages are left out. The period may be 14 days long. A disabled endpoint gets 400 with endpoint_disabled.",
			Params: []string{"DryRun", "DryRunIterator", "IdempotencyKey"}, In: "Period",
			Out: web.Out(200, "DryRun", "The count of a dry run").Or(202, "Recovery", "The task"), Responses: []string{"StorageFull"},
		}},
		{Method: "POST", Path: endpoint + "/replay-missing", Access: rest.CreateAttempts, Scope: web.Support, Handler: replayMissing, Flags: web.DryRun, Doc: web.Doc{
			ID: "replayMissingMessages", Tag: "Tasks", Summary: "Send missed messages",
			Description: "Selects the messages of the period that pass the endpoint's filters, and have neither an attempt nor a pending delivery there. A " +
				"disabled endpoint gets 400 with endpoint_disabled, and since after until 400 with invalid_range.",
			Params: []string{"DryRun", "DryRunIterator", "IdempotencyKey"}, In: "MissingReplay",
			Out: web.Out(200, "DryRun", "The count of a dry run").Or(202, "Task", "The task"), Responses: []string{"StorageFull"},
		}},
		{Method: "POST", Path: endpoint + "/bulk-replay", Access: rest.CreateAttempts, Scope: web.Support, Handler: bulkReplay, Flags: web.DryRun, Doc: web.Doc{
			ID: "replayMessages", Tag: "Tasks", Summary: "Replay messages",
			Description: "Selects the messages of the period that have an attempt at the endpoint. A disabled endpoint gets 400 with endpoint_disabled, and " +
				"since after until 400 with invalid_range.",
			Params: []string{"DryRun", "DryRunIterator", "IdempotencyKey"}, In: "BulkReplay",
			Out: web.Out(200, "DryRun", "The count of a dry run").Or(202, "Task", "The task"), Responses: []string{"StorageFull"},
		}},
		{Method: "POST", Path: "/app/{app}/msg/expunge-all-contents", Access: rest.Organization, Scope: web.Full, Handler: expungeAll, Doc: web.Doc{
			ID: "expungeAllMessages", Tag: "Tasks", Summary: "Expunge all messages",
			Description: "Erases the payloads and responses of the messages accepted so far, and cancels their pending deliveries. Only a key with the " +
				"scope full can cancel the task, and an application's token does not see it.",
			Params: []string{"IdempotencyKey"}, Out: web.Out(202, "Task", "The task"),
		}},
		{Method: "GET", Path: "/background-task", Access: rest.ViewBase, Scope: web.Read, Handler: list, Doc: web.Doc{
			ID: "listTasks", Tag: "Tasks", Summary: "List tasks",
			Description: "The newest comes first by default. An application's token sees only the tasks of its application.",
			Params:      []string{"Limit", "Iterator", "Order", "TaskStatus", "TaskKind", "TaskEndpoint"}, Out: web.Out(200, "TaskPage", "Tasks"),
		}},
		{Method: "GET", Path: task, Access: rest.ViewBase, Scope: web.Read, Handler: get, Doc: web.Doc{
			ID: "getTask", Tag: "Tasks", Summary: "Get a task",
			Description: "A task continues after a restart or a failover.",
			Out:         web.Out(200, "Task", "The task"),
		}},
		{Method: "POST", Path: task + "/cancel", Access: rest.CreateAttempts, Scope: web.Support, Handler: cancel, Doc: web.Doc{
			ID: "cancelTask", Tag: "Tasks", Summary: "Cancel a task",
			Description: "Messages that it has already queued are still sent. A task that has ended stays as it is.",
			Params:      []string{"IdempotencyKey"}, Out: web.Out(200, "Task", "The task"),
		}},
	}
}
