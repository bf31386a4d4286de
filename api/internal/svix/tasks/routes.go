// Package tasks handles the routes under /api/v1 that start, read and cancel background tasks. A
// task is a job of the engine that resends messages to one endpoint, or expunges an application's.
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
		{Method: "POST", Path: endpoint + "/recover", Access: rest.CreateAttempts, Scope: web.Support, Handler: recoverFailed, Flags: rest.DryRun},
		{Method: "POST", Path: endpoint + "/replay-missing", Access: rest.CreateAttempts, Scope: web.Support, Handler: replayMissing, Flags: rest.DryRun},
		{Method: "POST", Path: endpoint + "/bulk-replay", Access: rest.CreateAttempts, Scope: web.Support, Handler: bulkReplay, Flags: rest.DryRun},
		{Method: "POST", Path: "/app/{app}/msg/expunge-all-contents", Access: rest.Organization, Scope: web.Full, Handler: expungeAll},
		{Method: "GET", Path: "/background-task", Access: rest.ViewBase, Scope: web.Read, Handler: list},
		{Method: "GET", Path: task, Access: rest.ViewBase, Scope: web.Read, Handler: get},
		{Method: "POST", Path: task + "/cancel", Access: rest.CreateAttempts, Scope: web.Support, Handler: cancel},
	}
}
