// Package api serves Harepost's REST API on top of an [engine.Engine].
//
//	s, err := api.New(e, api.Options{})
//	go s.Serve(ln)  // may be called for several listeners
//	s.Drain()       // fails readiness and closes keep-alive connections
//	s.Shutdown(ctx) // stops listening and waits for running requests
//
// The API routes, authenticates, decodes and validates a request, calls the engine, and writes the
// result as JSON. It owns everything that concerns text: JSON types, clamping, host names, dates
// and error messages. The engine receives validated values and makes the decisions that depend on
// state or the network, such as domain verification, address checks and rate limits.
//
// The server offers several APIs with different conventions, and each of them is called a dialect. This
// package runs every request through the same steps, whatever its dialect. It also has the handlers
// that concern the server itself, such as health, backups and the cluster. dialects.go lists the
// dialects. The remaining code is in these packages under internal:
//
//	web        the router, the state of a request, the errors, and the definition of a dialect
//	conns      connection limits, deadlines and memory budgets
//	sendreq    decoding and validation of sends, which are requests to deliver a webhook
//	native     the dialect of /v1
//	svix       the dialect of /api/v1, which follows Svix's conventions instead of those below
//	qstash     the dialect of /v2, which follows QStash's conventions
//	receive    the dialect of /in, the public URLs at which inboxes receive webhooks
//	console    the pages of the web console and the portal
//	source     reading outbox tables and streams
//	session    the console's cookie and its limit on failed sign-ins
//	etag       entity tags of static responses
//	fields     reading the fields of JSON request bodies, except for sends
//	jsondec    JSON decoding
//	jsonenc    JSON encoding
//	paging     limits, cursors and the size of a page
//	problem    error responses
//	openapi    the generator of the OpenAPI documents, which is not in the program
//	...view    how responses show attempts, conditions, credentials and payloads
//
// # Guarantees
//
//   - A send gets its 202 only after Engine.Send has returned, so it is durable.
//   - A JSON body is delivered byte for byte, including white space.
//   - Every error is JSON, even for malformed HTTP. The exception is the 431 for a page of the console
//     or the portal, which is plain text. Every response has X-Request-Id. A 405 has Allow, and a 429
//     or 503 has Retry-After.
//   - A panic in a handler becomes a 500 and a log line.
//   - No key, token, secret or payload is logged.
//   - A request with ambiguous framing is refused and its connection closed, so a proxy and this
//     server always agree on where a request ends.
//
// # Limits
//
// [Options] limits connections, header size (431), body size (413), read time (408), idle time and
// every field of a send. At the connection limit, the server closes an idle connection to admit a new
// one. If no connection is idle, the new connection can still fetch liveness, readiness and metrics;
// its other requests get a 503.
//
// A body above 16 KiB is read only for an authenticated account that is not suspended. The body counts
// against BodyBytes and AccountBodyBytes until the response; if it does not fit, the request gets a 503
// before the body is read. The body must also arrive at a minimum rate. Requests therefore use at most
// Connections * (ReadBufferBytes + 16 KiB) + BodyBytes of memory, or a small multiple of that sum while
// batches are processed. If the request line and headers exceed ReadBufferBytes, they count against
// BodyBytes too. Large responses count against ResponseBytes until they are written.
//
// Inboxes are the exception, because their requests can be verified only after the body is read. Those
// bodies have an additional budget: half of BodyBytes, or four bodies of the maximum size if that is more.
//
// # Design decisions
//
//   - Invalid UTF-8 and duplicate fields are a 400, because parsers disagree about them. Names may
//     repeat inside body and metadata, which are not interpreted. UTF-16 and lone surrogates are
//     accepted.
//   - Whole numbers may be written as 5.0 or 1e3, as some encoders do.
//   - A target cannot be an IP address, since only domains can be verified. The exceptions are
//     trusted accounts, and loopback with Options.Dev.
//   - A domain cannot be a public suffix such as co.uk or github.io, because verifying it would
//     cover names of other owners. Host names may contain underscores, which occur in practice.
//   - Bytes that RFC 3986 forbids in a path or query are percent-encoded. The rest is unchanged.
//   - Times are never clamped. A delay_ms or not_before more than a year ahead is a 400, and so is
//     an expires_at that is in the past or not after not_before.
//   - Reaching the limit on keys, domains, secrets or jobs is a 400. A 409 concerns the state of
//     the resource that the request names.
//   - A rate_limit_per_minute of 0 means unlimited, and null means the server's default.
//   - An empty query parameter counts as omitted, except that an empty status is a 400.
//   - With open sign-up, only POST /v1/accounts becomes available without credentials. That route
//     refuses requests with another site's Origin, which may come from a web page in the operator's
//     browser.
//   - Bulk operations require a filter, where {} matches everything. An unknown, null, empty or
//     repeated field is a 400; otherwise a misspelled dry_run would purge. DELETE /v1/dead-letters
//     takes its filter from the query, refuses one in a body, and needs all=true to delete everything. The
//     body [] never selects anything, although it means {} elsewhere.
//   - All bulk jobs are listed at /v1/jobs, and replay jobs also at /v1/replays. A job skips deliveries
//     that were accepted after the job started, and the job's filter shows that cutoff time.
//
// # Clusters
//
// With Options.Cluster, followers forward requests to the leader. They do not redirect, because a
// redirect would lose the credentials, and clients would have to reach the leader. Each node serves
// these requests itself: liveness, readiness, metrics, the OpenAPI document, GET /v1/cluster,
// snapshots, backups and reads with consistency=stale.
//
//   - At most one node acts on a request. If the leader's response to a forwarded request is lost, the
//     client gets the error "outcome unknown".
//   - Reads are linearizable. A node returns a result only if it is still certain to be the leader, in
//     the term in which the read began. This also applies to responses that refuse a request, because a
//     refusal depends on the state that was read.
//   - A forwarded request is never forwarded again, so two nodes that disagree cannot form a loop.
//
// # Goroutines
//
// Serve runs one goroutine per connection, which waits in Engine.Send for the group commit.
// Shutdown waits for them; if it times out, it cancels their context and closes their connections.
// One more goroutine applies expired deadlines, from Serve until Shutdown.
package api
