# The hand-written part of the document of /v1. `make api-docs` adds the routes and the fields of the
# Go types; doc.go describes the abbreviations.
openapi: '3.1.0'
info:
  title: Harepost
  version: '1'
  license: {name: See LICENSE in the source, url: https://github.com/harepost/harepost/blob/main/LICENSE}
  summary: Durable delivery of outbound HTTP requests
  description: |-
    A send creates a delivery to a target. Harepost attempts it until it is delivered, rejected, or out of attempts.

    Every response has an X-Request-Id header, which a request may supply. An unsupported method returns 405 with Allow, and an unknown path returns 404. HEAD works wherever GET does, and OPTIONS returns 204 with Allow. An unknown field returns 400, unless it is null or a part of what the server has shown. So does a query parameter that is unknown or has two values, and an empty one other than `cursor`, `limit` and `prefix`. The limits in this document are defaults, and server flags can change some of them.

    Each operation names the scope that it needs in `x-scope`. `full` covers every scope, and `support` also covers `read`. A key or operator token with another scope gets 403.

    The admin token acts for an account with the parameter `account_id`; with --no-console, only for destinations and statistics. A browser may replace the bearer token with the cookie of POST /v1/session. Such a request must have the header `X-Harepost-Console: 1` and come from the same origin, or it gets 403. Its response has `Cache-Control: no-store`.

    The routes of /api/v1 for applications, endpoints, event types and messages are also served under /v1/fan-out, with these credentials. GET /api/v1/openapi.json describes them, and their errors.

    In a cluster, every node accepts every request and forwards it to the leader if necessary. X-Harepost-Node names the node that handled it. After a 503 with the error `outcome unknown`, the request may have been accepted. After any other 503, it was not.

    With `Expect: 100-continue`, a wrong key, an unknown path or an oversized body is reported before the upload. A follower reports a wrong key only afterwards. Java 17's client hangs on an early refusal, so do not send that header from it.
servers: [{url: /}]
security: [{apiKey: []}]

tags:
  - {name: Deliveries, description: Send requests and track their delivery.}
  - {name: Dead letters and control, description: 'Replay, cancel or purge deliveries, one at a time or by filter in a job.'}
  - {name: Destinations, description: 'Inspect the backlog and health of destinations, and limit or pause them.'}
  - {name: Queues, description: 'Deliver sends in order through named queues, and limit or pause them.'}
  - {name: Schedules, description: Make a send at the times of a cron expression.}
  - {name: Credentials, description: Store the OAuth2 clients and client certificates that sends name.}
  - {name: Domains, description: Verify the domains that an account may send to.}
  - name: Keys and secrets
    description: |-
      Manage an account's API keys and signing secrets.

      A `send` key cannot use an endpoint's id as `flow_key`, because that could change the endpoint's limits. A `read` key gets inboxes without their URLs, and can poll, but not as a named consumer. A `support` key can also stop the jobs that replay deliveries or change their time, commit, move and delete consumers, and clear an inbox's refused requests. It can replay a send that blocks an ordering key, but cannot purge it. Only a `full` key can send test events.

      `read` and `support` keys do not see the values of an endpoint's or a send's headers except Content-Type, the user and password in a URL, or the requests that scripts have produced. In a request that an inbox has received, they see `(hidden)` for each header whose name contains auth, token, secret, signature, hmac, api-key, apikey or password. That also holds when they poll, so a handler that needs such a header must use the poll token.

      These keys see `***` in place of the secrets in a URL's path and query, also in errors, conditions and responses, but not in the base64 response inside a QStash callback. Their filters find the visible part, the masked form and a whole value, but no part of a hidden one. Their searches in payloads leave out callbacks. A masked path names the listed URL that is shown so.

      A key without payload access is refused `include=payload`, and gets no responses of receivers. Under /api/v1 it gets `{"hidden":true}` for a payload and `HIDDEN` for a response. It cannot search payloads, poll, read a poll token, or see the samples of an inbox's refused requests.

      After the server's clock has jumped forward, an expired key can work for up to an hour longer.
  - name: Sessions
    description: |-
      Sign a browser in, as the web console does.

      The cookie contains the key or token in encrypted form, so a session survives a restart and a failover, and ends when the key expires. The cookie is HttpOnly and SameSite=Strict, and Secure under https. No site can show the console in a frame.

      Each node allows 10 failed sign-ins a minute from one IPv4 address or IPv6 /64. Behind a proxy that sets X-Forwarded-For, it allows 10 for each client and 100 in total.
  - {name: Accounts, description: Manage accounts. These routes use the admin token.}
  - {name: Operators, description: Monitor and back up the server.}
  - {name: Sources, description: Watch the outbox tables and streams that the server reads. These routes use the admin token.}
  - {name: Cluster, description: Manage the nodes of a cluster. These routes use the admin token.}

x-packages:
  api: api
  backups: engine/backups
  condition: engine/condition
  native: api/internal/native
  problem: api/internal/problem
  sendreq: api/internal/sendreq
  qstash: api/internal/qstash
  svix: api/internal/svix
  view: api/internal/view

x-constants:
  AccountID: '^acc_[0-9a-hjkmnp-tv-z]{12}[02468acegjmprtwy]$'
  AppID: '^app_[0-9A-Za-z]{27}$'
  AuditID: '^aud_[0-9a-hjkmnp-tv-z]{25}[048cgmrw]$'
  Cursor: '^[0-9A-Za-z_-]{28}$'
  DeliveryID: '^hr_[0-9a-hjkmnp-tv-z]{25}[048cgmrw]$'
  Destination: '^(https?://|flow:)'
  DestinationCursor: '^[0-9a-f]{16}(\.acc_[0-9a-z]{13})?$'
  Domain: '^[0-9a-z_-]+(\.[0-9a-z_-]+)+$'
  EndpointID: '^ep_[0-9A-Za-z]{27}$'
  JobID: '^job_[0-9a-hjkmnp-tv-z]{12}[02468acegjmprtwy]$'
  KeyID: '^key_[0-9a-hjkmnp-tv-z]{12}[02468acegjmprtwy]$'
  MakerID: '^key_[0-9a-hjkmnp-tv-z]{13}$'
  MessageID: '^msg_[0-9A-Za-z]{27}$'
  Methods: [POST, PUT, PATCH, DELETE, GET]
  ScheduleID: '^[0-9A-Za-z_.-]{1,128}$'
  SearchKinds: [account, application, message, delivery, endpoint, destination, queue, schedule, event_type, job, key, source_request]
  ShortName: '^[0-9A-Za-z][0-9A-Za-z_.-]{0,63}$'
  SigningSecret: '^whsec_[0-9A-Za-z+/]{32,86}={0,2}$'
  URL: '^[Hh][Tt][Tt][Pp][Ss]?://'

components:
  securitySchemes:
    apiKey: {type: http, scheme: bearer, description: "An account's API key, hp_live_..."}
    session: {type: apiKey, in: cookie, name: harepost-session, description: 'The cookie of POST /v1/session, together with the header X-Harepost-Console: 1'}
    adminToken: {type: http, scheme: bearer, description: 'The admin token that the server was started with, or an operator token, hp_oper_...'}

  headers:
    X-Request-Id:
      required: true
      description: The request's X-Request-Id if it is valid, otherwise a generated id
      schema: {type: string, pattern: '^[0-9A-Za-z_.:/=+-]{1,128}$'}
      example: '3f9c0d51a7e2b846'
    X-Harepost-Warning:
      x-every-response: true
      description: A warning about a request that was carried out, if the response has no field for it
      schema: {type: string, maxLength: 2048}
      example: the application has moved to another server
    Retry-After: {required: true, description: Whole seconds to wait before retrying, schema: {type: integer, minimum: 1, maximum: 60}, example: 1}
    Allow:
      required: true
      description: The methods that the path supports
      schema: {type: string, pattern: '^(GET, HEAD, )?(POST, )?(PUT, )?(PATCH, )?(DELETE, )?OPTIONS$'}
      example: POST, OPTIONS
    WWW-Authenticate: {required: true, description: How to authenticate, schema: {type: string, const: Bearer realm="harepost"}, example: Bearer realm="harepost"}
    Set-Cookie:
      required: true
      description: The session cookie. It is Secure over https.
      schema: {type: string, pattern: '^harepost-session='}
      example: harepost-session=AAAA; Max-Age=43200; HttpOnly; SameSite=Strict
    No-Store: {required: true, description: The response must not be cached, schema: {type: string, const: no-store}, example: no-store}
    ETag: {required: true, description: Changes with the document, schema: {type: string, pattern: '^"[0-9a-f]{16}"$'}, example: '"5d41402abc4b2a76"'}
    Public: {required: true, description: The response may be cached for five minutes, schema: {type: string, const: 'public, max-age=300'}, example: 'public, max-age=300'}

  parameters:
    DeliveryID:
      x-after: deliveries
      name: id
      in: path
      required: true
      description: queue_id of the delivery
      schema: {type: string, pattern: $DeliveryID}
      example: hr_06k3v9d0g1h2j3k4m5n6p7q8r8
    Domain:
      x-after: domains
      name: domain
      in: path
      required: true
      description: The domain name, in any equivalent spelling
      schema: {type: string, maxLength: 253}
      example: your-app.com
    SourceName: {x-after: sources, name: name, in: path, required: true, description: The source's name, schema: {type: string, maxLength: 128}, example: harepost_outbox}
    ScheduleID: {x-after: schedules, name: id, in: path, required: true, description: The schedule's id, schema: {type: string, pattern: $ScheduleID}, example: nightly}
    KeyID: {x-after: [keys, operator-tokens], name: id, in: path, required: true, description: id of the key, schema: {type: string, pattern: $KeyID}, example: key_0b8r1w5z6d4ja}
    Limit: {name: limit, in: query, description: 'Items per page, 1 to 100. A number out of range is clamped.', schema: {type: integer, default: 25}, example: 100}
    Cursor: {name: cursor, in: query, description: next_cursor of the previous page, schema: {type: string, pattern: $Cursor}, example: AQGOJ1hzAAC7q4kLPXw1oV3mGk7W}
    AuditAction: {name: action, in: query, description: 'An action, or the part before its dot', schema: {type: string}, example: key.revoked}
    AuditActor: {name: actor, in: query, description: "The actor's type, id or name", schema: {type: string}, example: portal_token}
    AuditObject:
      name: object
      in: query
      description: The object's type, id or name. An application's id, or within one account its uid, also selects what belongs to it.
      schema: {type: string}
      example: endpoint
    AuditCursor: {name: cursor, in: query, description: next_cursor of the previous page, schema: {type: string, pattern: $AuditID}, example: aud_06h0nb0n4r000ey7c6ak1gjkk8}
    AccountCursor: {name: cursor, in: query, description: next_cursor of the previous page, schema: {type: string, pattern: $AccountID}, example: acc_04t9qm2x7c3e0}
    Status:
      name: status
      in: query
      description: Only deliveries with this status. pending stands for queued and retrying, and dead for rejected and dead_letter.
      schema: {type: string, enum: [queued, retrying, delivered, rejected, dead_letter, canceled, pending, dead]}
      example: retrying
    Target: {name: target, in: query, description: 'Prefix of the target URL, as it was sent', schema: {type: string}, example: https://your-app.com/webhook}
    Host: {name: host, in: query, description: 'Exact host of the target, without the port', schema: {type: string, maxLength: 253}, example: your-app.com}
    TargetContains: {name: target_contains, in: query, description: 'Text anywhere in the target URL; case-sensitive. Below the scope full, a part of a masked value matches nothing.', schema: {type: string}, example: /webhook}
    PayloadContains:
      name: payload
      in: query
      description: Text anywhere in the body or payload, whatever its case, charset and compression, the escapes of JSON or a form, and the white space between JSON's tokens. After the name of a JSON member, a number at the end of the text must be whole. It needs payload access. A body that is redacted, erased or no longer kept never matches. A page stops after 8 MiB of bodies.
      schema: {type: string, maxLength: 256}
      example: '"currency":"XXX"'
    DestinationName:
      name: destination
      in: query
      description: 'Only deliveries of this destination: scheme://host:port, or flow: followed by the flow key. Either the scheme or a default port may be omitted.'
      schema: {type: string, maxLength: 2400}
      example: https://your-app.com:443
    CredentialName: {x-after: credentials, name: name, in: path, required: true, description: The credential's name, schema: {type: string, pattern: $ShortName}, example: erp}
    CredentialCursor: {name: cursor, in: query, description: The next_cursor of the previous page, schema: {type: string, pattern: $ShortName}, example: erp}
    AllFailing: {name: all, in: query, description: 'List all failing and disabled endpoints in pages, instead of the ranking.', schema: {type: boolean, default: false}, example: true}
    FailingCursor: {name: cursor, in: query, description: 'With all=true, the next_cursor of the previous page', schema: {type: string, pattern: '^[0-9a-f]{96}$'}, example: '26a4d0ba76dc00010f2c5b1d0f2c5b1d0f2c5b1d0f2c5b1d0f2c5b1d0f2c5b1d0f2c5b1d0f2c5b1d0f2c5b1d0f2c5b1d'}
    ConditionKind: {name: kind, in: query, description: Only the conditions of this kind, schema: {type: string, pattern: '^[a-z_]{1,64}$'}, example: queue_paused}
    ConditionLimit: {name: limit, in: query, description: How many conditions of each kind and owner to list, schema: {type: integer, minimum: 1, maximum: 1000, default: 20}, example: 5}
    ConditionApps:
      name: app_id
      in: query
      description: 'Only the conditions of these applications of the account: up to 100 ids, separated by commas'
      schema: {type: string, maxLength: 3200}
      example: app_1srOrx2ZWZBpBUvZwXKQmoEYga2
    WithinDays:
      name: within_days
      in: query
      description: Only certificates that expire within this many days
      schema: {type: integer, minimum: 0, maximum: 36500, default: 30}
      example: 90
    Cause:
      name: cause
      in: query
      description: Error code of the last attempt, such as timeout or http_status
      schema: {type: string, pattern: '^[a-z_]{1,64}$'}
      example: http_status
    ResponseStatus:
      name: response_status
      in: query
      description: 'Response to the last attempt: a status such as 503, a class such as 5xx, or none if the attempt got no response'
      schema: {type: string, pattern: '^([1-9][0-9]{0,2}|[1-9]xx|none)$'}
      example: '5xx'
    Label: {name: label, in: query, description: Only deliveries with this label, schema: {type: string}, example: invoices}
    IdempotencyKey: {name: idempotency_key, in: query, description: Only deliveries with this idempotency key, schema: {type: string}, example: ord_123-paid}
    App: {name: app, in: query, description: Only deliveries of the application with this id or uid, schema: {type: string, maxLength: 256}, example: acme}
    Endpoint:
      name: endpoint
      in: query
      description: Only deliveries to the endpoint with this id, or together with app this uid
      schema: {type: string, maxLength: 256}
      example: billing
    EventType: {name: event_type, in: query, description: Only deliveries of messages with this event type, schema: {type: string, maxLength: 256}, example: order.paid}
    InQueue: {name: queue, in: query, description: Only deliveries in this named queue, schema: {type: string, maxLength: 256}, example: imports}
    OfSchedule: {name: schedule_id, in: query, description: Only runs of this schedule, schema: {type: string, maxLength: 256}, example: nightly-report}
    CallbackOf: {name: callback_of, in: query, description: Only callbacks of the delivery with this id, schema: {type: string, maxLength: 30}, example: hr_06k3v9d0g1h2j3k4m5n6p7q8r8}
    OfKey:
      name: key_id
      in: query
      description: Only what the API key with this id made, also after its revocation or a replay. No key is recorded for the admin token, an organization's JWT, a source or the server, nor for a message's replay to an endpoint that had no delivery of it.
      schema: {type: string, maxLength: 17}
      example: key_06k3v9d0g1h2j
    UpdatedSince: {name: updated_since, in: query, description: Last changed at or after this date, schema: {type: string, format: date-time}, example: '2026-06-10T00:00:00Z'}
    FailedSince:
      name: failed_since
      in: query
      description: With an attempt that failed at or after this date
      schema: {type: string, format: date-time}
      example: '2026-06-10T00:00:00Z'
    OrderingKey: {name: ordering_key, in: query, description: Only deliveries with this ordering key, schema: {type: string}, example: customer_7}
    Since: {name: since, in: query, description: Created at or after this date, schema: {type: string, format: date-time}, example: '2026-06-10T00:00:00Z'}
    Until: {name: until, in: query, description: Created before this date, schema: {type: string, format: date-time}, example: '2026-06-11T00:00:00Z'}
    AccountID: {x-after: accounts, name: id, in: path, required: true, description: account_id of the account, schema: {type: string, pattern: $AccountID}, example: acc_04t9qm2x7c3e0}
    JobID:
      x-after: [replays, jobs]
      name: id
      in: path
      required: true
      description: job_id of the job, or replay_id of the replay
      schema: {type: string, pattern: $JobID}
      example: job_0f3k7n9s2v1m4
    DeadStatus: {name: status, in: query, description: Only dead letters with this status, schema: {type: string, enum: [rejected, dead_letter]}, example: rejected}
    DestinationCursor: {name: cursor, in: query, description: next_cursor of the previous page, schema: {type: string, pattern: $DestinationCursor}, example: '9f86d081884c7d65'}
    NamePrefix: {name: prefix, in: query, description: "Prefix of the destination's name. The scheme, or a flow's leading flow:, is optional.", schema: {type: string}, example: https://your-app}
    DestinationState:
      name: state
      in: query
      description: 'Only destinations in this state. paused: it is paused; breaker: its circuit breaker is not closed; failing: its last attempt failed; waiting: a delivery is due but has not started; behind: its limit on concurrent attempts makes it fall behind.'
      schema: {type: string, enum: [paused, breaker, failing, waiting, behind]}
      example: failing
    DestinationSort:
      name: sort
      in: query
      description: Set to pending for a single page of the destinations with the most pending deliveries.
      schema: {type: string, enum: [pending]}
      example: pending
    SearchText:
      name: q
      in: query
      required: true
      description: The text, in at most 16 words. Quotes and spaces around it are ignored.
      schema: {type: string, minLength: 1, maxLength: 2048}
      example: acme ord_123
    SearchApp: {name: app, in: query, description: The id or uid of the only application to search, schema: {type: string, maxLength: 256}, example: acme}
    SearchCursor:
      name: cursor
      in: query
      description: The next_cursor of the same search, to repeat it with older deliveries
      schema: {type: string, maxLength: 29}
      example: hr_06h0nb0n4r000ey7c6ak1gjkk8
    SearchKind: {name: kind, in: query, description: The only kind of object to find, schema: {type: string, enum: $SearchKinds}, example: message}
    OfAccounts:
      name: account_id
      in: query
      description: 'For the operator: the account to list, or all. A session or an operator token gets all without it.'
      schema: {type: string, pattern: '^(all|acc_[0-9a-hjkmnp-tv-z]{12}[02468acegjmprtwy])$'}
      example: all
    OfAccount: {name: account_id, in: query, description: 'With the admin token, the account to act for', schema: {type: string, pattern: $AccountID}, example: acc_04t9qm2x7c3e0}
    QueueName: {x-after: queues, name: name, in: path, required: true, description: The queue's name, schema: {type: string, maxLength: 128}, example: imports}
    QueueAsOf: {name: as_of, in: query, description: 'The as_of of a dry run that cancels the queue''s deliveries. A queue with a pending delivery that it has not counted is kept, with 409.', schema: {type: string, format: date-time}, example: '2026-06-10T14:22:10.001Z'}
    QueueCancel: {name: cancel, in: query, description: 'Pause the queue, and cancel its pending deliveries first. Sends to it get 503 meanwhile. If that job is canceled, the queue stays paused with its remaining deliveries.', schema: {type: boolean}, example: true}
    DestinationHost:
      x-after: destinations
      name: host
      in: path
      required: true
      description: 'host, host:port, scheme://host:port, or flow: followed by a flow key. Percent-encode any slashes.'
      schema: {type: string, maxLength: 276}
      example: your-app.com
    DestinationPath:
      name: path
      in: query
      description: Selects only the URL with this path, given without a query. The host's other URLs are not affected.
      schema: {type: string, pattern: '^/[^?#]*$'}
      example: /hooks/42
    DestinationURLs:
      name: urls
      in: query
      description: Set to true to include each destination's URLs. A page then has at most 25 destinations.
      schema: {type: string, enum: ['true', 'false']}
      example: 'true'
    RequestID:
      name: X-Request-Id
      in: header
      description: An id for finding the request in logs, echoed in the response. It must be 1 to 128 letters, digits or characters from -_.:/=+. Any other value is replaced by a generated id.
      schema: {type: string}
      example: order-123
    Consistency:
      name: consistency
      in: query
      description: 'Read consistency in a cluster. strong: read from the leader, including all acknowledged writes. stale: read from this node, which may lag. X-Harepost-Applied-Index and X-Harepost-Age-Ms then give its applied index and the time since its last contact with the leader.'
      schema: {type: string, enum: [strong, stale], default: strong}
      example: stale
    NodeID: {x-after: nodes, name: id, in: path, required: true, description: Id of the node, schema: {type: string, minLength: 1, maxLength: 63}, example: n3}
    ForceRevoke: {name: force, in: query, description: Revoke the key even if only restricted keys remain., schema: {type: boolean, default: false}, example: true}
    Force: {name: force, in: query, description: Remove the node even if the reachable nodes are not a majority afterwards., schema: {type: boolean, default: false}, example: true}
    IdempotencyHeader:
      name: Idempotency-Key
      in: header
      description: An alternative to the idempotency_key field. The value may be quoted. If both are given, they must be equal.
      schema: {type: string, maxLength: 255}
      example: ord_123-paid
    RepeatKey:
      name: Idempotency-Key
      in: header
      description: For 12 hours after a success, a request with the same key, credential, URL and body gets the first response and is not carried out again.
      schema: {type: string, maxLength: 255}
      example: 6f1c2a90-form
    ScheduleKey:
      name: Idempotency-Key
      in: header
      description: A repeat with the same key and body returns the schedule that the first request has created, for as long as that exists.
      schema: {type: string, maxLength: 255}
      example: nightly-report
    StatsPeriod: {name: period, in: query, description: 'hour has 60 buckets of a minute, day 24 of an hour, and week 28 of six hours.', schema: {type: string, enum: [hour, day, week], default: day}, example: week}
    StatsDestination: {name: destination, in: query, description: 'Only this destination: scheme://host:port, flow: followed by a flow key, or a host that has one destination', schema: {type: string, maxLength: 2400}, example: 'https://erp.acme.example:443'}
    StatsEndpoint: {name: endpoint, in: query, description: Only the endpoint with this id, schema: {type: string, pattern: $EndpointID}, example: ep_371bd409BBnY7ILwr4csxLstxKj}
    StatsApp: {name: app, in: query, description: Only the application or inbox with this id or uid, schema: {type: string, maxLength: 256}, example: acme}
    EndedSince: {name: ended_since, in: query, description: 'Ended at or after this time. Without it, the export begins with the oldest stored delivery, and reports no deletion.', schema: {type: string, format: date-time}, example: '2026-06-10T14:00:00Z'}
    EndedUntil: {name: ended_until, in: query, description: 'Ended before this time, which may be at most 5 seconds ahead. The default is now.', schema: {type: string, format: date-time}, example: '2026-06-10T15:00:00Z'}
    ExportCursor: {name: cursor, in: query, description: 'To continue an export that was cut off, the queue_id in its last whole line. Give the same period.', schema: {type: string, pattern: $DeliveryID}, example: hr_06k3v9d0g1h2j3k4m5n6p7q8r8}
    IncludePayload: {name: include, in: query, description: Set to payload to include the headers and body., schema: {type: string, enum: [payload]}, example: payload}
    PurgeAll: {name: all, in: query, description: 'Set to true, instead of a filter, to remove all dead letters.', schema: {type: boolean}, example: true}
    PurgeDryRun: {name: dry_run, in: query, description: Count the matches without removing them., schema: {type: boolean, default: false}, example: true}
    PurgeAsOf: {name: as_of, in: query, description: The as_of of a dry run. Dead letters that it has not counted are kept., schema: {type: string, format: date-time}, example: '2026-06-10T14:22:10.001Z'}
    PurgeRate:
      name: rate_per_second
      in: query
      description: Maximum removals per second. If omitted, the job runs as fast as it can without delaying other work.
      schema: {type: integer, minimum: 1, maximum: 1000000}
      example: 500
    FailureStatus: {name: status, in: query, description: Only deliveries with this status, schema: {type: string, enum: [retrying, rejected, dead_letter, dead]}, example: retrying}
    ScheduleCursor: {name: cursor, in: query, description: The next_cursor of the previous page, schema: {type: string, maxLength: 171}, example: bmlnaHRseQ}
    IncludeSendPayload: {name: include, in: query, description: payload adds the send's headers and body., schema: {type: string, enum: [payload]}, example: payload}
    PreviewCron:
      name: cron
      in: query
      required: true
      description: 'Five fields (minute, hour, day of month, month, day of week), or a macro such as @daily. CRON_TZ=ZONE may precede them. L, W, # and the forms of Quartz, Spring and EventBridge are read too.'
      schema: {type: string, maxLength: 512}
      example: '0 3 * * *'
    PreviewZone: {name: timezone, in: query, description: 'An IANA time zone, or an offset such as UTC+2. Default: UTC.', schema: {type: string, maxLength: 65}, example: Europe/Berlin}
    PreviewCount: {name: count, in: query, description: 'The number of times. Default: 5.', schema: {type: integer, minimum: 1, maximum: 100}, example: 3}
    PreviewAfter: {name: after, in: query, description: 'The time after which they begin. Default: now.', schema: {type: string, format: date-time}, example: '2026-06-10T14:22:10Z'}
    RefusedCursor: {name: cursor, in: query, description: The next_cursor of the previous page, schema: {type: string, maxLength: 19}, example: '1041'}
    IfNoneMatch: {name: If-None-Match, in: header, description: Comma-separated ETags from earlier responses; * matches any., schema: {type: string}, example: '"5d41402abc4b2a76"'}

  responses:
    BadRequest:
      x-status: 400
      description: The HTTP request, its JSON, a field or a parameter is invalid. See `error` and `detail`.
      content: {application/json: {schema: {$ref: Error}, example: {error: invalid limit, detail: 'limit is "ten"; it must be a whole number, from 1 to 100'}}}
    Unauthorized:
      x-status: 401
      description: The key or token is missing, wrong or expired.
      headers: {WWW-Authenticate: {$ref: WWW-Authenticate}}
      content: {application/json: {schema: {$ref: Error}, example: {error: API key is missing or invalid, detail: 'send it as "Authorization: Bearer hp_live_..."'}}}
    NotFound:
      x-status: 404
      description: The resource does not exist, or belongs to another account.
      content: {application/json: {schema: {$ref: Error}, example: {error: not found}}}
    Timeout:
      x-status: 408
      description: The request took too long to arrive. The connection is closed.
      content: {application/json: {schema: {$ref: Error}, example: {error: request took too long to arrive, detail: the whole request must arrive within 30s}}}
    TooLarge:
      x-status: 413
      description: The body is too large.
      content: {application/json: {schema: {$ref: Error}, example: {error: request body is too large, detail: the body has 20000 bytes; the limit is 16384 bytes}}}
    Encoded:
      x-status: 415
      description: 'The body is compressed: send it without Content-Encoding.'
      content: {application/json: {schema: {$ref: Error}, example: {error: request is encoded, detail: send the JSON without Content-Encoding}}}
    RateLimited:
      x-status: 429
      description: The account has exceeded its rate limit. Retry-After gives the time until the next send is accepted.
      headers: {Retry-After: {$ref: Retry-After}}
      content: {application/json: {schema: {$ref: Error}, example: {error: rate limit exceeded, detail: the account has reached its limit of sends per minute; retry later}}}
    TooManyJobs:
      x-status: 429
      description: The account runs its maximum of bulk operations, and none has finished within five seconds. Nothing was started.
      headers: {Retry-After: {$ref: Retry-After}}
      content: {application/json: {schema: {$ref: Error}, example: {error: 'too many jobs'}}}
    HeadTooLarge:
      x-status: 431
      description: Request line and headers are too large.
      content: {application/json: {schema: {$ref: Error}, example: {error: request head is too large, detail: "the request line and headers together must not exceed 61440 bytes and 128 lines, nor the URL 8192 bytes; in a browser, delete this site's cookies"}}}
    Internal:
      x-status: 500
      description: An internal server error. Search the server's log for the X-Request-Id.
      content: {application/json: {schema: {$ref: Error}, example: {error: internal error}}}
    Unavailable:
      x-status: 503
      description: The server is overloaded, is shutting down, has no leader, or is a copy. Nothing was accepted, unless `error` is `outcome unknown`. Retry after the seconds in Retry-After.
      headers: {Retry-After: {$ref: Retry-After}}
      content: {application/json: {schema: {$ref: Error}, example: {error: overloaded, detail: nothing was accepted; retry the same request later}}}
    Forbidden:
      x-status: 403
      description: The target's domain is not verified for the account, or the account is suspended.
      content: {application/json: {schema: {$ref: Error}, example: {error: destination domain is not verified, detail: 'Verify your-app.com before sending to it: add the domain with POST /v1/domains, publish the TXT record that it returns, then POST /v1/domains/verify'}}}
    SignupClosed:
      x-status: 403
      description: The server has no admin token, or the request is a cross-site browser request.
      content: {application/json: {schema: {$ref: Error}, example: {error: sign-up is closed, detail: 'to create accounts, start the server with an admin token or with open sign-up'}}}
    NameInUse:
      x-status: 409
      description: Another account has the name. A sign-up without the admin token may take any name, except with --dev.
      content: {application/json: {schema: {$ref: Error}, example: {error: account name is in use}}}
    DomainPending:
      x-status: 409
      description: The TXT record is not visible yet.
      content: {application/json: {schema: {$ref: DomainPending}, example: {domain: your-app.com, status: pending, record: {type: TXT, name: '_harepost-challenge.your-app.com', value: harepost-verify=01h5c2r8t4w6y0a3e7g9jkmnpr}, error: domain is not verified yet, detail: '_harepost-challenge.your-app.com has no TXT record yet'}}}
    CrossOrigin:
      x-status: 403
      description: The key does not permit the request, or a session was used from another origin or without X-Harepost-Console.
      content: {application/json: {schema: {$ref: Error}, example: {error: cross-origin request is refused, detail: the request comes from a page of another origin; a proxy must pass the Host header on unchanged}}}
    ConsoleOff:
      x-status: 404
      description: The console is turned off.
      content: {application/json: {schema: {$ref: Error}, example: {error: not found, detail: this server was started with --no-console}}}
    SignInsLimited:
      x-status: 429
      description: Too many sign-ins from this address have failed.
      headers: {Retry-After: {$ref: Retry-After}}
      content: {application/json: {schema: {$ref: Error}, example: {error: too many failed sign-ins, detail: 'wait a minute, then try again'}}}
    AdminClosed:
      x-status: 403
      description: The server has no admin token, or the operator token has another scope.
      content: {application/json: {schema: {$ref: Error}, example: {error: admin routes are closed, detail: this server was started without an admin token; start it with one to use this route}}}
    Pending:
      x-status: 409
      description: The delivery is still pending, or its payload is no longer retained.
      content: {application/json: {schema: {$ref: Error}, example: {error: delivery is still pending, detail: only a finished delivery can be replayed}}}
    BackupRunning:
      x-status: 409
      description: Another backup is running.
      content: {application/json: {schema: {$ref: Error}, example: {error: a backup is already running, detail: only one backup can run at a time; retry when it has finished}}}
    BackupRefused:
      x-status: 409
      description: The server runs without --backup-to, or a backup is requested while one is running.
      content: {application/json: {schema: {$ref: Error}, example: {error: the server has no target for backups, detail: 'start it with --backup-to, or download a backup with `harepost backup FILE`'}}}
    NoEventsURL:
      x-status: 409
      description: The server runs without --events-url.
      content: {application/json: {schema: {$ref: Error}, example: {error: the server sends no operator events, detail: 'start it with --events-url, such as the URL of a Slack incoming webhook'}}}
    OriginalEnded:
      x-status: 409
      description: The send is a duplicate of a delivery that was canceled or has failed, so nothing will be sent.
      content:
        application/json:
          schema: {$ref: OriginalEnded}
          example: {error: nothing will be sent, detail: 'this is a duplicate of hr_06k3v9d0g1h2j3k4m5n6p7q8r8, which was canceled; send it with a new key, or replay that delivery', duplicate_of: hr_06k3v9d0g1h2j3k4m5n6p7q8r8}
    StorageFull:
      x-status: 507
      description: The server's data is at its limit (--max-data-bytes), and no finished deliveries are left to drop. Nothing was accepted. Retry after the seconds in Retry-After.
      headers: {Retry-After: {$ref: Retry-After}}
      content: {application/json: {schema: {$ref: Error}, example: {error: storage limit reached, detail: 'nothing was accepted; deliveries continue, so retry when they have freed space'}}}
    LastKey:
      x-status: 409
      description: Only restricted keys would remain.
      content: {application/json: {schema: {$ref: Error}, example: {error: this is the account's last unrestricted key}}}
    Export:
      x-status: 200
      description: One delivery per line
      content: {application/x-ndjson: {schema: {type: string, contentMediaType: application/x-ndjson, contentSchema: {$ref: ExportedDelivery}, description: Each line is an ExportedDelivery.}, example: "{\"queue_id\":\"hr_06k3v9d0g1h2j3k4m5n6p7q8r8\",...}\n"}}
    ExportIncomplete:
      x-status: 410
      description: Retention or the size limit has deleted a part of the period, and nothing is left to export. After other lines, this error is the last line instead.
      content: {application/json: {schema: {$ref: Error}, example: {error: a part of the period is deleted, detail: 'retention or --max-data-bytes has deleted deliveries that may have ended as late as 2026-06-10T14:20:00.000Z; the export has all others. Export sooner, or keep the history for longer'}}}
    UpgradeNodes:
      x-status: 409
      description: A node in the cluster runs a release without this feature. Upgrade the node named in `detail`.
      content: {application/json: {schema: {$ref: Error}, example: {error: not possible before all nodes of the cluster are upgraded, detail: 'a policy that keeps only what it names: node n2 runs a release that cannot read this: upgrade it first'}}}
    QueueNotEmpty:
      x-status: 409
      description: The queue has pending deliveries.
      content: {application/json: {schema: {$ref: Error}, example: {error: queue is not empty, detail: 'wait until its deliveries have finished, or cancel them with ?cancel=true'}}}
    Unchangeable:
      x-status: 409
      description: The change does not fit the delivery. The detail says what to do.
      content: {application/json: {schema: {$ref: Error}, example: {error: delivery cannot be changed, detail: 'it is a dead letter: ask for a replay with the change'}}}
    Finished:
      x-status: 409
      description: The delivery or job has already finished.
      content: {application/json: {schema: {$ref: Error}, example: {error: already finished, detail: there is nothing left to cancel}}}
    BatchRefused:
      x-status: 400
      description: The request is invalid, or every send was refused permanently. In the second case, `results` has the reason for each.
      content: {application/json: {schema: {$ref: BatchError}, example: {error: no send of the batch was accepted, detail: 'results has the reason for each; the first is: target is missing', results: [{error: target is missing, detail: target must be an https URL, status: 400}]}}}
    Suspended:
      x-status: 403
      description: The account is suspended.
      content: {application/json: {schema: {$ref: Error}, example: {error: account is suspended, detail: ask the server's operator to lift the suspension}}}
    MethodNotAllowed:
      description: The path does not support this method. Allow lists the supported methods.
      headers: {Allow: {$ref: Allow}}
      content: {application/json: {schema: {$ref: Error}, example: {error: method not allowed, detail: '/v1/send supports POST, OPTIONS'}}}
    Options: {description: The path exists. Allow lists its methods., headers: {Allow: {$ref: Allow}}}
    ClusterRefused:
      x-status: 409
      description: The operation is unsafe for the cluster. `error` gives the reason.
      content: {application/json: {schema: {$ref: Error}, example: {error: 'refused: the leadership cannot be handed over: no other voter is alive'}}}
    NotClustered:
      x-status: 404
      description: The server is not part of a cluster, or the cluster has no such node.
      content: {application/json: {schema: {$ref: Error}, example: {error: not found, detail: this server is not part of a cluster}}}
    SignedIn:
      x-status: 200
      description: The new session
      headers: {Cache-Control: {$ref: No-Store}, Set-Cookie: {$ref: Set-Cookie}}
      content: {application/json: {schema: {$ref: Session}}}
    SignedOut: {x-status: 204, description: The cookie is deleted., headers: {Set-Cookie: {$ref: Set-Cookie}}}
    Backup:
      x-status: 200
      description: The backup
      headers: {Content-Disposition: {required: true, description: A suggested file name, schema: {type: string, pattern: '^attachment; filename="harepost-[0-9]{8}-[0-9]{6}\.tar"$'}, example: attachment; filename="harepost-20270115-080000.tar"}, Cache-Control: {$ref: No-Store}}
      content: {application/x-tar: {schema: {type: string, contentMediaType: application/x-tar, description: 'manifest.json comes first, SHA256SUMS last.'}, example: "manifest.json\u0000..."}}
    Document:
      x-status: 200
      description: The document
      headers: {ETag: {$ref: ETag}, Cache-Control: {$ref: Public}}
      content: {application/json: {schema: {type: object, additionalProperties: true}, example: {openapi: '3.1.0', info: {title: Harepost, version: '1'}, paths: {}}}}
    NotModified: {x-status: 304, description: The document matches If-None-Match., headers: {ETag: {$ref: ETag}, Cache-Control: {$ref: Public}}}
    Alive:
      x-status: 200
      description: The process is alive.
      content: {application/json: {schema: {$ref: Health}, example: {status: ok, version: '1.0.0', revision: '0123456789abcdef0123456789abcdef01234567', zone_rules: '2026f', zone_rules_origin: built-in}}}
    Ready:
      x-status: 200
      description: The server is ready. accepting_sends shows whether it accepts sends.
      content: {application/json: {schema: {$ref: Health}, example: {status: ready, accepting_sends: true}}}
    Metrics: {x-status: 200, description: The metrics, content: {text/plain: {schema: {type: string}, example: "harepost_api_requests_total{route=\"/v1/send\",code=\"202\"} 17\n"}}}

  schemas:
    Error:
      x-go: problem.Problem
      description: The body of every error response.
      examples: [{error: invalid method, detail: 'method is "FETCH"; it must be one of POST, PUT, PATCH, DELETE, GET'}]
    Status:
      type: string
      enum: [queued, retrying, delivered, rejected, dead_letter, canceled]
      description: '`queued`: no attempt has finished yet. `retrying`: more attempts will follow. `delivered`: the target responded with 2xx, and ended its response if it streamed one. `rejected`: the target refused the delivery, which is now in the dead-letter queue. `dead_letter`: the delivery ran out of attempts or expired. `canceled`: the account canceled it, or its last attempt says why Harepost has. An attempt that was in flight runs to its end, so the target may still have got the request. Only a replay changes the last four statuses.'
      examples: [delivered]
    Policy:
      type: object
      description: |-
        How a delivery is retried. All fields are optional. The defaults are the server's, which the account's default policy replaces. A `max_attempts` or `timeout_ms` that is named counts exactly, even if it equals the default. An attempt that a crash interrupts is repeated, and does not count.

        With the defaults, a receiver that takes requests and hangs for two hours causes dead letters. The ten attempts in a queue, or with `on_failure` skip, last for four minutes on average.
      properties:
        max_attempts: {type: integer, description: 'Maximum number of attempts, 1 to 25; other values are clamped. A number counts exactly. Default: 25, of which a failure that may have done the work uses five: a timeout after sending, a 3xx, a broken stream, or any failure after 10 s. In a queue, with on_failure skip and for a schedule, the default is 5, not counting failed connections and a quick 429, 502, 503 or 504. With those, a schedule gets up to 25 until its next run, and the others get up to 10.'}
        backoff: {type: string, enum: [exponential, fixed], description: 'Whether the delay doubles with each attempt. Default: exponential.'}
        base_delay_ms: {type: integer, description: 'The first retry delay, 100 to 60000; other values are clamped. Default: 1000.'}
        max_delay_ms: {type: integer, description: 'The longest retry delay, 1000 to 43200000 (12 h); other values are clamped. Default: 3600000.'}
        jitter: {type: string, enum: [full, none], description: 'full: wait a random time up to the delay; none: wait exactly the delay. Default: full.'}
        timeout_ms: {type: integer, description: "Time limit of each attempt, from the DNS lookup up to the end of the response headers or of a streamed 2xx, from 1000 to 30000, in a schedule to 900000, or to the server's --max-timeout; other values are clamped. Default: 30000, and 900000 once a 2xx streams; for a schedule 900000, or the time between its runs."}
        respect_retry_after: {type: boolean, description: "Whether a target's Retry-After header, in seconds or as a date, replaces the delay, up to 12 hours and without jitter. From the fifth failure on, the longer of the two applies. A value that is zero, negative, past or unreadable is ignored, and the header makes no other 4xx retryable. Discord gives seconds or milliseconds, so after a 429 Harepost infers the unit from the header X-RateLimit-Reset-After. false also turns off the pause of the URL after a 429 or 503. Default: true."}
        retry_on: {type: array, description: '4xx statuses to retry instead of rejecting the delivery. 3xx, 408, 429 and 5xx are always retried. The list of a send replaces the whole list of the account. Default: none.', items: {type: integer, minimum: 300, maximum: 599}}
        attempts_source: {type: string, enum: [account, server], description: "server selects the server's default for max_attempts, unless another number stands beside it. A policy or a schedule that is read and written back thus stays as it is."}
        timeout_source: {type: string, enum: [account, server], description: "The same for timeout_ms."}
      examples: [{attempts_source: account, timeout_source: account, max_attempts: 10, backoff: exponential, base_delay_ms: 1000, max_delay_ms: 3600000, jitter: full, timeout_ms: 10000, respect_retry_after: true, retry_on: [409, 423]}]
    DefaultPolicy:
      x-go: native.policyJSON
      description: The policy that an account's sends start from. See Policy for the fields.
      properties: {warnings: {$ref: Warnings}}
      examples: [{source: account, attempts_source: account, timeout_source: account, max_attempts: 15, backoff: exponential, base_delay_ms: 1000, max_delay_ms: 3600000, jitter: full, timeout_ms: 10000, respect_retry_after: true, retry_on: [409]}]
    Send:
      type: object
      description: |-
        A request to deliver. A send that cannot be made as written is refused, and nothing is stored. That includes an unknown field, unless it is null or a serializer's mark such as `$type`. Fields, also those of nested objects, may be named in camel case, such as `idempotencyKey`. If both spellings are given, their values must be equal.

        A time may be in RFC 3339, in another unambiguous notation with a zone, or a Unix number. A key may be a whole number other than 0. A delay or a timeout is rounded up to a whole millisecond. A negative `delay_ms` means no delay, except that a change and a schedule refuse it.

        A delivery that was read with `include=payload` is a valid send, once each header's mask `***` is replaced with the real value.
      required: [target]
      properties:
        target: {type: string, description: 'URL to deliver to: https unless the server allows http. Its host must be covered by a verified domain. It cannot have a fragment, or a user name unless the account is trusted. The path and the query are sent unchanged, except that forbidden characters such as `[` are percent-encoded.', maxLength: 2048, format: uri}
        method: {type: string, enum: $Methods, description: 'HTTP method of the request to the target. Default: POST.'}
        headers: {type: object, additionalProperties: {type: string, maxLength: 16384}, maxProperties: 64, description: 'Headers to send to the target, at most 16 KiB in total. These are removed, and listed in `warnings`: Authorization and Cookie, unless the account is trusted; `X-Harepost-*`; Webhook-Id, Webhook-Timestamp and Webhook-Signature, if the send is signed; and Host, Content-Length, Connection, Keep-Alive, `Proxy-*`, TE, Trailer, Transfer-Encoding, Upgrade and Expect.'}
        body: {type: [string, object, array, number, boolean, 'null'], additionalProperties: true, description: 'A string is sent as its content. Any other JSON value is sent byte for byte, and is never converted to a form. Such a value, and a string that holds a JSON object or array, is application/json unless `headers` has a Content-Type. With GET, the body is ignored and listed in `warnings`. A POST, PUT or PATCH that has `payload`, `data` or `json` but no `body` gets 400.'}
        body_encoding: {type: string, enum: [base64], description: 'Set to base64 if `body` is a base64 string of binary data. The target receives the decoded bytes. Default: no encoding.'}
        delivery: {$ref: Policy}
        retry_delay: {type: string, description: 'An expression for the milliseconds before a retry, such as `min(1000 * pow(2, retried), 60000)`. It replaces the backoff and jitter of `delivery`. `retried` is 0 for the first retry. It may contain numbers, `+ - * /`, parentheses, and the functions pow, sqrt, abs, exp, floor, ceil, round, min and max. A negative result means no delay. An undefined result, or one above a day, means one day.', minLength: 1, maxLength: 256, examples: ['1000 * pow(2, retried)']}
        idempotency_key: {type: string, description: "Within 24 h, a send with the same key, target, method and body returns the first send's queue_id, also if it is concurrent or follows a restart. The key is forgotten sooner if that delivery is deleted. With another body it makes a second delivery, which `warnings` reports if the key is among the server's last 25,000. The key is forwarded as X-Harepost-Idempotency-Key. Use printable characters without leading or trailing spaces. An empty key is ignored and listed in `warnings`.", maxLength: 255}
        credential: {type: string, pattern: $ShortName, description: The stored credential with which the requests are made. It must allow the origin of the target., examples: [erp]}
        traceparent: {type: string, maxLength: 512, description: "The W3C trace context to continue if the server traces, instead of the request's header traceparent. An invalid value is ignored, with a warning.", examples: ['00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01']}
        queue: {type: string, description: 'The named queue in which the delivery takes its turn. It is created on first use, and excludes ordering_key.', maxLength: 128, pattern: '^[0-9A-Za-z_.-]+$', examples: [imports]}
        ordering_key: {type: string, description: "An account's deliveries with the same key are sent one at a time, in the order of acceptance, even to different targets. Use printable characters without leading or trailing spaces.", minLength: 1, maxLength: 255}
        on_failure: {type: string, enum: [block, skip], description: 'Requires ordering_key. Applies if this delivery ends as rejected or dead_letter. block: later deliveries with the key wait until it is replayed successfully or purged. skip: they continue. Default: block.'}
        callback: {$ref: Callback}
        failure_callback: {$ref: Callback}
        sign: {type: boolean, description: 'Sign every attempt. Default: false.'}
        metadata: {type: object, additionalProperties: true, description: 'Your own data, up to 16 KiB. It is stored but never sent to the target.'}
        labels: {type: array, maxItems: 8, items: {type: string, minLength: 1, maxLength: 64}, description: Labels for filtering. Use printable characters without leading or trailing spaces.}
        delay_ms: {type: integer, minimum: 0, maximum: 31536000000, description: Minimum delay before the first attempt.}
        not_before: {type: string, format: date-time, description: 'Earliest time of the first attempt, at most a year ahead. The later of delay_ms and not_before applies.'}
        expires_at: {type: string, format: date-time, description: 'After this time, the delivery moves to the dead-letter queue instead of being attempted. That happens when its next attempt is due, or immediately after a failure whose retry would come too late. The error then names the error of the last attempt.'}
        flow_key: {type: string, minLength: 1, maxLength: 255, description: 'Sends with the same flow key form one destination and share its limits, even with different targets. Above 10,000 flows, an account forgets the limits that sends have given to idle flows, but no pause and no limit of an operator. If all are in use, a send with limits for a new flow gets 400. Use printable characters without leading or trailing spaces.'}
        rate: {type: number, minimum: 0.001, maximum: 100000, description: 'Maximum attempts started per second in the flow. Requires flow_key. The value of the latest send applies, unless an operator has set a rate.'}
        parallelism: {type: integer, minimum: 1, maximum: 10000, description: Maximum concurrent attempts in the flow. The same rules apply as for rate.}
        quota:
          type: object
          description: Maximum attempts of the flow in each period, which may all start immediately. The same rules apply as for rate.
          required: [limit, period_seconds]
          properties:
            limit: {type: integer, minimum: 1, maximum: 1000000000, description: Attempts in each period}
            period_seconds: {type: integer, minimum: 1, maximum: 31622400, description: The length of a period}
          examples: [{limit: 1000, period_seconds: 86400}]
      examples:
        - {target: https://your-app.com/webhook, body: {order: ord_123, paid: true}, idempotency_key: ord_123-paid, sign: true}
        - {target: https://your-app.com/webhook, method: PUT, headers: {X-Event: order.paid}, body: paid, delivery: {max_attempts: 10}, idempotency_key: ord_124-paid, ordering_key: customer_7, on_failure: skip, sign: false, metadata: {tenant: t_9}, labels: [invoices], delay_ms: 60000, not_before: '2026-06-10T15:00:00Z', expires_at: '2026-06-11T15:00:00Z', flow_key: tenant-9, rate: 20, parallelism: 5, quota: {limit: 1000, period_seconds: 86400}}
        - {target: https://your-app.com/webhook, headers: {Content-Type: image/png}, body: iVBORw0KGgo=, body_encoding: base64}
    Callback:
      type: object
      description: |-
        Where and how an attempt is reported. Each report is a delivery whose body is a CallbackBody, signed with the account's secret. `callback` reports the end of a delivery, and `failure_callback` its end as rejected or dead_letter. A cancellation is not reported, and neither is an attempt that was running then.

        A report is stored together with its result, so a crash neither loses it nor creates a second one. It starts from the account's default policy, and does not wait for the ordering key, queue or flow of the send. It can overtake the report of an earlier attempt, so compare their `attempt`.

        A replay is reported too, but `failure_callback` hears nothing of a successful one. If the report of the earlier failure has not arrived when the replay has a result, that report is canceled.

        A report's headers and body are encrypted and hidden like the payload of a send. Purging a delivery does not delete its reports, which the filter `callback_of` selects.
      required: [target]
      properties:
        target: {type: string, maxLength: 2048, format: uri, description: "URL of the callback, under the same rules as a send's target"}
        method: {type: string, enum: $Methods, description: 'HTTP method of the callback. A GET has no body. Default: POST.'}
        headers: {type: object, additionalProperties: {type: string, maxLength: 16384}, maxProperties: 64, description: "Headers of the callback, under the same rules as a send's"}
        delivery: {$ref: Policy}
        retry_delay: {type: string, maxLength: 256, description: 'Expression for the delay before a retry of the callback, in milliseconds'}
        delay_ms: {type: integer, minimum: 0, maximum: 31536000000, description: Delay from the end of the reported attempt}
        each_attempt: {type: boolean, description: 'Also report the attempts that are retried. Not in failure_callback. Default: false.'}
      examples: [{target: https://your-app.com/done, method: POST, headers: {X-Job: '7'}, delivery: {max_attempts: 20}, retry_delay: '1000 * pow(2, retried)', delay_ms: 0, each_attempt: false}]
    DeliveryCallback:
      x-go: native.callbackJSON
      description: A callback of a delivery.
      examples: [{target: https://your-app.com/done, method: POST, max_attempts: 5, retry_delay: '60000', delay_ms: 0, each_attempt: false, deliveries: [{attempt: 1, queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8s0}]}]
    CallbackDelivery: {x-go: native.reportedJSON, description: The delivery that reports an attempt., examples: [{attempt: 1, queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8s0}]}
    CallbackBody:
      type: object
      description: The body of a callback's request.
      required: [type, queue_id, status, target, method, created_at, attempt, max_attempts, outcome, latency_ms, ended_at]
      properties:
        type: {type: string, enum: [delivery.ended, delivery.retrying, delivery.failed], description: delivery.failed for a failure callback; otherwise whether the delivery has ended}
        queue_id: {type: string, pattern: $DeliveryID, description: Id of the reported delivery}
        status: {$ref: Status}
        target: {type: string, pattern: $URL, description: Its target}
        method: {type: string, enum: $Methods, description: Its HTTP method}
        created_at: {type: string, format: date-time, description: When it was accepted}
        idempotency_key: {type: string, maxLength: 255, description: 'Its idempotency key, if any'}
        labels: {type: array, maxItems: 8, items: {type: string, maxLength: 64}, description: 'Its labels, if any'}
        metadata: {type: object, additionalProperties: true, description: 'Its metadata, if any'}
        queue: {type: string, maxLength: 256, description: 'Its queue, if any'}
        schedule_id: {type: string, maxLength: 256, description: 'Its schedule, if any'}
        attempt: {type: integer, minimum: 1, maximum: 65536, description: 'Number of the reported attempt, from 1'}
        max_attempts: {type: integer, minimum: 1, maximum: 25, description: Maximum number of attempts. A replay allows this many again.}
        outcome: {type: string, enum: [delivered, failed, rejected], description: How the attempt ended}
        error: {type: string, pattern: '^[a-z_]+: ', description: 'A code, a colon and a text; absent after a success'}
        latency_ms: {type: integer, minimum: 0, description: Time to the end of the response headers}
        ended_at: {type: string, format: date-time, description: When the attempt ended}
        next_attempt_at: {type: string, format: date-time, description: 'Only with delivery.retrying: when the next attempt is due'}
        response: {$ref: CallbackResponse}
      examples: [{type: delivery.retrying, queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, status: retrying, target: https://your-app.com/render, method: POST, created_at: '2026-06-10T14:22:10Z', idempotency_key: job_7, labels: [videos], metadata: {job: 7}, queue: renders, schedule_id: nightly, attempt: 1, max_attempts: 5, outcome: failed, error: 'http_status: 503 Service Unavailable', latency_ms: 84, ended_at: '2026-06-10T14:22:11Z', next_attempt_at: '2026-06-10T14:22:12Z', response: {status: 503, headers: {}, body: busy, body_truncated: false}}]
    CallbackResponse:
      type: object
      description: |-
        The response to a reported attempt; absent if there was none, or if a streamed 2xx was cut off. `body_truncated` is true in these cases:

        - The body is larger than 1 MiB, the connection broke, or the body had not arrived by the attempt's timeout. A 2xx with Content-Length still counts as delivered.
        - The body is larger than 16 KiB, and the server is still short of memory for payloads after ten seconds.
        - The disk is full, or the data has reached --max-data-bytes. The report then has only 1 KiB of the body, and the header Content-Type. Storage below 256 MiB can shorten a large report too.

        If a key without payload access has created the send or its schedule, the response has only the status, and `/v1` warns of that when it accepts the send. If the send uses a stored credential, the report's `error` has only its code. This holds in every API, and also after a replay or the key's revocation.
      required: [status, headers, body, body_truncated]
      properties:
        status: {type: integer, minimum: 1, maximum: 999, description: HTTP status}
        headers: {type: object, additionalProperties: true, description: 'A list of values for each name, without Set-Cookie; 16 KiB in total'}
        headers_truncated: {type: boolean, const: true, description: Some headers are missing}
        body: {type: string, maxLength: 1398104, description: 'Up to 1 MiB of the body, as it was sent'}
        body_encoding: {type: string, const: base64, description: Absent if body is text}
        withheld: {type: string, maxLength: 255, description: "Why headers and body are empty: the send's key has no payload access"}
        body_truncated: {type: boolean, description: The response had more than body}
      examples:
        - {status: 200, headers: {Content-Type: [image/png]}, headers_truncated: true, body: iVBORw0KGgo=, body_encoding: base64, body_truncated: true}
        - {status: 200, headers: {}, headers_truncated: true, body: '', body_truncated: true, withheld: 'the key that created the send has no access to payloads and responses: send with a key that may read them'}
    BatchResults:
      type: object
      description: The results of a batch.
      required: [results]
      properties:
        results: {type: array, items: {anyOf: [{$ref: Receipt}, {$ref: BatchRefusal}]}, maxItems: 10000, description: 'One result per send, in request order'}
      examples: [{results: [{queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, status: queued, created_at: '2026-06-10T14:22:10Z'}, {error: target is missing, detail: target must be an https URL, status: 400}]}]
    BatchError:
      type: object
      description: Why no send of a batch was accepted.
      required: [error]
      properties:
        error: {type: string, description: A short description of the error}
        detail: {type: string, description: Further details}
        results: {type: array, items: {$ref: BatchRefusal}, maxItems: 10000, description: 'One result per send, in request order; absent if the batch cannot be read'}
      examples: [{error: no send of the batch was accepted, detail: 'results has the reason for each; the first is: target is missing', results: [{error: target is missing, detail: target must be an https URL, status: 400}]}]
    BatchRefusal:
      x-go: [problem.Problem, native.refusedSendJSON]
      description: Why one send of a batch was refused.
      examples:
        - {error: target is missing, detail: target must be an https URL, status: 400}
        - {error: rate limit exceeded, detail: the account has reached its limit of sends per minute; retry later, status: 429, retry_after: 12}
    Receipt:
      type: object
      description: Confirms that a send is durable.
      required: [queue_id, status, created_at]
      properties:
        queue_id: {type: string, description: Id of the delivery, pattern: $DeliveryID}
        status: {type: string, const: queued, description: No attempt has ended yet.}
        created_at: {type: string, format: date-time, description: When the send was accepted}
        idempotency_key: {type: string, description: "The send's idempotency key, if it had one", maxLength: 255}
        duplicate: {type: boolean, const: true, description: Present only if queue_id belongs to an earlier send with the same idempotency key.}
        warnings: {$ref: Warnings}
      examples:
        - {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, status: queued, created_at: '2026-06-10T14:22:10Z'}
        - {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, status: queued, created_at: '2026-06-10T14:22:10Z', idempotency_key: ord_123-paid, duplicate: true}
    Timing:
      x-go: view.Attempt.Timing
      description: Durations of an attempt's phases, in milliseconds with three decimals. A skipped phase is 0.
      examples: [{dns_ms: 1.2, connect_ms: 10.1, tls_ms: 22.5, first_byte_ms: 50.2, reused: false, resumed: false, resent: false}]
    Attempt:
      x-go: view.Attempt
      description: |-
        One delivery attempt. Cookies and credentials in a response's headers are not stored.

        A 2xx without Content-Length is a stream, which is read to its end for a send, a schedule, a QStash message and the handler of an inbox. Until then, the attempt counts as running for parallelism, queues and ordering keys. For every other response the status decides, even if the headers are malformed or the body is too short. That includes the responses of customers' endpoints, and an HTTP/1.1 response with neither chunks nor `Connection: close`. Such a body is read for at most one second and 64 KiB, unless a callback needs it.
      properties:
        error: {pattern: '^(timeout|connection_refused|connection_reset|dns_failure|tls_failure|address_blocked|invalid_response|http_status|oauth_failure|credential_error|script_error|expired|canceled): '}
      examples:
        - {attempt: 1, outcome: delivered, http_status: 200, latency_ms: 84, error: null, created_at: '2026-06-10T14:22:12Z', started_at: '2026-06-10T14:22:11Z', next_attempt_at: null, timing: {dns_ms: 1.2, connect_ms: 10.1, tls_ms: 22.5, first_byte_ms: 50.2, reused: false, resumed: false, resent: false}, remote_ip: '203.0.113.7'}
        - {attempt: 1, outcome: failed, http_status: 503, latency_ms: 84, error: 'http_status: 503 Service Unavailable', created_at: '2026-06-10T14:22:12Z', started_at: '2026-06-10T14:22:11Z', next_attempt_at: '2026-06-10T14:22:13Z', timing: {dns_ms: 1.2, connect_ms: 10.1, tls_ms: 22.5, first_byte_ms: 50.2, reused: false, resumed: false, resent: false}, remote_ip: '203.0.113.7', response_body: /w==, response_body_encoding: base64, response_body_truncated: false, response_headers: {Content-Type: application/octet-stream, Retry-After: '2', X-Request-Id: '7f6f3b1c'}}
        - {attempt: 2, outcome: failed, http_status: 307, latency_ms: 12, error: 'http_status: 307 Temporary Redirect', created_at: '2026-06-10T14:22:15Z', started_at: '2026-06-10T14:22:15Z', next_attempt_at: null, timing: {dns_ms: 0, connect_ms: 0, tls_ms: 0, first_byte_ms: 11.8, reused: true, resumed: false, resent: false}, remote_ip: '203.0.113.7', target: https://your-app.com/webhook, manual: true, warnings: ["the request lacks the endpoint's OAuth2 token, because the script has chosen another origin"], response_headers: {Location: /webhook/}, location: https://your-app.com/webhook/}
    DeliveryItem:
      x-go: native.listedDeliveryJSON
      description: A delivery in a list.
      examples: [{queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, target: https://your-app.com/webhook, method: POST, status: delivered, last_status: 200, cause: null, account_id: acc_04t9qm2x7c3e0, account_name: Acme, message_id: msg_371bc3eSyvxDvEKfbE4Lxogo9K2, event_type: order.paid, destination: https://your-app.com:443, idempotency_key: ord_123-paid, created_at: '2026-06-10T14:22:10Z', key_id: key_06k3v9d0g1h2j, updated_at: '2026-06-10T14:22:12Z', attempts: 1, next_attempt_at: null}]
    ExportedDelivery:
      x-go: [native.exportedJSON, '*native.payloadJSON']
      description: A line of an export.
      examples:
        - {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, status: canceled, target: 'https://your-app.com/hook', method: POST, created_at: '2026-06-10T14:22:10.120Z', ended_at: '2026-06-10T14:22:11.004Z', last_status: null, cause: canceled, idempotency_key: order-7, labels: [shop], ordering_key: customer-7, flow_key: mail, queue: imports, schedule_id: nightly, callback_of: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, key_id: key_04t9qm2x7c3e0, metadata: {order: 7}, attempts: [], headers: {}, body: eA==, body_encoding: base64, body_dropped: true}
        - {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, status: canceled, target: 'https://your-app.com/hook', method: POST, created_at: '2026-06-10T14:22:10.120Z', ended_at: '2026-06-10T14:22:11.004Z', last_status: null, cause: canceled, idempotency_key: null, labels: [], message_id: msg_2ZQ4mN8vXyK1aB3cD5eF7gH9jL0, event_id: evt_7, event_type: order.paid, app_id: app_2ZQ4mN8vXyK1aB3cD5eF7gH9jL0, app_uid: acme, endpoint_id: ep_2ZQ4mN8vXyK1aB3cD5eF7gH9jL0, attempts: []}
    Delivery:
      x-go: [native.deliveryJSON, '*native.orderingJSON', '*native.payloadJSON']
      description: A delivery with its attempts.
      properties:
        queue: {description: "The send's named queue, if it had one.", maxLength: 128, pattern: '^[0-9A-Za-z_.-]+$', examples: [imports]}
        retry_delay: {description: "The send's retry expression, if it had one", maxLength: 256, examples: ['1000 * pow(2, retried)']}
        schedule_id: {pattern: $ScheduleID, description: 'For a run: its schedule', examples: [nightly]}
        planned_at: {description: 'For a run: its planned time', examples: ['2026-06-10T01:00:00Z']}
        next_run_at: {description: 'For a run with the default attempts: when the next run is due. From then on, five attempts are the most.', examples: ['2026-06-11T01:00:00Z']}
        callback_of: {pattern: $DeliveryID, description: 'Only for a callback: the delivery that it reports', examples: [hr_06k3v9d0g1h2j3k4m5n6p7q8r8]}
        credential: {pattern: $ShortName, description: "The send's stored credential, if it had one.", examples: [erp]}
        traceparent: {maxLength: 55, description: 'The W3C trace context of its acceptance, if it has a trace.', examples: ['00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01']}
        warnings: {$ref: Warnings}
      examples:
        - {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, target: https://your-app.com/webhook, method: POST, status: delivered, last_status: 200, cause: null, account_id: acc_04t9qm2x7c3e0, account_name: Acme, message_id: msg_371bc3eSyvxDvEKfbE4Lxogo9K2, event_type: order.paid, destination: https://your-app.com:443, idempotency_key: ord_123-paid, created_at: '2026-06-10T14:22:10Z', key_id: key_06k3v9d0g1h2j, updated_at: '2026-06-10T14:22:12Z', attempts: [{attempt: 1, outcome: delivered, http_status: 200, latency_ms: 84, error: null, created_at: '2026-06-10T14:22:12Z', started_at: '2026-06-10T14:22:11Z', next_attempt_at: null, timing: {dns_ms: 1.2, connect_ms: 10.1, tls_ms: 22.5, first_byte_ms: 50.2, reused: false, resumed: false, resent: false}, remote_ip: '203.0.113.7'}], metadata: null, labels: [], max_attempts: 5, next_attempt_at: null, expires_at: null, flow_key: null, body_bytes: 34}
        - {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, target: https://your-app.com/webhook, method: PUT, status: retrying, last_status: 503, cause: http_status, destination: https://your-app.com:443, idempotency_key: null, created_at: '2026-06-10T14:22:10Z', updated_at: '2026-06-10T14:22:12Z', attempts: [{attempt: 1, outcome: failed, http_status: 503, latency_ms: 84, error: 'http_status: 503 Service Unavailable', created_at: '2026-06-10T14:22:12Z', started_at: '2026-06-10T14:22:11Z', next_attempt_at: '2026-06-10T14:22:13Z', timing: {dns_ms: 1.2, connect_ms: 10.1, tls_ms: 22.5, first_byte_ms: 50.2, reused: false, resumed: false, resent: false}, remote_ip: '203.0.113.7', response_body: /w==, response_body_encoding: base64, response_body_truncated: false}], metadata: {tenant: t_9}, labels: [invoices], max_attempts: 5, next_attempt_at: '2026-06-10T14:22:13Z', expires_at: '2026-06-11T15:00:00Z', flow_key: tenant-9, body_bytes: 1, ordering_key: customer_7, on_failure: skip, waiting_for: breaker, held_by: url, headers: {X-Event: order.paid}, body: /w==, body_encoding: base64}
        - {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, target: https://your-app.com/webhook, method: POST, status: delivered, last_status: 200, cause: null, destination: https://your-app.com:443, idempotency_key: ord_123-paid, created_at: '2026-06-10T14:22:10Z', updated_at: '2026-06-10T14:22:12Z', attempts: [{attempt: 1, outcome: delivered, http_status: 200, latency_ms: 84, error: null, created_at: '2026-06-10T14:22:12Z', started_at: '2026-06-10T14:22:11Z', next_attempt_at: null, timing: {dns_ms: 1.2, connect_ms: 10.1, tls_ms: 22.5, first_byte_ms: 50.2, reused: false, resumed: false, resent: false}, remote_ip: '203.0.113.7'}], metadata: null, labels: [], max_attempts: 5, next_attempt_at: null, expires_at: null, flow_key: null, body_bytes: 34, headers: {Content-Type: application/json}, body: null, body_dropped: true}
    DeliveryPage:
      x-go: native.searchEndJSON
      description: A page of deliveries, newest first.
      required: [data]
      properties:
        next_cursor: {description: Pass this as cursor to get the next page; null on the last page. A page may be short or empty although more follow., pattern: $Cursor}
        data: {type: array, items: {$ref: DeliveryItem}, maxItems: 100, description: 'The deliveries, without their attempts'}
        warnings: {$ref: Warnings}
      examples: [{data: [{queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, target: https://your-app.com/webhook, method: POST, status: delivered, last_status: 200, cause: null, destination: https://your-app.com:443, idempotency_key: ord_123-paid, created_at: '2026-06-10T14:22:10Z', updated_at: '2026-06-10T14:22:12Z', attempts: 1, next_attempt_at: null}], next_cursor: AQGOJ1hzAAC7q4kLPXw1oV3mGk7W, searched_until: '2026-06-10T14:22:10Z'}]
    FailurePage:
      x-go: native.searchEndJSON
      description: The groups among a bounded number of failed deliveries.
      required: [data]
      properties:
        next_cursor: {description: Pass this as cursor to get the next page; null on the last page. A page may be short or empty although more follow., pattern: $Cursor}
        data: {type: array, items: {$ref: FailureGroup}, maxItems: 200, description: 'The groups, largest first'}
        warnings: {$ref: Warnings}
      examples: [{data: [{destination: https://your-app.com:443, cause: http_status, response_status: 503, dead_letters: 12, retrying: 3, first_failed_at: '2026-06-10T14:22:10Z', last_failed_at: '2026-06-10T14:31:40Z', example: {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, target: https://your-app.com/webhook, error: 'http_status: 503 Service Unavailable'}, filter: {destination: https://your-app.com:443, cause: http_status, response_status: '503'}}], next_cursor: null, searched_until: null}]
    FailureGroup:
      x-go: native.failureJSON
      description: Deliveries to one destination whose last attempts failed in the same way.
      examples: [{account_id: acc_04t9qm2x7c3e0, account_name: Acme, destination: https://your-app.com:443, cause: http_status, response_status: 503, dead_letters: 12, retrying: 3, first_failed_at: '2026-06-10T14:22:10Z', last_failed_at: '2026-06-10T14:31:40Z', example: {queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, target: https://your-app.com/webhook, error: 'http_status: 503 Service Unavailable'}, filter: {destination: https://your-app.com:443, cause: http_status, response_status: '503'}}]
    FailureExample:
      x-go: native.exampleJSON
      description: The newest delivery of a group.
      examples: [{queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, target: https://your-app.com/webhook, error: 'http_status: 503 Service Unavailable'}]
    Backups:
      x-go: backups.Status
      description: The scheduled backups. Only the operator gets this, from a server with --backup-to.
      properties:
        error: {examples: ['list s3://backups/harepost/store-3f9a61c07be2d845: Access Denied (AccessDenied)']}
        outlived_lineages: {examples: [[{id: first, last_write: '2026-04-02T09:12:40Z', backups: 9}]]}
      examples: [{target: s3://backups/harepost, store_id: '3f9a61c07be2d845', last: null, next_at: '2026-06-10T14:05:00Z', overdue_seconds: 12, running: true}]
    ShippedLog:
      x-go: backups.LogStatus
      description: The log in the backup target. Absent before the first backup, and with --backup-log-interval 0.
      examples: [{whole_until: '2026-06-10T14:22:05Z'}]
    OutlivedLineage:
      x-go: backups.Outlived
      description: A backup timeline whose backups are older than the retention. No server deletes it.
      examples: [{id: first, last_write: '2026-04-02T09:12:40Z', backups: 9}]
    Restore:
      x-go: native.restoreJSON
      description: The last restore of the data. Absent if there was none.
      examples: [{restored_at: '2026-06-10T15:00:00Z', data_until: '2026-06-10T14:22:05Z', copy: requested}]
    Activation:
      type: object
      description: The result of an activation.
      required: [activated]
      properties: {activated: {type: boolean, description: False if the server was no copy}}
      examples: [{activated: true}]
    TestEvent:
      type: object
      description: The delivery of a test event.
      required: [queue_id, account_id]
      properties:
        queue_id: {type: string, pattern: $DeliveryID, description: Id of the delivery}
        account_id: {type: string, pattern: $AccountID, description: Id of the operator's account}
      examples: [{queue_id: hr_06k3v9d0g1h2j3k4m5n6p7q8r8, account_id: acc_0000000000002}]
    LastBackup:
      x-go: backups.LastBackup
      description: The newest backup that has been read back.
      examples: [{location: s3://backups/harepost/store-3f9a61c07be2d845/harepost-000042-20260610T030000Z.tar, created_at: '2026-06-10T03:00:00Z', bytes: 73400320}]
    Stats:
      x-go: native.statsJSON
      description: The traffic of the last hour, day or week.
      properties: {warnings: {$ref: Warnings}}
      examples: [{scope: server, counted_since: '2026-06-01T08:00:00Z', pending: 3, totals: {accepted: 1200, delivered: 1185, failed: 12, attempts: 1255, failed_attempts: 70, success_rate: 0.944, p50_ms: 81.92, p99_ms: 458.752}, bucket_seconds: 3600, buckets: [{start: '2026-06-10T14:00:00Z', pending: 15, accepted: 1200, delivered: 1185, failed: 12, attempts: 1255, failed_attempts: 70, success_rate: 0.944, p50_ms: 81.92, p99_ms: 458.752}], disk: {data_bytes: 73400320, limit_bytes: null, free_bytes: 42949672960, total_bytes: 53687091200, full: false}, cluster: null}]
    Customer:
      x-go: native.customerJSON
      description: The application and the endpoint to which this belongs. Absent for a send, and once the endpoint is deleted.
      examples: [{application: {id: app_371bcYp4X4mq1XUsH5MbXDGinue, uid: acme, name: Acme}, endpoint: {id: ep_371bd409BBnY7ILwr4csxLstxKj, uid: erp, url: https://erp.acme.example/hooks}}]
    NamedAccount: {x-go: native.accountNameJSON, description: An account with its name., examples: [{id: acc_04t9qm2x7c3e0, name: platform}]}
    NamedApplication: {x-go: native.appJSON, description: An application of /api/v1 with its names., examples: [{id: app_371bcYp4X4mq1XUsH5MbXDGinue, uid: acme, name: Acme}]}
    NamedEndpoint:
      x-go: native.endpointJSON
      description: An endpoint of /api/v1 with its URL.
      examples: [{id: ep_371bd409BBnY7ILwr4csxLstxKj, uid: erp, url: https://erp.acme.example/hooks}]
    FailingEndpoints:
      x-go: native.topEndJSON
      description: The endpoints that fail most.
      required: [data]
      properties:
        data: {type: array, maxItems: 100, items: {$ref: FailingEndpoint}, description: The ranking}
        warnings: {$ref: Warnings}
      examples: [{data: [{account: {id: acc_04t9qm2x7c3e0, name: platform}, application: {id: app_371bcYp4X4mq1XUsH5MbXDGinue, uid: acme, name: Acme}, endpoint: {id: ep_371bd409BBnY7ILwr4csxLstxKj, uid: erp, url: https://erp.acme.example/hooks}, state: failing, failed_attempts: 14, failing_since: '2026-06-10T14:21:10Z', waiting: 60, next_attempt_at: '2026-06-10T14:25:22Z', cause: {code: http_status, text: '503 Service Unavailable', http_status: 503, at: '2026-06-10T14:25:10Z'}}], exact: true, complete: true, counted_since: '2026-06-01T08:00:00Z'}]
    FailingEndpoint:
      x-go: native.failedEndpointJSON
      description: An endpoint that is failing, or has failed in the last 24 hours.
      examples: [{account: {id: acc_04t9qm2x7c3e0, name: platform}, application: {id: app_371bcYp4X4mq1XUsH5MbXDGinue, uid: acme, name: Acme}, endpoint: {id: ep_371bd409BBnY7ILwr4csxLstxKj, uid: erp, url: https://erp.acme.example/hooks}, state: failing, failed_attempts: 14, failing_since: '2026-06-10T14:21:10Z', waiting: 60, next_attempt_at: '2026-06-10T14:25:22Z', cause: {code: http_status, text: '503 Service Unavailable', http_status: 503, at: '2026-06-10T14:25:10Z'}}]
    FailureCause: {x-go: native.causeJSON, description: A failed request., examples: [{code: http_status, text: '503 Service Unavailable', http_status: 503, at: '2026-06-10T14:25:10Z'}]}
    TopApplications:
      x-go: native.topEndJSON
      description: The applications with the most messages.
      required: [data]
      properties:
        exact: {description: 'False if an hour had messages for more than 512 applications. Counts can then be too low, and applications with low counts missing.'}
        data: {type: array, maxItems: 100, items: {$ref: TopApplication}, description: The ranking}
        warnings: {$ref: Warnings}
      examples: [{data: [{account: {id: acc_04t9qm2x7c3e0, name: platform}, application: {id: app_371bcYp4X4mq1XUsH5MbXDGinue, uid: acme, name: Acme}, messages: 1200}], exact: true, complete: true, counted_since: '2026-06-01T08:00:00Z'}]
    TopApplication:
      x-go: native.busyAppJSON
      description: An application with the number of its messages.
      examples: [{account: {id: acc_04t9qm2x7c3e0, name: platform}, application: {id: app_371bcYp4X4mq1XUsH5MbXDGinue, uid: acme, name: Acme}, messages: 1200}]
    StatsTotals:
      x-go: view.countsJSON
      description: The traffic of all buckets together.
      examples: [{accepted: 1200, delivered: 1185, failed: 12, attempts: 1255, failed_attempts: 70, success_rate: 0.944, p50_ms: 81.92, p99_ms: 458.752}]
    StatsBucket:
      x-go: view.bucketJSON
      description: The traffic of one minute, one hour or six hours.
      examples: [{start: '2026-06-10T14:00:00Z', pending: 15, accepted: 1200, delivered: 1185, failed: 12, attempts: 1255, failed_attempts: 70, success_rate: 0.944, p50_ms: 81.92, p99_ms: 458.752}]
    Traffic:
      x-go: view.Traffic
      description: The traffic of a destination or an endpoint in the last hour, day or week.
      examples: [{counted_since: '2026-06-10T12:20:00Z', totals: {accepted: 40, delivered: 39, failed: 1, attempts: 44, failed_attempts: 5, success_rate: 0.886, p50_ms: 81.92, p99_ms: 458.752}, bucket_seconds: 21600, buckets: [{start: '2026-06-10T12:00:00Z', accepted: 40, delivered: 39, failed: 1, attempts: 44, failed_attempts: 5, success_rate: 0.886, p50_ms: 81.92, p99_ms: 458.752}]}]
    Disk:
      x-go: native.diskJSON
      description: The storage of a node.
      examples: [{data_bytes: 73400320, limit_bytes: null, free_bytes: 42949672960, total_bytes: 53687091200, full: false}]
    Record:
      x-go: native.recordJSON
      description: The TXT record that proves ownership of a domain.
      examples: [{type: TXT, name: '_harepost-challenge.your-app.com', value: harepost-verify=01h5c2r8t4w6y0a3e7g9jkmnpr}]
    Domain:
      x-go: [native.domainJSON, native.domainTimesJSON]
      description: A destination domain and the TXT record that verifies it.
      properties: {status: {enum: [pending, verified]}, warnings: {$ref: Warnings}}
      examples: [{domain: your-app.com, status: pending, record: {type: TXT, name: '_harepost-challenge.your-app.com', value: harepost-verify=01h5c2r8t4w6y0a3e7g9jkmnpr}, created_at: '2026-06-10T14:22:10Z', verified_at: null}]
    ScheduleRequest:
      type: object
      description: |-
        The settings of a schedule. POST and PUT require cron and send. The send cannot have idempotency_key, not_before or expires_at, and its delay_ms counts from each planned time. It keeps the retry policy that applied when it was stored. `send_change` cannot have delay_ms, not_before, expires_at or replay.

        A schedule can be read, edited and written back, also under another id. It keeps the body and the headers that were not shown or were masked. If the target gets another scheme, host or port, such headers cause a refusal: read the schedule with `include=payload`, and replace each mask `***`. A new send needs `sign` if the old one was signed. It cannot replace a send from `/v2`: use `send_change`, or delete the schedule first.

        In the day of the month, `L` is the last day, `L-3` is three days before it, `LW` is the last weekday, and `15W` is the weekday nearest the 15th in the same month. In the day of the week, `MON#1` is the month's first Monday, and `FRIL` is its last Friday. A range may wrap, as in `22-2`. Names may be written in full and in any case. The zone `UTC+2` is always two hours ahead of UTC.

        An expression that would never run is refused. One that probably does not mean what is intended is stored with a warning: `*/45 * * * *` runs at the minutes 0 and 45, and `0 9 31 * *` skips the months without a 31st.
      properties:
        description: {type: string, maxLength: 255, description: Your own text. It is not encrypted.}
        cron: {type: string, maxLength: 512, description: 'Five fields (minute, hour, day of month, month, day of week), or a macro such as @daily. CRON_TZ=ZONE may precede them. L, W, # and the forms of Quartz, Spring and EventBridge are read too.'}
        timezone: {type: string, maxLength: 65, description: 'An IANA time zone, or an offset such as UTC+2. Default: the one in cron, or UTC.'}
        paused: {type: boolean, description: No planned runs are made.}
        skip_if_pending: {type: boolean, description: Skip a run while the delivery of an earlier one is queued or retrying.}
        send: {$ref: Send}
        send_change: {$ref: Change}
      examples: [{description: Nightly report, cron: '0 3 * * *', timezone: Europe/Berlin, paused: false, skip_if_pending: true, send: {target: https://your-app.com/jobs/report, method: POST, sign: true}}]
    ScheduleItem:
      x-go: native.listedScheduleJSON
      description: A schedule in a list.
      examples: [{id: nightly, description: Nightly report, cron: '0 3 * * *', timezone: Europe/Berlin, in_words: 'at 03:00, every day, Europe/Berlin', paused: false, skip_if_pending: true, target: https://your-app.com/jobs/report, method: POST, created_at: '2026-06-01T14:22:10Z', key_id: key_06k3v9d0g1h2j, updated_at: '2026-06-01T14:22:10Z', next_run_at: '2026-06-11T01:00:00Z', runs: {made: 9, skipped: 0, missed: 0}, last_run: {planned_at: '2026-06-10T01:00:00Z', planned_local: '2026-06-10T03:00:00+02:00', outcome: made, count: 1, manual: false, queue_id: hr_06h0nb0n4r000ey7c6ak1gjkk8, status: delivered}, next_runs: [{at: '2026-06-11T01:00:00Z', local: '2026-06-11T03:00:00+02:00'}]}]
    Schedule:
      x-go: native.scheduleJSON
      description: A send that is made at the times of a cron expression. The send has headers and body only with include=payload, and credentials are masked.
      properties: {next_runs: {maxItems: 5}}
      examples: [{id: nightly, description: Nightly report, cron: '0 3 * * *', timezone: Europe/Berlin, in_words: 'at 03:00, every day, Europe/Berlin', paused: false, skip_if_pending: true, target: https://your-app.com/jobs/report, method: POST, created_at: '2026-06-01T14:22:10Z', key_id: key_06k3v9d0g1h2j, updated_at: '2026-06-01T14:22:10Z', next_run_at: '2026-06-11T01:00:00Z', runs: {made: 9, skipped: 0, missed: 0}, last_run: {planned_at: '2026-06-10T01:00:00Z', planned_local: '2026-06-10T03:00:00+02:00', outcome: made, count: 1, manual: false, queue_id: hr_06h0nb0n4r000ey7c6ak1gjkk8, status: delivered}, next_runs: [{at: '2026-06-11T01:00:00Z', local: '2026-06-11T03:00:00+02:00'}], recent_runs: [{planned_at: '2026-06-10T01:00:00Z', planned_local: '2026-06-10T03:00:00+02:00', outcome: made, count: 1, manual: false, queue_id: hr_06h0nb0n4r000ey7c6ak1gjkk8, status: delivered}], body_bytes: 0, send: {target: https://your-app.com/jobs/report, method: POST, sign: true}}]
    SchedulePage:
      x-go: native.nextJSON
      description: A page of schedules.
      required: [data]
      properties:
        next_cursor: {maxLength: 171}
        data: {type: array, items: {$ref: ScheduleItem}, maxItems: 100, description: The schedules}
        warnings: {$ref: Warnings}
      examples: [{data: [{id: nightly, description: Nightly report, cron: '0 3 * * *', timezone: Europe/Berlin, in_words: 'at 03:00, every day, Europe/Berlin', paused: false, skip_if_pending: true, target: https://your-app.com/jobs/report, method: POST, created_at: '2026-06-01T14:22:10Z', updated_at: '2026-06-01T14:22:10Z', next_run_at: '2026-06-11T01:00:00Z', runs: {made: 9, skipped: 0, missed: 0}, last_run: {planned_at: '2026-06-10T01:00:00Z', planned_local: '2026-06-10T03:00:00+02:00', outcome: made, count: 1, manual: false, queue_id: hr_06h0nb0n4r000ey7c6ak1gjkk8, status: delivered}, next_runs: [{at: '2026-06-11T01:00:00Z', local: '2026-06-11T03:00:00+02:00'}]}], next_cursor: bmlnaHRseQ}]
    ScheduleCounts: {x-go: native.runCountsJSON, description: The numbers of a schedule's runs since its creation., examples: [{made: 9, skipped: 0, missed: 0}]}
    ScheduleRun:
      x-go: native.runJSON
      description: |-
        A run that was made, or consecutive ones that were not. A run is missed if a later one is due before it can be made. It is also missed if it would exceed the account's limit of flows or queues, or if its QStash URL group was deleted. A run whose domain is not verified any more, or whose address is blocked, becomes a dead letter. A schedule whose run waits can still be paused or deleted.

        If the system clock jumps forward, the latest run that it has jumped over is made immediately, even if the clock is wrong. If the clock goes back, none of the last ten runs is repeated. After a step back of over 15 minutes, schedules continue from the corrected time, and make the runs that a jump forward had missed.
      examples: [{planned_at: '2026-06-10T01:00:00Z', planned_local: '2026-06-10T03:00:00+02:00', outcome: made, count: 1, manual: false, queue_id: hr_06h0nb0n4r000ey7c6ak1gjkk8, status: delivered}]
    ScheduleTime: {x-go: native.localTimeJSON, description: A planned time., examples: [{at: '2026-06-11T01:00:00Z', local: '2026-06-11T03:00:00+02:00'}]}
    SchedulePreview:
      x-go: native.previewJSON
      description: The next times of an expression.
      properties: {warnings: {$ref: Warnings}}
      examples: [{timezone: Europe/Berlin, in_words: 'at 03:00, every day, Europe/Berlin', next_runs: [{at: '2026-06-11T01:00:00Z', local: '2026-06-11T03:00:00+02:00'}]}]
    DomainItem:
      x-go: [native.domainJSON, native.domainTimesJSON]
      description: A destination domain in a list.
      properties: {status: {enum: [pending, verified]}, record: false}
      examples: [{domain: your-app.com, status: verified, created_at: '2026-06-10T14:22:10Z', verified_at: '2026-06-10T14:30:00Z'}]
    DomainList:
      type: object
      description: All of the account's domains.
      required: [data]
      properties:
        data: {type: array, items: {$ref: DomainItem}, maxItems: 1000, description: Oldest first}
        warnings: {$ref: Warnings}
      examples: [{data: [{domain: your-app.com, status: verified, created_at: '2026-06-10T14:22:10Z', verified_at: '2026-06-10T14:30:00Z'}]}]
    DomainVerified:
      x-go: [native.domainJSON, native.domainTimesJSON]
      description: A verified domain.
      properties:
        status: {const: verified, description: Sends to the domain are accepted.}
        record: false
        created_at: false
        verified_at: {type: string, format: date-time, description: When the domain was verified}
        warnings: {$ref: Warnings}
      examples: [{domain: your-app.com, status: verified, verified_at: '2026-06-10T14:30:00Z'}]
    OriginalEnded:
      x-go: [sendreq.originalJSON, problem.Problem]
      description: The refusal of a duplicate whose original will not be delivered.
      properties: {error: {const: nothing will be sent}, detail: {maxLength: 256}}
      examples: [{error: nothing will be sent, detail: 'this is a duplicate of hr_06k3v9d0g1h2j3k4m5n6p7q8r8, which has failed; send it with a new key, or replay that delivery', duplicate_of: hr_06k3v9d0g1h2j3k4m5n6p7q8r8}]
    DomainPending:
      x-go: [native.domainJSON, problem.Problem]
      description: The record was not found yet. Wait and verify again.
      properties:
        status: {const: pending, description: Sends to the domain are refused.}
        detail: {description: The result of the DNS lookup}
      examples: [{domain: your-app.com, status: pending, record: {type: TXT, name: '_harepost-challenge.your-app.com', value: harepost-verify=01h5c2r8t4w6y0a3e7g9jkmnpr}, error: domain is not verified yet, detail: '_harepost-challenge.your-app.com has no TXT record yet'}]
    DomainName:
      type: object
      description: The domain to add or verify.
      required: [domain]
      properties: {domain: {type: string, description: 'A domain name, without scheme, port or path', maxLength: 253}}
      examples: [{domain: your-app.com}]
    Key:
      x-go: native.keyJSON
      description: An API key or an operator token, without its secret value.
      examples: [{id: key_0b8r1w5z6d4ja, prefix: hp_live_Qw3E, name: help desk, scope: support, payloads: false, expires_at: '2031-06-10T00:00:00Z', expired: false, created_at: '2026-06-10T14:22:10Z', last_used_at: '2026-06-10T15:04:00Z'}]
    KeyList:
      type: object
      description: All of the account's keys, or all operator tokens.
      required: [data]
      properties:
        data: {type: array, items: {$ref: Key}, maxItems: 100, description: Oldest first}
        warnings: {$ref: Warnings}
      examples: [{data: [{id: key_0b8r1w5z6d4ja, prefix: hp_live_Qw3E, name: help desk, scope: support, payloads: false, expires_at: '2031-06-10T00:00:00Z', expired: false, created_at: '2026-06-10T14:22:10Z', last_used_at: '2026-06-10T15:04:00Z'}]}]
    KeyRequest:
      type: object
      description: The name and the restrictions of a new API key.
      properties:
        name: {type: [string, 'null'], description: 'Printable characters, without a space at either end', minLength: 1, maxLength: 128}
        scope: {type: [string, 'null'], enum: [full, send, read, support, null], default: full, description: 'send only sends; read only reads; support reads, replays and resends'}
        payloads: {type: [boolean, 'null'], default: true, description: false denies the key access to payloads and to receivers' responses}
        expires_at: {type: [string, 'null'], format: date-time, description: When the key stops working; never by default}
      examples: [{name: help desk, scope: support, payloads: false, expires_at: '2031-06-10T00:00:00Z'}]
    NewKey:
      x-go: native.newKeyJSON
      description: A newly created API key.
      properties:
        prefix: {pattern: '^hp_live_[0-9A-Za-z]{4}$'}
        scope: {enum: [full, send, read, support]}
        warnings: {$ref: Warnings}
      examples: [{id: key_0b8r1w5z6d4ja, prefix: hp_live_Qw3E, name: help desk, scope: support, payloads: false, expires_at: '2031-06-10T00:00:00Z', expired: false, created_at: '2026-06-10T14:22:10Z', last_used_at: null, api_key: hp_live_Qw3Er5Ty7Ui9Op1As2Df4Gh6Jk8Lz0Xc}]
    OperatorTokenRequest:
      type: object
      description: The name and the restrictions of a new operator token.
      required: [scope]
      properties:
        name: {type: [string, 'null'], description: 'Printable characters, without a space at either end', minLength: 1, maxLength: 128}
        scope: {type: string, enum: [read, backup], description: 'read only reads; backup only takes backups, and always has payload access'}
        payloads: {type: [boolean, 'null'], default: true, description: false denies the key access to payloads and to receivers' responses}
        expires_at: {type: [string, 'null'], format: date-time, description: When the key stops working; never by default}
      examples: [{name: nightly, scope: backup, payloads: true, expires_at: '2031-06-10T00:00:00Z'}]
    NewOperatorToken:
      x-go: native.newTokenJSON
      description: A newly created operator token.
      properties: {prefix: {pattern: '^hp_oper_[0-9A-Za-z]{4}$'}, scope: {enum: [read, backup]}}
      examples: [{id: key_0b8r1w5z6d4ja, prefix: hp_oper_Qw3E, name: nightly, scope: backup, payloads: true, expires_at: null, expired: false, created_at: '2026-06-10T14:22:10Z', last_used_at: null, token: hp_oper_Qw3Er5Ty7Ui9Op1As2Df4Gh6Jk8Lz0Xc}]
    Nothing:
      type: object
      description: An empty object, which may be omitted.
      properties: {}
      examples: [{}]
    SearchResult:
      x-go: native.hitsEndJSON
      description: The hits of a search, exact ones first.
      required: [data]
      properties:
        data: {type: array, items: {$ref: SearchHit}, maxItems: 100, description: The hits}
        warnings: {$ref: Warnings}
      examples: [{data: [{kind: message, id: msg_2yZwUhtgs5Ai8T9yRQJXA58jOr3, match: event_id, exact: true, title: ord_123, account: {id: acc_04t9qm2x7c3e0, name: shop}, application: {id: app_2yZwUhtgs5Ai8T9yRQJXA58jOr2, uid: acme, name: Acme}, uid: null, url: null, event_type: order.paid, created_at: '2026-06-10T14:22:10Z'}], more: false, complete: true, searched: [ids, 'uids, names, URLs and hosts', the event ids and tags of messages], not_searched: [], next_cursor: null}]
    SearchHit:
      x-go: native.hitJSON
      description: An object that matches a search.
      properties:
        account:
          required: [id, name]
          properties:
            id: {type: string, description: The account's id, maxLength: 17, examples: [acc_04t9qm2x7c3e0]}
            name: {type: string, description: Its name, maxLength: 65536, examples: [Acme]}
        application:
          required: [id, uid, name]
          properties:
            id: {type: string, description: The application's id, maxLength: 31, examples: [app_2yZwUhtgs5Ai8T9yRQJXA58jOr2]}
            uid: {type: [string, 'null'], description: Its uid, maxLength: 256, examples: [acme]}
            name: {type: string, description: Its name, maxLength: 65536, examples: [Acme]}
        request: {examples: [{source: harepost_outbox, key: '0b8f6c1e-5d0a-4a57-9d57-6c1f0f3b7a21', app: acme, error: null}]}
      examples: [{kind: message, id: msg_2yZwUhtgs5Ai8T9yRQJXA58jOr3, match: event_id, exact: true, title: ord_123, account: {id: acc_04t9qm2x7c3e0, name: shop}, application: {id: app_2yZwUhtgs5Ai8T9yRQJXA58jOr2, uid: acme, name: Acme}, uid: null, url: null, event_type: order.paid, created_at: '2026-06-10T14:22:10Z'}]
    AuditPage:
      x-go: native.nextJSON
      description: A page of the audit trail, newest first.
      required: [data]
      properties:
        next_cursor: {pattern: $AuditID}
        data: {type: array, items: {$ref: AuditEntry}, maxItems: 100, description: The entries}
        warnings: {$ref: Warnings}
      examples: [{data: [{id: aud_06h0nb0n4r000ey7c6ak1gjkk8, at: '2026-06-10T14:22:10Z', account_id: acc_04t9qm2x7c3e0, action: domain.deleted, object: {type: domain, id: your-app.com, name: null}, application_id: null, changes: [], actor: {type: api_key, id: key_04t9qm2x7c3e0, name: deploy}, request_id: '5f2b8c1d9e0a7b34', address: '203.0.113.7', count: 1, first_at: '2026-06-10T14:22:10Z'}], next_cursor: null}]
    AuditEntry:
      x-go: native.auditEntryJSON
      description: One change, or several that were merged.
      examples: [{id: aud_06h0nb0n4r000ey7c6ak1gjkk8, at: '2026-06-10T14:22:10Z', account_id: acc_04t9qm2x7c3e0, action: domain.deleted, object: {type: domain, id: your-app.com, name: null}, application_id: null, changes: [], actor: {type: api_key, id: key_04t9qm2x7c3e0, name: deploy}, request_id: '5f2b8c1d9e0a7b34', address: '203.0.113.7', count: 1, first_at: '2026-06-10T14:22:10Z'}]
    AuditName: {x-go: native.auditNameJSON, description: An entry's object or actor., examples: [{type: api_key, id: key_04t9qm2x7c3e0, name: deploy}]}
    AuditChange:
      x-go: native.auditChangeJSON
      description: A field that was set. It has no values if they may be secret.
      examples: [{field: url, from: https://old.example:443, to: https://new.example:443}]
    SigningSecret:
      x-go: native.secretJSON
      description: The secret that receivers use to verify signatures.
      properties: {previous_expire_at: false}
      examples: [{signing_secret: whsec_T2YgYWxsIGJpcmRzLCBvbmx5IHRoZSBoYXJlIHBvc3Q=}]
    QStashKeys:
      x-go: qstash.keysJSON
      description: The keys that sign the messages of /v2.
      examples: [{current: sig_V7KQ2M4XHT3BZ6NRWD5YAJCELPF2GU7SOI4XK3MQ6TBZ5HNRWDYA, next: sig_C3JXE5LPF2GU7SOI4MQ6TBZHNRWDYAV7KQ2M4XHT3BZ6NRWD5YAJ}]
    SignIn:
      type: object
      description: The credential for a session.
      required: [key]
      properties: {key: {type: string, description: An API key or the admin token}}
      examples: [{key: hp_live_0123456789abcdefghijABCDEFGHIJ01}]
    Session:
      x-go: native.sessionJSON
      description: Who the caller is, and what it may do.
      properties:
        account: {required: [id, name], properties: {id: {type: string, description: Id of the account, pattern: $AccountID}, name: {type: string, description: The account's name, minLength: 1, maxLength: 128}}}
        warnings: {$ref: Warnings}
      examples: [{role: account, account: {id: acc_04t9qm2x7c3e0, name: acme}, scope: support, payloads: false, key: {id: key_0b8r1w5z6d4ja, prefix: hp_live_Qw3E, name: help desk, scope: support, payloads: false, expires_at: '2031-06-10T00:00:00Z', expired: false, created_at: '2026-06-10T14:22:10Z', last_used_at: '2026-06-10T15:04:00Z'}}]
    AccountName:
      type: object
      description: The name and permissions of a new account.
      required: [name]
      properties:
        name: {type: string, description: "The account's name, in printable characters without leading or trailing spaces", minLength: 1, maxLength: 128}
        trusted: {type: boolean, description: 'A trusted account may send to any address that the server may connect to, without verifying domains, and may send credentials. Requires the admin token. Default: false, or true with --trusted-accounts.'}
      examples: [{name: acme}, {name: orders, trusted: true}]
    NewAccount:
      x-go: native.newAccountJSON
      description: A newly created account.
      properties: {warnings: {$ref: Warnings}}
      examples: [{account_id: acc_04t9qm2x7c3e0, name: acme, api_key: hp_live_8sKq2Zr7VbNf4Xc1Lp9Wd6Ty3Hg5Jm0A, signing_secret: whsec_T2YgYWxsIGJpcmRzLCBvbmx5IHRoZSBoYXJlIHBvc3Q=, trusted: true, created_at: '2026-06-10T14:22:10Z'}]
    Outages:
      type: array
      description: Failures on the server's side for which deliveries wait, without using attempts. Absent if there are none. In a cluster, only the leader has them.
      maxItems: 3
      items:
        type: object
        required: [cause, detail, since]
        properties:
          cause: {type: string, enum: [proxy, resolver, sockets], description: What has failed}
          detail: {type: string, maxLength: 256, description: The latest failure}
          since: {type: string, format: date-time, description: When the first delivery began to wait}
        examples: [{cause: proxy, detail: the egress proxy cannot be reached, since: '2026-06-10T14:22:10Z'}]
      examples: [[{cause: proxy, detail: the egress proxy cannot be reached, since: '2026-06-10T14:22:10Z'}]]
    Health:
      x-go: [api.aliveJSON, api.readyJSON]
      description: The health of the server.
      examples:
        - {status: ok, version: '1.0.0', revision: '0123456789abcdef0123456789abcdef01234567', zone_rules: '2026f', zone_rules_origin: built-in}
        - {status: ready, accepting_sends: false, detail: storage limit reached}
    Account:
      x-go: native.accountJSON
      description: An account, as the operator sees it.
      properties: {warnings: {$ref: Warnings}}
      examples: [{account_id: acc_04t9qm2x7c3e0, name: acme, rate_limit_per_minute: null, suspended: false, trusted: false, created_at: '2026-06-10T14:22:10Z'}]
    QueueName: {type: string, description: The name of a queue. It cannot consist of dots only., maxLength: 128, pattern: '^[0-9A-Za-z_.-]+$', examples: [imports]}
    QueueParallelism:
      type: integer
      description: How many deliveries may have their turn together. Each keeps it through its retries. A new queue has 1.
      minimum: 1
      maximum: 100
      examples: [4]
    Queue:
      x-go: native.queueJSON
      description: |-
        A named queue, whose deliveries take their turns in the order of acceptance. A delivery keeps its turn through its delay and its retries, but not for its callbacks. The limits of its destination apply too. Cancellations, replays and crashes have the same effects as with an ordering key. A pause lets running attempts finish.
      properties: {warnings: {$ref: Warnings}}
      examples: [{name: imports, parallelism: 4, paused: false, lag: 1250, active: 4, created_at: '2026-06-10T14:22:10Z', key_id: key_06k3v9d0g1h2j, updated_at: '2026-06-10T14:30:00Z'}]
    CredentialRequest:
      type: object
      description: All of a credential. It needs oauth, mtls or both.
      required: [origins]
      properties:
        origins: {type: array, items: {type: string, maxLength: 300}, maxItems: 32, description: The origins that may get the credential. A host can begin with `*.`., minItems: 1}
        oauth: {$ref: OAuthRequest}
        mtls:
          type: object
          description: A client certificate, the receiver's CAs, or both. Credentials never share connections or TLS sessions. A receiver may request the certificate by renegotiation, as IIS does. Of several CAs, only the one that expires last causes a warning.
          properties:
            identity: {type: string, maxLength: 32768, description: 'PEM: the private key, its certificate and any intermediates, in any order. The key is never returned.'}
            ca: {type: string, maxLength: 32768, description: "PEM: the CAs that the receiver's certificate must come from, in place of the server's"}
          examples: [{identity: "-----BEGIN CERTIFICATE-----\nMIIB…\n-----END CERTIFICATE-----\n", ca: "-----BEGIN CERTIFICATE-----\nMIIB…\n-----END CERTIFICATE-----\n"}]
      examples: [{origins: [https://api.your-app.com], oauth: {token_url: https://login.your-app.com/token, client_id: webhooks, grant_type: client_credentials, auth_method: client_secret_basic, scopes: [hooks.write], extra_params: {audience: https://api.your-app.com}, extra_headers: {}, client_secret: s3cret}, mtls: {identity: "-----BEGIN CERTIFICATE-----\nMIIB…\n-----END CERTIFICATE-----\n", ca: "-----BEGIN CERTIFICATE-----\nMIIB…\n-----END CERTIFICATE-----\n"}}]
    OAuthRequest:
      type: object
      description: An OAuth2 client. A token without expires_in is renewed after an hour. A token request times out after ten seconds, and follows no redirect. It uses the credential's client certificate and CA if the token server is among the origins. After a failed token request, the next one waits five seconds; meanwhile attempts fail with oauth_failure, unless the previous token is still valid. Secrets are masked in the token server's errors, and an access token of 16 or more characters in a receiver's response.
      required: [token_url, client_id]
      properties:
        token_url: {type: string, maxLength: 8192, description: "The token server's URL, which is subject to SSRF protection"}
        client_id: {type: string, maxLength: 1024, description: The client's id}
        grant_type: {type: string, enum: [client_credentials, refresh_token], description: 'How tokens are requested. Default: the first.'}
        auth_method: {type: string, enum: [client_secret_basic, client_secret_post, client_secret_jwt, tls_client_auth], description: 'How the client authenticates itself. Default: the first. The third sends a signed assertion (RFC 7523). The last uses only the client certificate of the mTLS settings (RFC 8705).'}
        scopes: {type: array, items: {type: string, maxLength: 1024}, maxItems: 512, description: 'The scopes to request, of 1,024 bytes together'}
        client_secret: {type: string, maxLength: 12288, description: The client's secret. It is never returned.}
        refresh_token: {type: string, maxLength: 12288, description: Required for that grant. One that the server issues in its place is stored. It is never returned.}
        extra_params: {type: object, additionalProperties: {type: string, maxLength: 4096}, maxProperties: 16, description: 'Further parameters of token requests, of 4 KiB together'}
        extra_headers: {type: object, additionalProperties: {type: string, maxLength: 4096}, maxProperties: 16, description: 'Further headers of token requests, of 4 KiB together'}
        jwt_params:
          type: object
          description: The key that signs assertions, and their settings
          required: [secret_base64]
          properties:
            secret_base64: {type: string, maxLength: 12288, description: 'A private key, RSA of 2,048 to 4,096 bits or P-256: PEM, or the base64 of PEM or DER. It is never returned.'}
            signing_algorithm: {type: string, enum: [RS256, PS256, ES256], description: 'Default: RS256 for an RSA key, ES256 for P-256.'}
            secret_id: {type: string, maxLength: 1024, description: The kid of the assertions}
            token_expiry_secs: {type: integer, minimum: 0, maximum: 3600, description: 'The lifetime of an assertion. Default: 300.'}
            audience: {type: string, maxLength: 1024, description: 'The aud of the assertions. Default: the token URL.'}
            certificate: {type: string, maxLength: 32768, description: "The key's certificate as PEM, which may also stand beside the key. It supplies both thumbprints, unless one is given."}
            x5t: {type: string, maxLength: 200, description: "The certificate's SHA-1 thumbprint, in hex or base64"}
            x5t_s256: {type: string, maxLength: 200, description: 'Its SHA-256 thumbprint, for the header x5t#S256'}
          examples: [{secret_base64: MIIE…, signing_algorithm: RS256, secret_id: '2026', token_expiry_secs: 60, audience: https://login.your-app.com, certificate: '-----BEGIN CERTIFICATE-----…', x5t: '3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F', x5t_s256: '3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F'}]
      examples:
        - {token_url: https://login.your-app.com/token, client_id: webhooks, grant_type: client_credentials, auth_method: client_secret_basic, scopes: [hooks.write], extra_params: {audience: https://api.your-app.com}, extra_headers: {}, client_secret: s3cret}
        - {token_url: https://login.your-app.com/token, client_id: webhooks, grant_type: refresh_token, refresh_token: '8xLOxBtZp8', auth_method: client_secret_jwt, jwt_params: {secret_base64: MIIE…, signing_algorithm: RS256, secret_id: '2026', token_expiry_secs: 60}}
    Credential:
      x-go: native.credentialJSON
      description: A stored credential, without its secrets.
      properties:
        oauth:
          properties:
            jwt_params: {examples: [{signing_algorithm: RS256, secret_id: '2026', token_expiry_secs: 60, audience: https://login.your-app.com, x5t: '3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F', x5t_s256: '3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F'}]}
          examples: [{token_url: https://login.your-app.com/token, client_id: webhooks, grant_type: client_credentials, auth_method: client_secret_basic, scopes: [hooks.write], extra_params: {audience: https://api.your-app.com}, extra_headers: {}}]
        mtls: {examples: [{certificates: [{subject: CN=webhooks, issuer: CN=Your App CA, fingerprint: '3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f', expires_at: '2027-06-10T14:22:10Z'}], ca: [], expires_at: '2027-06-10T14:22:10Z', warnings: []}]}
      examples: [{name: erp, origins: [https://api.your-app.com], oauth: {token_url: https://login.your-app.com/token, client_id: webhooks, grant_type: client_credentials, auth_method: client_secret_basic, scopes: [hooks.write], extra_params: {audience: https://api.your-app.com}, extra_headers: {}}, mtls: {certificates: [{subject: CN=webhooks, issuer: CN=Your App CA, fingerprint: '3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f', expires_at: '2027-06-10T14:22:10Z'}], ca: [], expires_at: '2027-06-10T14:22:10Z', warnings: []}, created_at: '2026-06-10T14:22:10Z', updated_at: '2026-06-10T14:22:10Z'}]
    Certificate:
      x-go: view.Certificate
      description: A certificate, without its key.
      examples: [{subject: CN=webhooks, issuer: CN=Your App CA, fingerprint: '3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f', expires_at: '2027-06-10T14:22:10Z'}]
    CredentialPage:
      x-go: native.nextJSON
      description: A page of credentials.
      required: [data]
      properties:
        next_cursor: {maxLength: 64, description: The cursor of the next page; null on the last}
        data: {type: array, items: {$ref: Credential}, maxItems: 100, description: By name}
        warnings: {$ref: Warnings}
      examples: [{data: [{name: erp, origins: [https://api.your-app.com], oauth: {token_url: https://login.your-app.com/token, client_id: webhooks, grant_type: client_credentials, auth_method: client_secret_basic, scopes: [hooks.write], extra_params: {audience: https://api.your-app.com}, extra_headers: {}}, mtls: {certificates: [{subject: CN=webhooks, issuer: CN=Your App CA, fingerprint: '3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f', expires_at: '2027-06-10T14:22:10Z'}], ca: [], expires_at: '2027-06-10T14:22:10Z', warnings: []}, created_at: '2026-06-10T14:22:10Z', updated_at: '2026-06-10T14:22:10Z'}], next_cursor: null}]
    Condition:
      x-go: condition.View
      description: Something that is wrong, or waits for a person.
      properties:
        subject:
          properties: {application: {examples: [{id: app_1srOrx2ZWZBpBUvZwXKQmoEYga2, uid: shop-17, name: Shop 17}]}}
          examples: [{type: endpoint, id: ep_1srOrx2ZWZBpBUvZwXKQmoEYga2, node: null, account: null, application: null}]
        next_step: {examples: [{text: Its deliveries start when the queue is resumed., command: harepost queues resume imports}]}
      examples: [{id: cond_5c1f0a9be27d43a86f10, kind: queue_paused, severity: notice, owner: company, title: Queue paused, subject: {type: queue, id: imports, node: null, account: {id: acc_04t9qm2x7c3e0, name: Shop}, application: null}, since: '2026-01-31T12:00:00Z', count: 30, cause: The queue imports is paused; 30 deliveries wait., next_step: {text: Its deliveries start when the queue is resumed., command: harepost queues resume imports}}]
    Conditions:
      x-go: view.conditionsJSON
      description: The verdict, and the conditions behind it.
      properties:
        kinds: {items: {description: A kind with its number of conditions, examples: [{kind: queue_paused, severity: notice, title: Queue paused, total: 1, customers: 0}]}}
        warnings: {$ref: Warnings}
      examples: [{verdict: notice, data: [{id: cond_5c1f0a9be27d43a86f10, kind: queue_paused, severity: notice, owner: company, title: Queue paused, subject: {type: queue, id: imports, node: null, account: {id: acc_04t9qm2x7c3e0, name: Shop}, application: null}, since: '2026-01-31T12:00:00Z', count: 30, cause: The queue imports is paused; 30 deliveries wait., next_step: {text: Its deliveries start when the queue is resumed., command: harepost queues resume imports}}], kinds: [{kind: queue_paused, severity: notice, title: Queue paused, total: 1, customers: 0}]}]
    ExpiringCertificates:
      x-go: native.totalJSON
      description: The certificates that expire first.
      required: [data]
      properties:
        data:
          type: array
          items:
            type: object
            description: The holder of a certificate
            required: [account_id, credential, customer, expires_at]
            properties:
              account_id: {type: string, maxLength: 17, description: Its account}
              credential: {type: [string, 'null'], maxLength: 64, description: The stored credential; null for an endpoint}
              customer: {anyOf: [{$ref: Customer}, {type: 'null'}], description: The endpoint; null for a stored credential}
              expires_at: {type: string, format: date-time, description: 'When it expires, or has expired'}
            examples: [{account_id: acc_04t9qm2x7c3e0, credential: erp, customer: null, expires_at: '2026-06-30T00:00:00Z'}]
          maxItems: 100
          description: By expiry
        warnings: {$ref: Warnings}
      examples: [{data: [{account_id: acc_04t9qm2x7c3e0, credential: erp, customer: null, expires_at: '2026-06-30T00:00:00Z'}], total: 1}]
    SignatureFormatRequest:
      type: object
      description: A signature format. It needs a preset or a header, which cannot be one of the standard signature. The other fields replace those of the preset. In a template, {id} is the webhook-id, {event_type} is empty for a send, and the three timestamps are the attempt's time in Unix seconds, Unix milliseconds and ISO 8601. base64url has no padding. A further header whose value is empty is left out.
      properties:
        preset: {type: string, enum: [stripe, github, shopify], description: The format of a well-known sender}
        header: {type: string, maxLength: 256, description: The header that carries the signature}
        signed_text: {type: string, maxLength: 256, description: 'What is signed: a template with {body}. It can have {id}, {event_type}, {method}, {url}, {timestamp}, {timestamp_ms} and {timestamp_iso}. Default: {body}.'}
        hash: {type: string, enum: [sha1, sha256, sha384, sha512], description: "The HMAC's hash. Default: sha256."}
        encoding: {type: string, enum: [hex, hex_upper, base64, base64url], description: "The signature's encoding. Default: hex."}
        layout: {type: string, maxLength: 256, description: "The header's value: a template with {signature}. Default: {signature}."}
        separator: {type: string, pattern: '^[,; ]{0,2}$', description: Divides the layout into parts. The part with the signature is then repeated for an old secret.}
        headers: {type: object, additionalProperties: {type: string, maxLength: 256}, maxProperties: 8, description: Templates of further headers}
        secret: {type: string, maxLength: 1024, description: "Any text that signs the account's sends. If it is omitted, the stored one stays. An empty one removes that. Endpoints have their own."}
        overlap_seconds: {type: integer, minimum: 0, maximum: 604800, description: 'How long the old secret still signs, in a format with a separator. Default: 86400.'}
      examples:
        - {preset: stripe, secret: an old secret, overlap_seconds: 0}
        - {header: Stripe-Signature, signed_text: '{timestamp}.{body}', hash: sha256, encoding: hex, layout: 't={timestamp},v1={signature}', separator: ',', headers: {}}
    SignatureFormat:
      x-go: [native.formatJSON, native.formatStateJSON]
      description: An account's own signature format, which is sent beside the standard one.
      examples: [{header: Stripe-Signature, signed_text: '{timestamp}.{body}', hash: sha256, encoding: hex, layout: 't={timestamp},v1={signature}', separator: ',', headers: {}, has_secret: true, updated_at: '2026-06-10T14:22:10Z'}]
    QueueList:
      type: object
      description: All of the account's queues.
      required: [data]
      properties:
        data: {type: array, items: {$ref: Queue}, maxItems: 1000, description: By name}
        warnings: {$ref: Warnings}
      examples: [{data: [{name: imports, parallelism: 4, paused: false, lag: 1250, active: 4, created_at: '2026-06-10T14:22:10Z', updated_at: '2026-06-10T14:30:00Z'}]}]
    NewQueue:
      type: object
      description: A queue with its settings.
      required: [name]
      properties:
        name: {$ref: QueueName}
        parallelism: {$ref: QueueParallelism}
        paused: {type: boolean, description: No attempts start.}
      examples: [{name: imports, parallelism: 4, paused: false}]
    QueueChange:
      type: object
      description: Omitted fields are unchanged.
      properties: {parallelism: {$ref: QueueParallelism}, paused: {type: boolean, description: No attempts start.}}
      examples: [{parallelism: 8, paused: false}]
    QueueDeleted:
      x-go: native.deletedQueueJSON
      description: The result of deleting a queue.
      properties: {warnings: {$ref: Warnings}}
      examples: [{canceled: 12}]
    DestinationPage:
      x-go: native.nextJSON
      description: A page of destinations.
      required: [data]
      properties:
        next_cursor: {pattern: $DestinationCursor}
        data: {type: array, items: {$ref: Destination}, description: The destinations; at most 100 per page of a list}
        warnings: {$ref: Warnings}
      examples: [{data: [{destination: https://your-app.com:443, kind: host, pending: 12, in_flight: 1, limit: 1, parallelism: 20, rate: 100, pace: 12.5, paused: false, breaker: open, probe_at: '2026-06-10T14:22:40Z', retry_after_until: '2026-06-10T14:22:30Z', oldest_due_at: '2026-06-10T14:22:10Z', oldest_due_age_seconds: 4.25, success_ratio: 0.25, attempts_per_second: 0.5, p50_ms: 84, p99_ms: 912.5, failing_since: '2026-06-10T14:21:10Z', last_error: {code: http_status, http_status: 503, at: '2026-06-10T14:22:12Z'}, waiting_for: breaker, held_by: url}, {destination: flow:tenant-9, kind: flow, pending: 0, in_flight: 0, limit: null, parallelism: 5, rate: 20, pace: null, paused: true, breaker: closed, probe_at: null, retry_after_until: null, oldest_due_at: null, oldest_due_age_seconds: null, success_ratio: null, attempts_per_second: 0, p50_ms: null, p99_ms: null, failing_since: null, last_error: null, waiting_for: null, held_by: null}], next_cursor: null}]
    Destination:
      x-go: native.destinationJSON
      description: |-
        The backlog, health and limits of a destination. An endpoint's destination is named `flow:` and the endpoint's id. For a dashboard or an alert, use `pending`, `in_flight`, `oldest_due_age_seconds`, `failing_since` and `success_ratio`. `pending` includes deliveries that are due later, and some of `in_flight`, so do not add the two. In `oldest_due_age_seconds`, deliveries in a queue or behind an ordering key count once they have waited for 30 seconds.
      properties:
        quota: {examples: [{limit: 1000, period_seconds: 86400, used: 12, period_started_at: '2026-06-10T14:22:10Z', period_ends_at: '2026-06-11T14:22:10Z'}]}
      examples: [{account_id: acc_04t9qm2x7c3e0, account_name: Acme, destination: https://your-app.com:443, kind: host, pending: 3, in_flight: 1, limit: 8, parallelism: null, rate: null, quota: {limit: 1000, period_seconds: 86400, used: 12, period_started_at: '2026-06-10T14:22:10Z', period_ends_at: '2026-06-11T14:22:10Z'}, pace: null, paused: false, breaker: closed, probe_at: null, retry_after_until: null, oldest_due_at: '2026-06-10T14:23:10Z', oldest_due_age_seconds: 0, success_ratio: 1, attempts_per_second: 12.5, p50_ms: 84, p99_ms: 120, failing_since: null, last_error: null, waiting_for: due, held_by: null, urls: {data: [{destination: https://your-app.com:443/hooks/42, kind: url, pending: 3, in_flight: 0, limit: 1, parallelism: null, rate: null, pace: null, paused: false, breaker: open, probe_at: '2026-06-10T14:23:20Z', retry_after_until: null, oldest_due_at: '2026-06-10T14:23:10Z', oldest_due_age_seconds: 2, success_ratio: 0, attempts_per_second: 0.5, p50_ms: 84, p99_ms: 120, failing_since: '2026-06-10T14:22:10Z', last_error: {code: http_status, http_status: 500, at: '2026-06-10T14:23:12Z'}, waiting_for: breaker, held_by: url}], more: 0}}]
    DestinationBehind:
      x-go: native.behindJSON
      description: Only while a healthy destination falls behind because of its limit on concurrent attempts. The figures cover twenty seconds in which it did.
      examples: [{since: '2026-06-10T14:23:10Z', limit: 160, limit_source: default, arrivals_per_second: 1500, attempts_per_second: 796, latency_ms: 201, suggested_parallelism: 460, needs_max_in_flight: false, command: harepost destinations set https://your-app.com:443 --parallelism 460}]
    DestinationURLs:
      x-go: native.urlsJSON
      description: 'Only on request: the URLs that have deliveries, recent attempts or settings. Their pending counts include only deliveries in memory, and for a paused URL up to 10,000 on disk, so they may be too low.'
      examples: [{data: [{destination: https://your-app.com:443/hooks/42, kind: url, pending: 3, in_flight: 0, limit: 1, parallelism: null, rate: null, pace: null, paused: false, breaker: open, probe_at: '2026-06-10T14:23:20Z', retry_after_until: null, oldest_due_at: '2026-06-10T14:23:10Z', oldest_due_age_seconds: 2, success_ratio: 0, attempts_per_second: 0.5, p50_ms: 84, p99_ms: 120, failing_since: '2026-06-10T14:22:10Z', last_error: {code: http_status, http_status: 500, at: '2026-06-10T14:23:12Z'}, waiting_for: breaker, held_by: url}], more: 0}]
    DestinationError:
      x-go: native.lastErrorJSON
      description: How an attempt failed.
      examples: [{code: tls_failure, detail: the target does not speak TLS, http_status: null, at: '2026-06-10T14:22:12Z'}]
    DestinationChange:
      type: object
      description: Omitted fields are unchanged. null removes a limit and lets sends set it again.
      properties:
        rate: {type: [number, 'null'], minimum: 0.001, maximum: 100000, description: Maximum attempts started per second}
        parallelism: {type: [integer, 'null'], minimum: 1, maximum: 10000, description: 'Maximum concurrent attempts. Unlike the default limit, it counts every attempt, so payloads that hang can fill a low one.'}
        quota:
          type: [object, 'null']
          description: Maximum attempts in each period. A change keeps the count of the present period. So do a crash and a failover, unless the period is one second.
          required: [limit, period_seconds]
          properties:
            limit: {type: integer, minimum: 1, maximum: 1000000000, description: Attempts in each period}
            period_seconds: {type: integer, minimum: 1, maximum: 31622400, description: The length of a period}
          examples: [{limit: 1000, period_seconds: 86400}]
        reset_quota: {type: boolean, description: 'true ends the present period, so that the whole quota is available again'}
        paused: {type: boolean, description: 'Pauses or resumes it, as its own routes do.'}
      examples: [{rate: 50, parallelism: 10}, {quota: {limit: 1000, period_seconds: 86400}, reset_quota: true}, {rate: null, paused: false}]
    AccountPage:
      x-go: native.nextJSON
      description: A page of accounts, sorted by account_id.
      required: [data]
      properties:
        next_cursor: {pattern: $AccountID}
        data: {type: array, items: {$ref: Account}, maxItems: 100, description: The accounts}
        warnings: {$ref: Warnings}
      examples: [{data: [{account_id: acc_04t9qm2x7c3e0, name: acme, rate_limit_per_minute: null, suspended: false, trusted: false, created_at: '2026-06-10T14:22:10Z'}], next_cursor: null}]
    AccountChange:
      type: object
      description: Omitted fields are unchanged.
      properties:
        name: {type: string, description: 'The new name, with the same rules as at creation', minLength: 1, maxLength: 128}
        rate_limit_per_minute: {type: [integer, 'null'], minimum: 0, maximum: 50000000, description: "Maximum sends per minute; 0 for no limit, null for the server's default."}
        suspended: {type: boolean, description: "If true, the account's sends and replays return 403, and its deliveries wait."}
        trusted: {type: boolean, description: 'A trusted account may send to any address that the server may connect to, without verifying domains, and may send credentials. Setting this to false cancels the pending deliveries that depend on it.'}
      examples: [{suspended: true}, {trusted: true}, {name: acme, rate_limit_per_minute: 6000}]
    SecretRotate:
      type: object
      description: Options for a rotation. The body may be omitted.
      properties:
        overlap_seconds: {type: integer, minimum: 0, maximum: 2592000, description: 'How long deliveries are signed with the previous secrets too. Default: 86400.'}
      examples: [{overlap_seconds: 3600}]
    SecretSet:
      type: object
      description: A signing secret of your choice.
      required: [signing_secret]
      properties:
        signing_secret: {type: string, description: whsec_ and the base64 of 24 to 64 random bytes., pattern: $SigningSecret}
        overlap_seconds: {type: integer, minimum: 0, maximum: 2592000, description: 'How long deliveries are signed with the previous secrets too. Default: 86400.'}
      examples: [{signing_secret: whsec_T2YgYWxsIGJpcmRzLCBvbmx5IHRoZSBoYXJlIHBvc3Q=, overlap_seconds: 3600}]
    Rotation:
      x-go: native.secretJSON
      description: The secret that deliveries are signed with from now on.
      properties: {signing_secret: {description: The new signing secret}, warnings: {$ref: Warnings}}
      examples: [{signing_secret: whsec_T2YgYWxsIGJpcmRzLCBvbmx5IHRoZSBoYXJlIHBvc3Q=, previous_expire_at: '2026-06-11T14:22:10Z'}]
    Filter:
      type: object
      description: Selects the deliveries that match all given fields; {} selects all. An unknown, null or empty field returns 400, so that a mistake cannot widen the filter. A period, a target or a cause that can match nothing gets a warning.
      properties:
        status: {type: string, enum: [queued, retrying, rejected, dead_letter], description: rejected or dead_letter for dead letters; queued or retrying for a cancellation.}
        target: {type: string, description: 'Prefix of the target URL, as it was sent', minLength: 1}
        host: {type: string, description: 'Exact host of the target, without the port', minLength: 1, maxLength: 253}
        target_contains: {type: string, minLength: 1, description: Text anywhere in the target URL; case-sensitive}
        payload:
          type: string
          minLength: 1
          maxLength: 256
          description: Text anywhere in the body or payload, whatever its case, charset and compression, the escapes of JSON or a form, and the white space between JSON's tokens. After the name of a JSON member, a number at the end of the text must be whole. It needs payload access. A redacted or erased body never matches. In a job, a key without that access sees three asterisks. The audit trail has only the filter's name, and a job keeps the text, encrypted like a body, for as long as it is listed.
        destination: {type: string, minLength: 1, maxLength: 2400, description: 'Only deliveries of this destination: scheme://host:port, or flow: followed by the flow key. Either the scheme or a default port may be omitted.'}
        cause: {type: string, pattern: '^[a-z_]{1,64}$', description: 'Error code of the last attempt, such as timeout or http_status'}
        response_status: {type: string, pattern: '^([1-9][0-9]{0,2}|[1-9]xx|none)$', description: 'Response to the last attempt: a status such as 503, a class such as 5xx, or none if the attempt got no response'}
        label: {type: string, minLength: 1, description: Only deliveries with this label}
        idempotency_key: {type: string, minLength: 1, description: Only deliveries with this idempotency key}
        ordering_key: {type: string, minLength: 1, description: Only deliveries with this ordering key}
        since: {type: string, format: date-time, description: Created at or after this date}
        until: {type: string, format: date-time, description: Created before this date}
        app: {type: string, maxLength: 256, minLength: 1, description: Only deliveries of the application with this id or uid}
        endpoint: {type: string, maxLength: 256, minLength: 1, description: 'Only deliveries to the endpoint with this id, or together with app this uid'}
        event_type: {type: string, maxLength: 256, minLength: 1, description: Only deliveries of messages with this event type}
        queue: {type: string, maxLength: 256, minLength: 1, description: Only deliveries in this named queue}
        schedule_id: {type: string, maxLength: 256, minLength: 1, description: Only runs of this schedule}
        callback_of: {type: string, maxLength: 30, minLength: 1, description: Only callbacks of the delivery with this id}
        key_id: {type: string, pattern: $MakerID, description: 'Only deliveries that the API key with this id made, also after its revocation'}
        updated_since: {type: string, format: date-time, description: Last changed at or after this date}
        failed_since: {type: string, format: date-time, description: With an attempt that failed at or after this date}
      examples:
        - {host: your-app.com, since: '2026-06-10T00:00:00Z'}
        - {app: acme, endpoint: billing, event_type: order.paid}
        - {queue: imports, schedule_id: nightly-report}
        - {callback_of: hr_06k3v9d0g1h2j3k4m5n6p7q8r8}
        - {key_id: key_06k3v9d0g1h2j}
        - {updated_since: '2026-06-10T00:00:00Z', failed_since: '2026-06-10T00:00:00Z'}
        - {status: rejected, target: https://your-app.com/webhook, label: invoices, idempotency_key: ord_123-paid, ordering_key: customer_7, until: '2026-06-11T00:00:00Z'}
        - {target_contains: /webhook, payload: jane@example.com, destination: https://your-app.com:443, cause: http_status, response_status: '5xx'}
    Job:
      x-go: native.jobJSON
      description: A bulk operation.
      properties: {warnings: {$ref: Warnings}}
      examples: [{job_id: job_0f3k7n9s2v1m4, replay_id: job_0f3k7n9s2v1m4, kind: replay, status: running, matched: 40000, done: 1200, skipped: 0, remaining: 38800, rate_per_second: 500, filter: {host: your-app.com, until: '2026-06-10T14:22:10.001Z'}, created_at: '2026-06-10T14:22:10Z', updated_at: '2026-06-10T14:22:12Z'}]
    JobAttempts:
      x-go: native.jobAttemptsJSON
      description: For a recent replay, resend, or change with replay or keep_retries, how many of its first 1,000 deliveries have arrived. Absent after a restart or a failover.
      examples: [{delivered: 2, failed: 1, waiting: 0}]
    JobResend:
      x-go: native.resendJSON
      description: The details of a job of the kind resend.
      examples: [{task: endpoint.recover, task_id: qtask_371bg508G9MoZAc2k09mXb3uEwD, app_id: app_371bc3eSyvxDvEKfbE4Lxogo9K2, endpoint_id: ep_371bc3eSyvxDvEKfbE4Lxogo9K3, queued: false, throttled: false, error: null}]
    Change:
      type: object
      description: |-
        What to change in a delivery. Omitted fields keep their values. The time and `replay` need the scope support. A delay also holds up the deliveries behind this one in its queue or with its ordering key.

        If an attempt is running and then fails, the change applies to the retry. A new time becomes the time of the retry, which is immediate after a delay of 0, unless the response has Retry-After. After a change of the target, headers, policy or expiry, the delivery gets at least one more attempt unless it expires, even if its attempts are used up or the running one is rejected.

        These restrictions apply:

        - An attempt cannot move beyond `expires_at`, unless that changes too. A replayed delivery does not expire.
        - A new backoff, delay or jitter removes the delivery's `retry_delay`. A QStash message cannot get these.
        - A QStash message can get a timeout of up to 15 minutes only by its id. A change by filter allows only the timeouts of a send.
        - A QStash message with redacted fields cannot move to another host. Neither can the callback of a QStash message with redacted fields, Authorization or Cookie.
        - While the storage is full, a change cannot replay dead letters, or make a delivery more than 256 bytes larger.
        - A delivery from before encryption was turned on cannot get new headers, because they would be stored unencrypted. Cancel it, and send it again.
      properties:
        delay_ms: {type: integer, minimum: 0, maximum: 31536000000, description: Delay from now until the next attempt; 0 runs the delivery now.}
        not_before: {type: string, format: date-time, description: 'Time of the next attempt, at most a year ahead; a past time runs the delivery now. The later of delay_ms and not_before applies.'}
        target: {type: string, format: uri, maxLength: 2048, description: "The whole new URL, under the rules for a send's. If the host changes, headers must set or remove the delivery's Authorization and Cookie."}
        replace_prefix: {$ref: PrefixChange}
        headers: {type: object, maxProperties: 64, additionalProperties: {type: [string, 'null'], maxLength: 16384}, description: 'Headers to set, or with null to remove. The others stay.'}
        delivery: {$ref: Policy}
        expires_at: {type: [string, 'null'], format: date-time, description: The new expiry; null for never.}
        replay: {type: boolean, description: 'Also change a dead letter, and replay it. Default: false.'}
        keep_retries: {type: boolean, description: 'Make an additional attempt now. If it fails, the planned retries keep their number and their times. Default: false.'}
      examples:
        - {keep_retries: true}
        - {delay_ms: 3600000}
        - {not_before: '2026-06-11T08:00:00Z', expires_at: '2026-06-12T08:00:00Z'}
        - {target: https://your-app.com/v2/hook, headers: {X-Version: '2'}, delivery: {max_attempts: 10}}
        - {replace_prefix: {from: https://old.your-app.com, to: https://your-app.com/hooks}, replay: true}
    Run:
      type: object
      description: |-
        How to run a delivery. The body may be omitted. A delivery that is already due keeps its position among the waiting ones.

        With `keep_retries`, even a status that would be final leaves the retries as they are, but `Webhook-Delivery: abort-message` ends a message. A delivery that is already due, or has had 100 such attempts, gets no additional one. Postponing the delivery before that attempt withdraws the attempt. If it is postponed during the attempt, a failure uses up a retry.
      properties:
        keep_retries: {type: boolean, description: 'Make an additional attempt now. If it fails, the planned retries keep their number and their times. Default: false.'}
      examples: [{keep_retries: true}]
    PrefixChange:
      x-go: native.prefixJSON
      description: |-
        Replaces the beginning of a delivery's URL, and keeps the rest of its path and its query. A job leaves other URLs alone. Earlier attempts still show the old URL.

        The delivery's callbacks follow if they have that beginning too, and their Authorization or Cookie is replaced or removed like the delivery's. If only a callback has the old beginning, it is still sent to the old URL: repeat the change once it has failed. For such a callback of a schedule, create the schedule again with the same id.
      examples: [{from: https://old.your-app.com, to: https://your-app.com/hooks}]
    BulkChange:
      type: object
      description: |-
        A request to change deliveries by filter. For a time in the future, the command line and the console set no rate, so that the job reaches each delivery before its old time.
      required: [filter, change]
      properties:
        filter: {$ref: Filter}
        change: {$ref: Change}
        dry_run: {type: boolean, description: 'Count the matches without changing them. Default: false.'}
        as_of: {type: string, format: date-time, description: 'The as_of of a dry run. Deliveries that it has not counted are left alone.', examples: ['2026-06-10T14:22:10.001Z']}
        rate_per_second: {type: integer, minimum: 1, maximum: 1000000, description: 'Maximum deliveries per second. If omitted, the job runs as fast as it can without delaying other work.'}
      examples:
        - {filter: {}, change: {replace_prefix: {from: https://old.your-app.com, to: https://your-app.com/hooks}, replay: true}, dry_run: true}
        - {filter: {host: your-app.com}, change: {delay_ms: 0}, rate_per_second: 500}
    JobChange:
      x-go: native.changeJSON
      description: For the kind change, what the job changes. It has no values of headers.
      examples:
        - {replace_prefix: {from: https://old.your-app.com, to: https://your-app.com/hooks}, set_headers: [Authorization], removed_headers: [Cookie], never_expires: true, replay: true}
        - {target: https://your-app.com/hook, delivery_fields: [max_attempts], not_before: '2026-06-11T08:00:00Z', expires_at: '2026-06-12T08:00:00Z'}
    JobList:
      type: object
      description: The running and recently finished jobs.
      required: [data]
      properties:
        data: {type: array, items: {$ref: Job}, maxItems: 200, description: 'Newest first; at most 100 of the kind resend, and 100 others'}
        warnings: {$ref: Warnings}
      examples: [{data: [{job_id: job_0f3k7n9s2v1m4, replay_id: job_0f3k7n9s2v1m4, kind: replay, status: running, matched: 40000, done: 1200, skipped: 0, remaining: 38800, rate_per_second: 500, filter: {host: your-app.com, until: '2026-06-10T14:22:10.001Z'}, created_at: '2026-06-10T14:22:10Z', updated_at: '2026-06-10T14:22:12Z'}]}]
    DryRun:
      x-go: [native.dryRunJSON, '*native.changeCountJSON']
      description: |-
        The result of a dry run. A route that has no dry run refuses `dry_run`, and does nothing.

        To affect only what was counted, repeat `as_of` in the real request: beside `filter`, or in the query of a purge. The console does that, and so does a command that asks for confirmation. With the same filter and change, the job's `matched` is this count, also after a restart. The job leaves alone a delivery that was accepted or has come to match since. It takes one that has gone from queued to retrying. It counts one as `skipped` that has ended, was replayed, or got a URL outside the filter.

        A repeat of a request with `as_of` returns the same job, unless that was canceled. The server keeps an account's last 100 counts. For an older one, the job counts again, and `matched` lacks the deliveries that it would skip.
      properties:
        skip_reason: {examples: ['hr_06h0nb0n4r000ey7c6ak1gjkk8: a resend of it is due: wait for that attempt']}
        warnings: {$ref: Warnings}
      examples: [{dry_run: true, matched: 40000}]
    Bulk:
      type: object
      description: A request for a bulk operation.
      required: [filter]
      properties:
        filter: {$ref: Filter}
        dry_run: {type: boolean, description: 'Count the matches without changing them. Default: false.'}
        as_of: {type: string, format: date-time, description: 'The as_of of a dry run. Deliveries that it has not counted are left alone.', examples: ['2026-06-10T14:22:10.001Z']}
        rate_per_second: {type: integer, minimum: 1, maximum: 1000000, description: 'Maximum deliveries per second. If omitted, the job runs as fast as it can without delaying other work.'}
      examples: [{filter: {host: your-app.com}, dry_run: true}, {filter: {label: invoices}, rate_per_second: 500}]
    Warnings:
      type: array
      maxItems: 17
      items: {type: string}
      description: 'Advice about a request that was accepted, such as headers that are never forwarded, clamped numbers of the retry policy, a body without a Content-Type, or times of a schedule that may not be the intended ones. Lists at most 16, followed by the number of others. Absent if there are none.'
      examples: [[header "Host" is not forwarded]]
    NodeStanding:
      x-go: api.standingJSON
      description: The role and progress of a node in its cluster.
      examples: [{node_id: n1, role: leader, term: 3, leader_id: n1, commit_index: 5120, applied_index: 5120, lag_entries: 0, leader_contact_ms: 0}]
    ClusterNode:
      x-go: api.memberJSON
      description: A member of the cluster, as the responding node sees it. Unknown values are null.
      examples: [{node_id: n2, address: '10.0.0.2:7400', api_url: http://10.0.0.2:8080, version: '1.0.0', zone_rules: '2026f', voter: true, reachable: true, contact_ms: 12, lag_entries: 0, lag_bytes: 0}]
    ClusterStatus:
      x-go: api.clusterJSON
      description: The status of a cluster, as one node sees it.
      examples: [{node_id: n1, role: leader, term: 3, leader_id: n1, commit_index: 5120, applied_index: 5120, lag_entries: 0, leader_contact_ms: 0, cluster_id: '8f0c2b7a4d5e6f708192a3b4c5d6e7f8', version: '1.0.0', last_index: 5120, snapshot_index: 4096, snapshot_at: '2026-06-10T14:22:10Z', failure_tolerance: 1, nodes: [{node_id: n2, address: '10.0.0.2:7400', api_url: http://10.0.0.2:8080, version: '1.0.0', zone_rules: '2026f', voter: true, reachable: true, contact_ms: 12, lag_entries: 0, lag_bytes: 0}]}]
    ClusterSnapshot:
      x-go: api.snapshotJSON
      description: A snapshot. The node's state no longer needs the log up to its index.
      properties: {warnings: {$ref: Warnings}}
      examples: [{node_id: n1, index: 5120}]
    ScrubRequest:
      type: object
      description: What a scrub covers.
      properties:
        index: {type: integer, minimum: 0, description: 'The index of an earlier response. If omitted, the scrub covers everything that has been erased so far.'}
      examples: [{index: 0}]
    NodeScrubRequest:
      type: object
      description: What a scrub covers on one node.
      required: [index]
      properties: {index: {type: integer, minimum: 0, description: The index that `POST /v1/scrub` has returned}}
      examples: [{index: 0}]
    Source:
      x-go: native.sourceJSON
      description: An outbox table or a stream. While it fails, its numbers are the last known.
      properties:
        account_id: {pattern: '^acc_[0-9a-z]{13}$', description: 'The account that sends, once it is found'}
      examples: [{name: harepost_outbox, kind: postgres, address: postgres://db:5432/shop, account_id: acc_04t9qm2x7c3e0, account_name: shop, state: waiting, reason: rate limit exceeded, since: '2026-06-10T14:22:10Z', lag_seconds: 4.2, pending: 310, pending_known: true, refused: 1, accepted: 52000}]
    SourceList:
      type: object
      description: All sources.
      required: [data]
      properties:
        data: {type: array, items: {$ref: Source}, description: In the order of `--source`}
        warnings: {$ref: Warnings}
      examples: [{data: [{name: harepost_outbox, kind: postgres, address: postgres://db:5432/shop, account_id: acc_04t9qm2x7c3e0, account_name: shop, state: waiting, reason: rate limit exceeded, since: '2026-06-10T14:22:10Z', lag_seconds: 4.2, pending: 310, pending_known: true, refused: 1, accepted: 52000}]}]
    RefusedRequest:
      x-go: native.refusalJSON
      description: A request of a source that can never be accepted as it is.
      examples: [{id: '1041', key: '0b0e4f0c-5a55-4c0e-9d51-6f1a3c1f7e42', app: acme, bytes: 184, created_at: '2026-06-10T14:22:10Z', error: 'body.eventType: field required'}]
    RefusedPage:
      x-go: native.nextJSON
      description: A page of refused requests.
      required: [data]
      properties:
        next_cursor: {maxLength: 19}
        data: {type: array, items: {$ref: RefusedRequest}, maxItems: 100, description: The requests}
        warnings: {$ref: Warnings}
      examples: [{data: [{id: '1041', key: '0b0e4f0c-5a55-4c0e-9d51-6f1a3c1f7e42', app: acme, bytes: 184, created_at: '2026-06-10T14:22:10Z', error: 'body.eventType: field required'}], next_cursor: '1041'}]
    RefusedCount: {x-go: native.refusedCountJSON, description: The result of a retry or a purge., examples: [{count: 3}]}
    Scrub:
      x-go: api.scrubJSON
      description: The progress of a scrub.
      properties: {warnings: {$ref: Warnings}}
      examples: [{index: 5120, nodes: [{node_id: n1, status: done, detail: null}], done: true}]
    NodeScrub:
      x-go: api.nodeScrub
      description: The progress of a scrub on one node.
      properties: {warnings: {$ref: Warnings}}
      examples: [{node_id: n2, status: failed, detail: an earlier backup is still being downloaded}]
    SvixTokenRequest:
      type: object
      description: The organization of a token. Give at most one field; with neither, it is Svix's default organization.
      properties:
        org_id: {type: string, pattern: '^org_', maxLength: 128, description: Id of any organization}
        account_id: {type: string, pattern: $AccountID, description: 'Id of an existing account, whose organization is used'}
      examples: [{account_id: acc_04t9qm2x7c3e0}, {org_id: org_23rb8YdGqMT0qIzpgGwdXfHirMu}]
    SvixToken:
      x-go: svix.orgTokenJSON
      description: An organization's token.
      properties: {warnings: {$ref: Warnings}}
      examples: [{token: eyJhbGciOi..., org_id: org_23rb8YdGqMT0qIzpgGwdXfHirMu}]
    ClusterTransfer:
      type: object
      description: The target of a leadership transfer.
      properties:
        node_id: {type: string, minLength: 1, maxLength: 63, description: 'Id of a voting node. If omitted, the most up-to-date node is chosen.'}
      examples: [{node_id: n2}]
    ClusterLeader:
      x-go: api.leaderJSON
      description: The current leader.
      properties: {warnings: {$ref: Warnings}}
      examples: [{leader_id: n2}]

  requestBodies:
    Batch:
      required: true
      content: {application/json: {schema: {type: array, maxItems: 10000, items: {$ref: Send}}, example: [{target: https://your-app.com/webhook, body: {order: ord_123, paid: true}}, {target: https://your-app.com/webhook, body: {order: ord_124, paid: false}, delivery: {max_attempts: 10}}]}, application/x-ndjson: {schema: {type: string, description: One send per line. Empty lines are ignored.}, example: "{\"target\": \"https://your-app.com/webhook\", \"body\": {\"order\": \"ord_123\", \"paid\": true}}\n{\"target\": \"https://your-app.com/webhook\", \"body\": {\"order\": \"ord_124\", \"paid\": false}, \"delivery\": {\"max_attempts\": 10}}\n"}}
