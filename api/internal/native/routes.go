package native

import (
	"slices"

	"github.com/harepost/harepost/api/internal/source"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/audit"
)

// routes returns all routes of /v1.
func (h *Handlers) routes() []web.Route {
	return slices.Concat(
		h.sendRoutes(), h.deliveryRoutes(), h.deadLetterRoutes(), h.jobRoutes(), h.scheduleRoutes(),
		h.domainRoutes(), h.destinationRoutes(), h.queueRoutes(), h.keyAndSecretRoutes(), h.credentialRoutes(),
		h.overviewRoutes(), h.accountRoutes(), h.sourceRoutes(), h.operatorTokenRoutes(), h.sessionRoutes(),
	)
}

func (h *Handlers) sendRoutes() []web.Route {
	return []web.Route{
		{Method: "POST", Path: sendPath, Access: Account, Scope: web.Send, Handle: h.send, Flags: web.ParsedOnce, Doc: web.Doc{
			ID: "send", Tag: "Deliveries", Summary: "Queue a request for delivery",
			Description: "Responds as soon as the send is on disk, without waiting for an attempt. A send that is repeated with its idempotency key within " +
				"24 h is not queued again.",
			Params: []string{"IdempotencyHeader"}, In: "Send", Out: web.Out(202, "Receipt", "Accepted: the send is durable. It is not delivered yet."),
			Responses: []string{"Forbidden", "OriginalEnded", "RateLimited", "StorageFull"},
		}},
		{Method: "POST", Path: batchPath, Access: Account, Scope: web.Send, Handle: h.sendBatch, Around: web.ReserveForwardedBatch, Doc: web.Doc{
			ID: "sendBatch", Tag: "Deliveries", Summary: "Queue many requests for delivery",
			Description: "Accepts up to 10,000 sends and 16 MiB, as a JSON array or as one send per line. A refused send does not affect the others. All " +
				"accepted sends are durable before the response. An overloaded server lets a batch wait for up to five seconds, and then refuses all of it " +
				"with 503, so that you can repeat the request. After a 202, repeat only the refused sends. If every send is refused permanently, the response is 400, " +
				"with the same `results`.",
			In: "Batch", Out: web.Out(202, "BatchResults", "The result of each send, in request order."), Responses: []string{"BatchRefused", "Suspended"},
		}},
		{Method: "GET", Path: "/v1/default-policy", Access: Account, Scope: web.Read, Handle: h.getDefaultPolicy, Doc: web.Doc{
			ID: "getDefaultPolicy", Tag: "Deliveries", Summary: "Read the default policy",
			Description: "Returns the policy that the account's sends start from: its own, or else the server's. A send's `delivery` overrides it field by field.",
			Out:         web.Out(200, "DefaultPolicy", "The policy"),
		}},
		{Method: "PATCH", Path: "/v1/default-policy", Access: Account, Scope: web.Full, Handle: h.changeDefaultPolicy, Doc: web.Doc{
			ID: "changeDefaultPolicy", Tag: "Deliveries", Summary: "Change the default policy",
			Description: "Omitted and null fields keep their values. The policy stores only the fields that it has named. `attempts_source` or `timeout_source` with the value `server` returns that field to the server's default. Deliveries keep the policy with which they were accepted.",
			In:          "Policy", Out: web.Out(200, "DefaultPolicy", "The changed policy"), Responses: []string{"UpgradeNodes"},
		}},
		{Method: "DELETE", Path: "/v1/default-policy", Access: Account, Scope: web.Full, Handle: h.deleteDefaultPolicy, Doc: web.Doc{
			ID: "deleteDefaultPolicy", Tag: "Deliveries", Summary: "Delete the default policy",
			Description: "Later sends start from the server's default.",
			Out:         web.Out(204, "", "The account has no policy of its own."),
		}},
	}
}

func (h *Handlers) deliveryRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/deliveries", Access: Account, Scope: web.Read, Handle: h.ListDeliveries, Flags: AcrossAccounts, Doc: web.Doc{
			ID: "listDeliveries", Tag: "Deliveries", Summary: "List deliveries, newest first",
			Description: "Lists the account's retained deliveries that match all given filters. " + boundedScan,
			Params:      withFilters("Limit", "Cursor", "Status"), Out: web.Out(200, "DeliveryPage", "A page of results"),
		}},
		{Method: "GET", Path: "/v1/deliveries/export", Access: Account, Scope: web.Read, Handle: h.exportDeliveries, Outer: web.InParts, Flags: web.LargeResponse, Doc: web.Doc{
			ID: "exportDeliveries", Tag: "Deliveries", Summary: "Export the deliveries that have ended",
			Description: "Streams the stored deliveries that have ended in a period and match all given filters, one JSON object per line, in the order " +
				"of their ids. Periods that meet miss no delivery and share none. If the export fails after its first line, its last line is an error, " +
				"or is incomplete, and the response lacks its last chunk. That includes a period of which retention or the size limit has deleted a part. " +
				"The audit trail records an export with `include=payload`.",
			Params:    withFilters("EndedSince", "EndedUntil", "ExportCursor", "IncludePayload", "Status"),
			Responses: []string{"Export", "ExportIncomplete", "Forbidden", "UpgradeNodes"},
		}},
		{Method: "GET", Path: "/v1/deliveries/{id}", Access: Account, Scope: web.Read, Handle: h.GetDelivery, Doc: web.Doc{
			ID: "getDelivery", Tag: "Deliveries", Summary: "Get a delivery with its attempts",
			Description: "A delivery can be read as soon as its send has returned 202.",
			Params:      []string{"IncludePayload"}, Out: web.Out(200, "Delivery", "The delivery"),
		}},
		{Method: "PATCH", Path: "/v1/deliveries/{id}", Access: Account, Scope: web.Support, Handle: h.changeDelivery, Doc: web.Doc{
			ID: "changeDelivery", Tag: "Dead letters and control", Summary: "Change a pending delivery",
			Description: "Changes the time of its next attempt, its target, headers, policy or expiry. More than the time needs the scope full, and a " +
				"target or headers also a key that may read payloads. Of a message's delivery only the time can change. An attempt in flight " +
				"continues unchanged; if it fails, the next has the changes.",
			In: "Change", Out: web.Out(200, "Delivery", "The changed delivery"), Responses: []string{"Forbidden", "Unchangeable", "StorageFull"},
		}},
		{Method: "POST", Path: "/v1/deliveries/{id}/run", Access: Account, Scope: web.Support, Handle: h.runDelivery, Doc: web.Doc{
			ID: "runDelivery", Tag: "Dead letters and control", Summary: "Attempt a pending delivery now",
			Params: []string{repeatKey},
			Description: "Makes the next attempt due, and ends its destination's wait for a probe or a Retry-After. A pause, a rate, a queue or an ordering " +
				"key can still delay it. An attempt in flight counts as this one. No request body is required.",
			OptionalIn: "Run", Out: web.Out(202, "Delivery", "The delivery is due."), Responses: []string{"Unchangeable"},
		}},
		{Method: "POST", Path: "/v1/deliveries/change", Access: Account, Scope: web.Support, Handle: h.changeDeliveries, Flags: web.DryRun, Doc: web.Doc{
			ID: "changeDeliveries", Tag: "Dead letters and control", Summary: "Change pending deliveries by filter",
			Params: []string{repeatKey},
			Description: "Starts a job that changes every queued or retrying delivery that matches the filter, and with replay also the dead letters. It " +
				"skips the deliveries that the change does not fit. The scopes are the same as for one delivery.",
			In:        "BulkChange",
			Out:       web.Out(200, "DryRun", "With dry_run: how many deliveries match, and how many would be skipped.").Or(202, "Job", "The job has started. It resumes after a restart."),
			Responses: []string{"Forbidden", "TooManyJobs", "UpgradeNodes", "StorageFull"},
		}},
		{Method: "POST", Path: "/v1/deliveries/cancel", Access: Account, Scope: web.Full, Handle: h.CancelDeliveries, Flags: web.DryRun, Doc: web.Doc{
			ID: "cancelDeliveries", Tag: "Dead letters and control", Summary: "Cancel pending deliveries by filter",
			Params:      []string{repeatKey},
			Description: "Starts a job that cancels every queued or retrying delivery that matches the filter.",
			In:          "Bulk",
			Out:         web.Out(200, "DryRun", "With dry_run: the number of matching deliveries.").Or(202, "Job", "The job has started. It resumes after a restart."),
			Responses:   []string{"TooManyJobs"},
		}},
		{Method: "POST", Path: "/v1/deliveries/{id}/cancel", Access: Account, Scope: web.Full, Handle: h.CancelDelivery, Doc: web.Doc{
			ID: "cancelDelivery", Tag: "Dead letters and control", Summary: "Cancel a pending delivery",
			Params:      []string{repeatKey},
			Description: "Stops further attempts. No request body is required.",
			OptionalIn:  "Nothing", Out: web.Out(200, "Delivery", "The delivery is canceled. An attempt in flight runs to its end and is not retried."),
			Responses: []string{"Finished"},
		}},
		{Method: "POST", Path: "/v1/deliveries/{id}/replay", Access: Account, Scope: web.Support, Handle: h.ReplayDelivery, Doc: web.Doc{
			ID: "replayDelivery", Tag: "Dead letters and control", Summary: "Replay a finished delivery",
			Params:      []string{repeatKey},
			Description: "Works for any final status, as long as the payload is still retained. No request body is required.",
			OptionalIn:  "Nothing",
			Out:         web.Out(202, "Delivery", "The delivery is retrying, with a fresh attempt budget. Attempt numbers continue from the last attempt."),
			Responses:   []string{"Suspended", "Pending", "StorageFull"},
		}},
	}
}

func (h *Handlers) deadLetterRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/dead-letters", Access: Account, Scope: web.Read, Handle: h.ListDeadLetters, Flags: AcrossAccounts, Doc: web.Doc{
			ID: "listDeadLetters", Tag: "Dead letters and control", Summary: "List dead letters, newest first",
			Description: "Lists deliveries with the status `dead_letter` or `rejected`. By default, those of sends are kept with their payloads until they are replayed or purged. " + boundedScan,
			Params:      withFilters("Limit", "Cursor", "DeadStatus"), Out: web.Out(200, "DeliveryPage", "A page of results"),
		}},
		{Method: "DELETE", Path: "/v1/dead-letters", Access: Account, Scope: web.Full, Handle: h.PurgeDeadLetters, Flags: web.DryRun, Doc: web.Doc{
			ID: "purgeDeadLetters", Tag: "Dead letters and control", Summary: "Remove dead letters by filter",
			Description: "Requires either a filter or `all=true`. To prevent accidental purges, an unknown, empty or repeated parameter returns 400, and so " +
				"does a request body.",
			Params:    withFilters("DeadStatus", "PurgeAll", "PurgeDryRun", "PurgeAsOf", "PurgeRate"),
			Out:       web.Out(200, "DryRun", "With dry_run: the number of matching deliveries.").Or(202, "Job", "The job has started. It resumes after a restart."),
			Responses: []string{"TooManyJobs"},
		}},
		{Method: "POST", Path: "/v1/dead-letters/replay", Access: Account, Scope: web.Support, Handle: h.ReplayDeadLetters, Flags: web.DryRun, Doc: web.Doc{
			ID: "replayDeadLetters", Tag: "Dead letters and control", Summary: "Replay dead letters by filter",
			Params:      []string{repeatKey},
			Description: "Starts a job that requeues every matching dead letter, as POST /v1/deliveries/{id}/replay does for a single delivery.",
			In:          "Bulk",
			Out:         web.Out(200, "DryRun", "With dry_run: the number of matching deliveries.").Or(202, "Job", "The job has started. It resumes after a restart."),
			Responses:   []string{"Suspended", "TooManyJobs", "UpgradeNodes", "StorageFull"},
		}},
		{Method: "GET", Path: "/v1/failures", Access: Account, Scope: web.Read, Handle: h.ListFailures, Flags: AcrossAccounts, Doc: web.Doc{
			ID: "listFailures", Tag: "Dead letters and control", Summary: "Group failures by destination and cause",
			Description: "Groups dead letters and retrying deliveries by destination, and by the error code and HTTP status of their last attempt. A page " +
				"examines up to 10,000 of them, newest first. A group can recur on later pages; add its counts. A group's `filter` selects exactly " +
				"its deliveries on all pages, in a list or a bulk operation.",
			Params: withFilters("Cursor", "FailureStatus"), Out: web.Out(200, "FailurePage", "A page of groups"),
		}},
	}
}

func (h *Handlers) jobRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/replays", Access: Account, Scope: web.Read, Handle: h.ListReplays, Doc: web.Doc{
			ID: "listReplays", Tag: "Dead letters and control", Summary: "List replays, newest first",
			Description: "Lists only the jobs that replay dead letters.",
			Out:         web.Out(200, "JobList", "The retained jobs"),
		}},
		{Method: "GET", Path: "/v1/replays/{id}", Access: Account, Scope: web.Read, Handle: h.GetReplay, Doc: web.Doc{
			ID: "getReplay", Tag: "Dead letters and control", Summary: "Get a replay",
			Description: "Like GET /v1/jobs/{id}, but only for replay jobs.",
			Out:         web.Out(200, "Job", "The replay"),
		}},
		{Method: "POST", Path: "/v1/replays/{id}/cancel", Access: Account, Scope: web.Support, Handle: h.CancelReplay, Doc: web.Doc{
			ID: "cancelReplay", Tag: "Dead letters and control", Summary: "Stop a replay",
			Params:      []string{repeatKey},
			Description: "Like POST /v1/jobs/{id}/cancel, but only for replay jobs. No request body is required.",
			OptionalIn:  "Nothing", Out: web.Out(200, "Job", "The job is stopped. Its earlier changes are not undone."), Responses: []string{"Finished"},
		}},
		{Method: "GET", Path: "/v1/jobs", Access: Account, Scope: web.Read, Handle: h.ListJobs, Doc: web.Doc{
			ID: "listJobs", Tag: "Dead letters and control", Summary: "List jobs, newest first",
			Description: "Returns running and recently finished jobs in a single page of at most 100.",
			Out:         web.Out(200, "JobList", "The retained jobs"),
		}},
		{Method: "GET", Path: "/v1/jobs/{id}", Access: Account, Scope: web.Read, Handle: h.GetJob, Doc: web.Doc{
			ID: "getJob", Tag: "Dead letters and control", Summary: "Get a job",
			Description: "Returns the job's status and progress.",
			Out:         web.Out(200, "Job", "The job"),
		}},
		{Method: "POST", Path: "/v1/jobs/{id}/cancel", Access: Account, Scope: web.Support, Handle: h.CancelJob, Doc: web.Doc{
			ID: "cancelJob", Tag: "Dead letters and control", Summary: "Stop a job",
			Params:      []string{repeatKey},
			Description: "No request body is required.",
			OptionalIn:  "Nothing", Out: web.Out(200, "Job", "The job is stopped. Its earlier changes are not undone."), Responses: []string{"Finished"},
		}},
	}
}

func (h *Handlers) scheduleRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: schedulesPath, Access: Account, Scope: web.Read, Handle: h.listSchedules, Doc: web.Doc{
			ID: "listSchedules", Tag: "Schedules", Summary: "List schedules",
			Description: "Returns the account's schedules in the order of their ids. With key_id, a page can be short or empty although it is not the last.",
			Params:      []string{"Limit", "ScheduleCursor", "OfKey"}, Out: web.Out(200, "SchedulePage", "A page of schedules"),
		}},
		{Method: "POST", Path: schedulesPath, Access: Account, Scope: web.Full, Handle: h.createSchedule, Doc: web.Doc{
			ID: "createSchedule", Tag: "Schedules", Summary: "Create a schedule",
			Description: "The server chooses the id; to choose it yourself, use PUT.",
			Params:      []string{"ScheduleKey"},
			In:          "ScheduleRequest", Out: web.Out(201, "Schedule", "The schedule was created."),
			Responses: []string{"Forbidden", "StorageFull"},
		}},
		{Method: "GET", Path: schedulePath, Access: Account, Scope: web.Read, Handle: h.getSchedule, Doc: web.Doc{
			ID: "getSchedule", Tag: "Schedules", Summary: "Get a schedule",
			Description: "Returns the schedule with its next times and its recent runs.",
			Params:      []string{"IncludeSendPayload"}, Out: web.Out(200, "Schedule", "The schedule"),
		}},
		{Method: "PUT", Path: schedulePath, Access: Account, Scope: web.Full, Handle: h.putSchedule, Doc: web.Doc{
			ID: "putSchedule", Tag: "Schedules", Summary: "Create or replace a schedule",
			Description: "A replaced schedule keeps its runs, and stays paused unless the request has `paused`. A schedule that is written back as it was read keeps its body and headers.",
			In:          "ScheduleRequest", Out: web.Out(200, "Schedule", "The schedule was replaced.").Or(201, "Schedule", "The schedule was created."),
			Responses: []string{"Forbidden", "StorageFull"},
		}},
		{Method: "PATCH", Path: schedulePath, Access: Account, Scope: web.Full, Handle: h.changeSchedule, Doc: web.Doc{
			ID: "changeSchedule", Tag: "Schedules", Summary: "Change a schedule",
			Description: "Omitted and null fields keep their values. `send` replaces the whole send, and must give the body and headers if the old one has any. `send_change` changes its target, headers or " +
				"policy as for a delivery.",
			In: "ScheduleRequest", Out: web.Out(200, "Schedule", "The changed schedule"),
			Responses: []string{"Forbidden", "Unchangeable", "StorageFull"},
		}},
		{Method: "DELETE", Path: schedulePath, Access: Account, Scope: web.Full, Handle: h.deleteSchedule, Doc: web.Doc{
			ID: "deleteSchedule", Tag: "Schedules", Summary: "Delete a schedule",
			Description: "No run is made after the response. The deliveries of earlier runs stay.",
			Out:         web.Out(204, "", "The schedule was deleted."),
		}},
		{Method: "POST", Path: schedulePath + "/pause", Access: Account, Scope: web.Full, Handle: h.setSchedulePaused(true), Doc: web.Doc{
			ID: "pauseSchedule", Tag: "Schedules", Summary: "Pause a schedule",
			Description: "No planned run is made after the response. Pending deliveries of earlier runs continue.",
			OptionalIn:  "Nothing", Out: web.Out(200, "Schedule", "The paused schedule"),
		}},
		{Method: "POST", Path: schedulePath + "/resume", Access: Account, Scope: web.Full, Handle: h.setSchedulePaused(false), Doc: web.Doc{
			ID: "resumeSchedule", Tag: "Schedules", Summary: "Resume a schedule",
			Description: "The times of the pause are not made up.",
			OptionalIn:  "Nothing", Out: web.Out(200, "Schedule", "The resumed schedule"),
		}},
		{Method: "POST", Path: schedulePath + "/run", Access: Account, Scope: web.Support, Handle: h.runSchedule, Doc: web.Doc{
			ID: "runSchedule", Tag: "Schedules", Summary: "Run a schedule now",
			Params: []string{repeatKey},
			Description: "Makes a run besides the planned ones, also if the schedule is paused or its last run is pending. It needs the scope full, unless " +
				"the schedule has missed a run since its last one on request.",
			OptionalIn: "Nothing", Out: web.Out(202, "Receipt", "The run's delivery is durable."),
			Responses: []string{"Suspended", "RateLimited", "StorageFull"},
		}},
		{Method: "GET", Path: "/v1/schedule-preview", Access: Account, Scope: web.Read, Handle: h.previewSchedule, Doc: web.Doc{
			ID: "previewSchedule", Tag: "Schedules", Summary: "Preview the times of an expression",
			Description: "Checks an expression and returns it in words, with its next times, and with warnings where they may not be the intended ones. It stores nothing.",
			Params:      []string{"PreviewCron", "PreviewZone", "PreviewCount", "PreviewAfter"}, Out: web.Out(200, "SchedulePreview", "The next times"),
		}},
	}
}

func (h *Handlers) domainRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/domains", Access: Account, Scope: web.Read, Handle: h.ListDomains, Doc: web.Doc{
			ID: "listDomains", Tag: "Domains", Summary: "List destination domains",
			Description: "Returns a single page. An account has at most 1,000 domains.",
			Out:         web.Out(200, "DomainList", "The complete list"),
		}},
		{Method: "POST", Path: "/v1/domains", Access: Account, Scope: web.Full, Handle: h.AddDomain, Doc: web.Doc{
			ID: "addDomain", Tag: "Domains", Summary: "Add a destination domain",
			Description: "A domain covers its subdomains. Public suffixes, IP addresses and single-label names are refused. Adding a domain again returns " +
				"the same TXT record.",
			In:  "DomainName",
			Out: web.Out(200, "Domain", "The domain already exists, and its TXT record is unchanged.").Or(201, "Domain", "The domain was added. Publish the TXT record, then verify the domain."),
		}},
		{Method: "POST", Path: "/v1/domains/verify", Access: Account, Scope: web.Full, Handle: h.VerifyDomain, Doc: web.Doc{
			ID: "verifyDomain", Tag: "Domains", Summary: "Verify a domain",
			Description: "Looks up the domain's TXT record in DNS. Once verified, a domain stays verified.",
			In:          "DomainName", Out: web.Out(200, "DomainVerified", "The domain is verified."), Responses: []string{"DomainPending"},
		}},
		{Method: "GET", Path: "/v1/domains/{domain}", Access: Account, Scope: web.Read, Handle: h.GetDomain, Doc: web.Doc{
			ID: "getDomain", Tag: "Domains", Summary: "Get a domain",
			Description: "Returns the domain and the TXT record that verifies it.",
			Out:         web.Out(200, "Domain", "The domain"),
		}},
		{Method: "DELETE", Path: "/v1/domains/{domain}", Access: Account, Scope: web.Full, Handle: h.DeleteDomain, Doc: web.Doc{
			ID: "deleteDomain", Tag: "Domains", Summary: "Remove a domain",
			Description: "Pending deliveries to the domain are rejected at their next attempt.",
			Out:         web.Out(204, "", "The domain was removed. Later attempts to it are rejected."),
		}},
	}
}

func (h *Handlers) destinationRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/destinations", Access: Owner, Scope: web.Read, Handle: h.ListDestinations, Flags: AcrossAccounts, Doc: web.Doc{
			ID: "listDestinations", Tag: "Destinations", Summary: "List destinations",
			Description: "A destination is the account's traffic to one scheme, host and port, or with one flow key. It is listed while it has pending " +
				"deliveries or settings, and while the statistics have its traffic, which is up to a week. The order is unspecified unless sort is set.",
			Params: []string{"Limit", "DestinationCursor", "Host", "NamePrefix", "DestinationState", "DestinationSort", "DestinationURLs"},
			Out:    web.Out(200, "DestinationPage", "A page of destinations"),
		}},
		{Method: "GET", Path: "/v1/destinations/{host}", Access: Owner, Scope: web.Read, Handle: h.GetDestination, Doc: web.Doc{
			ID: "getDestination", Tag: "Destinations", Summary: "Get a destination",
			Description: "Returns all destinations of a host, or the destination of a flow.",
			Params:      []string{"DestinationPath", "DestinationURLs"},
			Out:         web.Out(200, "DestinationPage", "The matching destinations, sorted by name, in a single page"),
		}},
		{Method: "PATCH", Path: "/v1/destinations/{host}", Access: Owner, Scope: web.Full, Handle: h.ChangeDestination, Doc: web.Doc{
			ID: "changeDestination", Tag: "Destinations", Summary: "Limit a destination",
			Description: "Sets limits on all destinations that the path matches. A limit survives restarts, and sends cannot override it until you set it " +
				"to null. If no destination matches yet, the scheme defaults to https, or to http for port 80.",
			Params: []string{"DestinationPath"}, In: "DestinationChange", Out: web.Out(200, "DestinationPage", "The updated destinations"),
		}},
		{Method: "POST", Path: "/v1/destinations/{host}/pause", Access: Owner, Scope: web.Full, Handle: h.PauseDestination, Doc: web.Doc{
			ID: "pauseDestination", Tag: "Destinations", Summary: "Pause a destination",
			Description: "No attempts start until the destination is resumed. Sends are still accepted. No request body is required.",
			Params:      []string{"DestinationPath"}, OptionalIn: "Nothing", Out: web.Out(200, "DestinationPage", "The updated destinations"),
		}},
		{Method: "POST", Path: "/v1/destinations/{host}/resume", Access: Owner, Scope: web.Full, Handle: h.ResumeDestination, Doc: web.Doc{
			ID: "resumeDestination", Tag: "Destinations", Summary: "Resume a destination",
			Description: "Attempts resume and ramp up gradually. No request body is required.",
			Params:      []string{"DestinationPath"}, OptionalIn: "Nothing", Out: web.Out(200, "DestinationPage", "The updated destinations"),
		}},
	}
}

func (h *Handlers) queueRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/queues", Access: Account, Scope: web.Read, Handle: h.listQueues, Doc: web.Doc{
			ID: "listQueues", Tag: "Queues", Summary: "List queues",
			Description: "Returns a single page. An account has at most 1,000 queues.",
			Params:      []string{"OfKey"}, Out: web.Out(200, "QueueList", "The complete list"),
		}},
		{Method: "POST", Path: "/v1/queues", Access: Account, Scope: web.Full, Handle: h.createQueue, Doc: web.Doc{
			ID: "createQueue", Tag: "Queues", Summary: "Create a queue",
			Description: "A send creates its queue by itself, so this is needed only to choose the settings beforehand.",
			In:          "NewQueue", Out: web.Out(200, "Queue", "The queue existed, and has the given settings.").Or(201, "Queue", "The new queue"),
			Responses: []string{"StorageFull"},
		}},
		{Method: "GET", Path: "/v1/queues/{name}", Access: Account, Scope: web.Read, Handle: h.getQueue, Doc: web.Doc{
			ID: "getQueue", Tag: "Queues", Summary: "Get a queue",
			Description: "The lag is exact, and costs the same for any backlog.",
			Out:         web.Out(200, "Queue", "The queue"),
		}},
		{Method: "PATCH", Path: "/v1/queues/{name}", Access: Account, Scope: web.Full, Handle: h.changeQueue, Doc: web.Doc{
			ID: "changeQueue", Tag: "Queues", Summary: "Change a queue",
			Description: "A lower parallelism takes effect as the active deliveries finish.",
			In:          "QueueChange", Out: web.Out(200, "Queue", "The queue"),
		}},
		{Method: "DELETE", Path: "/v1/queues/{name}", Access: Account, Scope: web.Full, Handle: h.deleteQueue, Doc: web.Doc{
			ID: "deleteQueue", Tag: "Queues", Summary: "Delete a queue",
			Description: "With cancel, a job cancels the pending deliveries first, and continues if the call is interrupted. Finished deliveries are kept. " +
				"A later send or replay creates the queue again, with the default settings.",
			Params: []string{"QueueCancel", "QueueAsOf"}, Out: web.Out(200, "QueueDeleted", "The queue was deleted."), Responses: []string{"QueueNotEmpty"},
		}},
		{Method: "POST", Path: "/v1/queues/{name}/pause", Access: Account, Scope: web.Full, Handle: h.pauseQueue(true), Doc: web.Doc{
			ID: "pauseQueue", Tag: "Queues", Summary: "Pause a queue",
			Description: "No attempts start until the queue is resumed, not even retries. Sends are still accepted. No request body is required.",
			OptionalIn:  "Nothing", Out: web.Out(200, "Queue", "The queue"),
		}},
		{Method: "POST", Path: "/v1/queues/{name}/resume", Access: Account, Scope: web.Full, Handle: h.pauseQueue(false), Doc: web.Doc{
			ID: "resumeQueue", Tag: "Queues", Summary: "Resume a queue",
			Description: "Its deliveries continue in their order. No request body is required.",
			OptionalIn:  "Nothing", Out: web.Out(200, "Queue", "The queue"),
		}},
	}
}

func (h *Handlers) keyAndSecretRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/keys", Access: Account, Scope: web.Full, Handle: h.ListKeys, Doc: web.Doc{
			ID: "listKeys", Tag: "Keys and secrets", Summary: "List API keys",
			Description: "Returns a single page. An account has at most 100 keys. Only the first characters of each key are shown.",
			Out:         web.Out(200, "KeyList", "The complete list"),
		}},
		{Method: "POST", Path: "/v1/keys", Access: Account, Scope: web.Full, Handle: h.CreateKey, Doc: web.Doc{
			ID: "createKey", Tag: "Keys and secrets", Summary: "Create an API key",
			Params: []string{repeatKey},
			Description: "The key appears only in this response. No request body is required. It inherits the expiry and the limit on payload access of the key " +
				"that creates it, and cannot exceed them.",
			OptionalIn: "KeyRequest", Out: web.Out(201, "NewKey", "The key, which is shown only once"), NoStore: true,
		}},
		{Method: "DELETE", Path: "/v1/keys/{id}", Access: Account, Scope: web.Full, Handle: h.DeleteKey, Doc: web.Doc{
			ID: "deleteKey", Tag: "Keys and secrets", Summary: "Revoke an API key",
			Description: "A key may revoke itself.",
			Params:      []string{"ForceRevoke"}, Out: web.Out(204, "", "The key is revoked. Further requests with it return 401."),
			Responses: []string{"LastKey"},
		}},
		{Method: "GET", Path: "/v1/signing-secret", Access: Account, Scope: web.Full, Handle: h.GetSigningSecret, Doc: web.Doc{
			ID: "getSigningSecret", Tag: "Keys and secrets", Summary: "Read the signing secret",
			Description: "Returns the newest secret, which receivers use to verify signatures.",
			Out:         web.Out(200, "SigningSecret", "The secret"), NoStore: true,
		}},
		{Method: "PUT", Path: "/v1/signing-secret", Access: Account, Scope: web.Full, Handle: h.setSigningSecret, Doc: web.Doc{
			ID: "setSigningSecret", Tag: "Keys and secrets", Summary: "Set the signing secret",
			Description: "A rotation to a secret of your choice, so that several servers sign alike. Repeating it changes nothing, except that a shorter " +
				"overlap ends the previous secrets sooner.",
			In: "SecretSet", Out: web.Out(200, "Rotation", "The new secret"), NoStore: true,
		}},
		{Method: "POST", Path: "/v1/signing-secret/rotate", Access: Account, Scope: web.Full, Handle: h.RotateSigningSecret, Doc: web.Doc{
			ID: "rotateSigningSecret", Tag: "Keys and secrets", Summary: "Rotate the signing secret",
			Params:      []string{repeatKey},
			Description: "An account has at most 4 live secrets. A rotation that would exceed this returns 400.",
			OptionalIn:  "SecretRotate", Out: web.Out(200, "Rotation", "The new secret"), NoStore: true,
		}},
		{Method: "GET", Path: "/v1/signature-format", Access: Account, Scope: web.Read, Handle: h.getSignatureFormat, Doc: web.Doc{
			ID: "getSignatureFormat", Tag: "Keys and secrets", Summary: "Get the account's own signature format",
			Description: "Responds 404 if the account has none.",
			Out:         web.Out(200, "SignatureFormat", "The format"),
		}},
		{Method: "PUT", Path: "/v1/signature-format", Access: Account, Scope: web.Full, Handle: h.putSignatureFormat, Doc: web.Doc{
			ID: "putSignatureFormat", Tag: "Keys and secrets", Summary: "Set the account's own signature format",
			Description: "The next attempts of messages and of signed sends carry it.",
			In:          "SignatureFormatRequest", Out: web.Out(200, "SignatureFormat", "The format"), Responses: []string{"StorageFull"},
		}},
		{Method: "DELETE", Path: "/v1/signature-format", Access: Account, Scope: web.Full, Handle: h.deleteSignatureFormat, Doc: web.Doc{
			ID: "deleteSignatureFormat", Tag: "Keys and secrets", Summary: "Remove the account's own signature format",
			Description: "Its secret is deleted. Endpoints keep theirs.",
			Out:         web.Out(204, "", "The format was removed."),
		}},
	}
}

func (h *Handlers) credentialRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/credentials", Access: Account, Scope: web.Read, Handle: h.listCredentials, Flags: web.LargeResponse, Doc: web.Doc{
			ID: "listCredentials", Tag: "Credentials", Summary: "List credentials",
			Description: "Secrets and private keys are left out.",
			Params:      []string{"Limit", "CredentialCursor"}, Out: web.Out(200, "CredentialPage", "One page"),
		}},
		{Method: "GET", Path: credentialPath, Access: Account, Scope: web.Read, Handle: h.getCredential, Doc: web.Doc{
			ID: "getCredential", Tag: "Credentials", Summary: "Get a credential",
			Description: "Secrets and private keys are left out.",
			Out:         web.Out(200, "Credential", "The credential"),
		}},
		{Method: "PUT", Path: credentialPath, Access: Account, Scope: web.Full, Handle: h.putCredential, Doc: web.Doc{
			ID: "putCredential", Tag: "Credentials", Summary: "Create or replace a credential",
			Description: "Replaces all of it, so that adding an origin needs its secrets. The next attempts of pending sends use it.",
			In:          "CredentialRequest",
			Out:         web.Out(200, "Credential", "The credential was replaced.").Or(201, "Credential", "The credential was created."),
			Responses:   []string{"Forbidden", "StorageFull"},
		}},
		{Method: "DELETE", Path: credentialPath, Access: Account, Scope: web.Full, Handle: h.deleteCredential, Doc: web.Doc{
			ID: "deleteCredential", Tag: "Credentials", Summary: "Delete a credential",
			Description: "The attempts of pending sends that name it fail with credential_error, and are retried.",
			Out:         web.Out(204, "", "The credential was deleted."),
		}},
		{Method: "GET", Path: "/v1/certificates", Access: Overview, Scope: web.Read, Handle: h.listCertificates, Doc: web.Doc{
			ID: "listCertificates", Tag: "Credentials", Summary: "List the certificates that expire soon",
			Description: "Covers stored credentials and endpoints, and includes expired certificates. With the admin token and no account_id, it covers all accounts.",
			Params:      []string{"WithinDays", "Limit"}, Out: web.Out(200, "ExpiringCertificates", "The certificates"),
		}},
	}
}

func (h *Handlers) overviewRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/conditions", Access: Overview, Scope: web.Read, Handle: h.listConditions, Flags: web.LargeResponse, Doc: web.Doc{
			ID: "listConditions", Tag: "Deliveries", Summary: "List what is wrong",
			Description: "Returns the account's conditions, and those of the server that delay every account. The operator gets all, or with account_id the " +
				"server's and one account's.",
			Params: []string{"ConditionKind", "ConditionApps", "ConditionLimit"}, Out: web.Out(200, "Conditions", "The conditions"),
		}},
		{Method: "GET", Path: "/v1/search", Access: Overview, Scope: web.Read, Handle: h.search, Doc: web.Doc{
			ID: "search", Tag: "Deliveries", Summary: "Search",
			Description: "Finds objects by id, uid, name, event id, tag, URL or host, in any case. Names and URLs also match in part. Without an exact hit, " +
				"it also finds deliveries by idempotency key, ordering key, label or trace id, sends by a part of their URL that has a slash, " +
				"and a source's message by its key. For the " +
				"operator, it finds the refused and waiting requests of sources by the same. A customer's name beside an event id or tag finds " +
				"that customer's message. With the admin token and no account_id, it covers all accounts. It shows only what the caller can read " +
				"elsewhere.",
			Params: []string{"SearchText", "SearchApp", "SearchKind", "SearchCursor", "Limit"}, Out: web.Out(200, "SearchResult", "The best hits"),
		}},
		{Method: "GET", Path: "/v1/top/applications", Access: Overview, Scope: web.Read, Handle: h.listBusiestApps, Doc: web.Doc{
			ID: "listTopApplications", Tag: "Deliveries", Summary: "List the applications with the most messages",
			Description: "Ranks applications by their messages of the last 24 hours. With the admin token and no account_id, it covers all accounts.",
			Params:      []string{"Limit"}, Out: web.Out(200, "TopApplications", "The ranking"),
		}},
		{Method: "GET", Path: "/v1/top/failing-endpoints", Access: Overview, Scope: web.Read, Handle: h.listFailingEndpoints, Doc: web.Doc{
			ID: "listFailingEndpoints", Tag: "Deliveries", Summary: "List the endpoints that fail most",
			Description: "Lists the endpoints that are failing, and then others that have failed in the last 24 hours. Each part begins with the most " +
				"failed attempts. With the admin token and no account_id, it covers all accounts.",
			Params: []string{"Limit", "AllFailing", "FailingCursor"}, Out: web.Out(200, "FailingEndpoints", "The ranking"),
		}},
		{Method: "GET", Path: "/v1/audit", Access: Overview, Scope: web.Read, Handle: h.listAudit, Doc: web.Doc{
			ID: "listAudit", Tag: "Keys and secrets", Summary: "List the audit trail",
			Description: auditDescription,
			Params:      []string{"AuditAction", "AuditActor", "AuditObject", "Since", "Until", "Limit", "AuditCursor"},
			Out:         web.Out(200, "AuditPage", "A page of results"),
		}},
	}
}

func (h *Handlers) accountRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/accounts", Access: Signup, Scope: web.Read, Handle: h.ListAccounts, Doc: web.Doc{
			ID: "listAccounts", Tag: "Accounts", Summary: "List accounts",
			Description: "Returns a page of accounts, sorted by account_id.",
			Params:      []string{"Limit", "AccountCursor"}, Out: web.Out(200, "AccountPage", "A page of results"),
		}},
		{Method: "POST", Path: "/v1/accounts", Access: Signup, Scope: web.Full, Handle: h.CreateAccount, Doc: web.Doc{
			ID: "createAccount", Tag: "Accounts", Summary: "Create an account",
			Params:      []string{repeatKey},
			Description: "Requires the admin token, unless the server was started with open sign-up. The API key appears only in this response.",
			In:          "AccountName", Out: web.Out(201, "NewAccount", "The account and its API key, which is shown only once"), NoStore: true,
			Responses: []string{"SignupClosed", "NameInUse"},
		}},
		{Method: "GET", Path: "/v1/accounts/{id}", Access: Admin, Scope: web.Read, Handle: h.GetAccount, Doc: web.Doc{
			ID: "getAccount", Tag: "Accounts", Summary: "Get an account",
			Description: "Returns the account's name, rate limit and suspension status.",
			Out:         web.Out(200, "Account", "The account"),
		}},
		{Method: "PATCH", Path: "/v1/accounts/{id}", Access: Admin, Scope: web.Full, Handle: h.ChangeAccount, Doc: web.Doc{
			ID: "changeAccount", Tag: "Accounts", Summary: "Rename, limit, suspend or trust an account",
			Description: "Omitted fields are unchanged. A suspension takes effect with the next request.",
			In:          "AccountChange", Out: web.Out(200, "Account", "The updated account"), Responses: []string{"NameInUse"},
		}},
		{Method: "DELETE", Path: "/v1/accounts/{id}", Access: Admin, Scope: web.Full, Handle: h.DeleteAccount, Doc: web.Doc{
			ID: "deleteAccount", Tag: "Accounts", Summary: "Delete an account with its data",
			Description: "Also deletes the account's keys, domains and deliveries. This cannot be undone.",
			Out:         web.Out(204, "", "The account's keys stop working immediately. Its data is deleted in the background."),
		}},
	}
}

func (h *Handlers) sourceRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/sources", Access: Admin, Scope: web.Read, Handle: h.listSources, Doc: web.Doc{
			ID: "listSources", Tag: "Sources", Summary: "List the sources",
			Description: "Returns the outbox tables and streams of `--source` with their state, in a single page.",
			Out:         web.Out(200, "SourceList", "The complete list"),
		}},
		{Method: "GET", Path: "/v1/sources/{name}/refused", Access: Admin, Scope: web.Read, Handle: h.listRefused, Doc: web.Doc{
			ID: "listRefused", Tag: "Sources", Summary: "List refused requests",
			Description: "Returns the requests of a source that can never be accepted as they are, the oldest first and without their content. A table that " +
				"is down returns 503.",
			Params: []string{"Limit", "RefusedCursor"}, Out: web.Out(200, "RefusedPage", "A page of refused requests"),
		}},
		{Method: "DELETE", Path: "/v1/sources/{name}/refused", Access: Admin, Scope: web.Full, Handle: h.changeRefused(audit.SourcePurged, (*source.Source).Purge), Doc: web.Doc{
			ID: "purgeRefused", Tag: "Sources", Summary: "Delete all refused requests",
			Description: "They cannot be restored.",
			Out:         web.Out(200, "RefusedCount", "The number of deleted requests"),
		}},
		{Method: "POST", Path: "/v1/sources/{name}/refused/retry", Access: Admin, Scope: web.Full, Handle: h.changeRefused(audit.SourceRetried, (*source.Source).Retry), Doc: web.Doc{
			ID: "retryRefused", Tag: "Sources", Summary: "Offer all refused requests again",
			Description: "A request whose cause is not fixed is refused again.",
			Out:         web.Out(200, "RefusedCount", "The number of offered requests"),
		}},
	}
}

func (h *Handlers) operatorTokenRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: "/v1/operator-tokens", Access: Admin, Scope: web.Full, Handle: h.ListOperatorTokens, Doc: web.Doc{
			ID: "listOperatorTokens", Tag: "Operators", Summary: "List operator tokens",
			Description: "Returns a single page. A server has at most 100.",
			Out:         web.Out(200, "KeyList", "The complete list"),
		}},
		{Method: "POST", Path: "/v1/operator-tokens", Access: Admin, Scope: web.Full, Handle: h.CreateOperatorToken, Doc: web.Doc{
			ID: "createOperatorToken", Tag: "Operators", Summary: "Create an operator token",
			Params: []string{repeatKey},
			Description: "It replaces the admin token on the routes of its scope, and appears only in this response. A change of the admin token revokes " +
				"it. The first one creates the operator's account, whose deletion revokes all. With account_id, the scope read reads what a read " +
				"key of that account can. No operator token works under /api/v1. A node that cannot reach the leader still accepts one for backups " +
				"and the cluster's status, even if it was revoked meanwhile.",
			In: "OperatorTokenRequest", Out: web.Out(201, "NewOperatorToken", "The token, which is shown only once"), NoStore: true,
		}},
		{Method: "DELETE", Path: "/v1/operator-tokens/{id}", Access: Admin, Scope: web.Full, Handle: h.DeleteOperatorToken, Doc: web.Doc{
			ID: "deleteOperatorToken", Tag: "Operators", Summary: "Revoke an operator token",
			Description: "A backup that is running continues.",
			Out:         web.Out(204, "", "The token is revoked. Further requests with it return 401."),
		}},
	}
}

func (h *Handlers) sessionRoutes() []web.Route {
	return []web.Route{
		{Method: "GET", Path: sessionPath, Scope: web.NoScope, Handle: h.getSession, Around: h.guardSession, Doc: web.Doc{
			ID: "getSession", Tag: "Sessions", Summary: "Get the caller's role, account and scope",
			Description: "Works with the cookie, and with a bearer token of any scope even if the console is turned off.",
			Out:         web.Out(200, "Session", "The session"), NoStore: true, Responses: []string{"Unauthorized", "CrossOrigin", "ConsoleOff"},
		}},
		{Method: "POST", Path: sessionPath, Scope: web.NoScope, Handle: h.createSession, Around: h.guardSession, Doc: web.Doc{
			ID: "createSession", Tag: "Sessions", Summary: "Sign in",
			Description: "Sets a cookie that stands for the key for 12 hours, or until the key is revoked or the admin token changes.",
			In:          "SignIn", Responses: []string{"SignedIn", "Unauthorized", "CrossOrigin", "ConsoleOff", "SignInsLimited"},
		}},
		{Method: "DELETE", Path: sessionPath, Scope: web.NoScope, Handle: deleteSession, Around: h.guardSession, Flags: web.Local, Doc: web.Doc{
			ID: "deleteSession", Tag: "Sessions", Summary: "Sign out",
			Description: "Deletes the cookie from the browser. A copy of the cookie stays valid until it expires or its key is revoked.",
			Responses:   []string{"SignedOut", "CrossOrigin", "ConsoleOff"},
		}},
	}
}

// withFilters returns the given parameters of a route, followed by the parameters that filter
// deliveries.
func withFilters(params ...string) []string {
	return append(params, "Target", "Host", "TargetContains", "PayloadContains", "DestinationName", "Cause", "ResponseStatus", "Label", "IdempotencyKey", "OrderingKey",
		"App", "Endpoint", "EventType", "Since", "Until", "UpdatedSince", "FailedSince", "InQueue", "OfSchedule", "CallbackOf", "OfKey")
}

const boundedScan = "A page examines about 2,000 deliveries, so **an empty page does not mean that nothing matches**: " +
	"follow `next_cursor` until it is null. An idempotency key is looked up in an index instead, except among the sends that a release before 0.12.0 has stored."
