# The hand-written part of the document of /api/v1. `make api-docs` adds the routes and the fields of the
# Go types; doc.go describes the abbreviations.
openapi: '3.1.0'
info:
  title: Harepost fan-out
  version: '1'
  license: {name: See LICENSE in the source, url: https://github.com/harepost/harepost/blob/main/LICENSE}
  summary: Webhooks for your customers, through routes that work with Svix's client libraries
  description: |-
    An application stands for one of your customers. A message that you create for it is delivered to each of its matching endpoints, and retried until it arrives or runs out of attempts.

    An inbox is an application that receives a provider's webhooks. Its `url` ends with `/in/{token}`, takes POST, PUT and the GET of a handshake, and needs no other token. It responds as the provider expects, and its errors have the fields `error` and `detail`. Svix Ingest's libraries manage inboxes as sources under `/ingest/api/v1/source`, with the tokens, pages and errors of this document. No OpenAPI document describes those two paths.

    Each operation names in `x-scope` the scope that an API key needs. `full` covers every scope, and `support` also covers `read`. An application's token is also limited to the scope of the key that made it.

    An unknown field of a body gets 422, unless it is null or a response has shown it. Unknown parameters are ignored, and null counts as absent except in a PATCH. A path may end with a slash. HEAD works wherever GET does. An unknown path gets the response NotFound, an unsupported method MethodNotAllowed, and OPTIONS Preflight. Every response has the headers X-Request-Id and Access-Control-Allow-Origin, and most have Cache-Control: no-store. The exception is a request whose line and headers are too large or do not arrive: its error may be that of /v1, without Access-Control-Allow-Origin. The limits in this document are defaults, and server flags can change some of them.

    An object that was read can be written back, and fields that only the server sets keep their values. Changing an id, or an event type's name, gets 422. A serializer's mark such as `$type` is accepted. Three settings have two names: eventTypes and filterTypes, throttleRate and rateLimit, featureFlags and featureFlag. If the two values differ, the one that was changed applies. If that is uncertain, as when the object has changed since it was read, the request gets 422. To change only the older name, send back updatedAt too.

    Besides the differences in docs/svix-api.md, Harepost differs from Svix's open source server in these ways:

    - It has these features of Svix's cloud: transformations, OAuth2, mutual TLS, replay-missing, bulk-replay, expunge-all-contents, the OpenAPI import, background tasks, tags, payloadRetentionHours and with_msg.
    - It has API keys, capabilities and expire-all.
    - A recovery is not limited to 10,000 messages.
    - An Ed25519 key signs with v2a as well as v1a.
    - More headers are reserved; see the schema Headers.
    - An application's token may send an empty list of event types, as svix-react does.
    - Characters and lengths follow the less strict of Svix's server and cloud, with a limit where Svix has none.
    - A whole OpenAPI document as a schema, and a name of dots alone, get 422.
    - Errors have other words, except that those about URLs contain `must be http or https` or `endpoint_https_only`.

    Like that server, Harepost ignores the cloud's expanded_statuses and a token's sessionId. A destination's batchSize and maxWaitSecs have no effect either. Unlike in Svix's cloud, deleting an endpoint's mtls settings also removes its CAs.

    In a cluster, every node accepts every request and forwards it to the leader if necessary. X-Harepost-Node names the node that handled it. A stale read also has X-Harepost-Applied-Index and X-Harepost-Age-Ms.
servers: [{url: /}]

tags:
  - {name: Applications, description: Manage your customers.}
  - {name: Endpoints, description: Manage the URLs that receive an application's messages.}
  - {name: Messages, description: 'Create, read and replay messages.'}
  - name: Attempts
    description: |-
      Read the requests that were made to endpoints.

      Retries follow --svix-retry-schedule. A waiting message keeps its number of attempts if delays are added to the schedule. A Retry-After can at most double a delay, and within that limit the retry never comes earlier. After a 429 with a Retry-After of at most a minute, the retry comes at that time. Up to five such attempts do not count toward the schedule, unless it has no retries.

      A replay or an update of a throttled endpoint tries it again without waiting, and a new URL starts without the old one's throttling. Two short outages five days apart do not disable an endpoint that rarely gets messages, unless a message fails its last attempt.

      A waiting message that is dropped gets an attempt with the status code 0, whose response is `canceled:` and the reason. That counts as no failed attempt. The message is then canceled, or failed if its endpoint is disabled. A message that has arrived before stays a success.
  - name: Polling
    description: |-
      Read an endpoint's messages instead of receiving requests.

      After a commit of only a part of a page, the rest comes again when the lease expires. A commit of a page from before a seek is ignored, unless the server has restarted or the leader has changed in between: the commit then undoes the seek.

      After a restore from a backup, each consumer has the backup's position. Committing the offset of a lost message skips nothing; if that gets 422, poll again.

      With readPoller, messages stay pending. It is the only way to poll a restored server that does not deliver.

      The condition consumer_behind begins when an unread message has used half of its retention time, or earlier if the data exceeds three quarters of --max-data-bytes. A page's missed does not count messages whose payload has expired.
  - name: Inboxes
    description: |-
      Receive and verify the webhooks of other services.

      Svix Ingest's routes cover sources with their URL, portal link and log, and their endpoints with secrets, headers and transformations. They show an inbox of a provider that Svix lacks as generic-webhook, because the libraries fail on an unknown type. Saving such a source unchanged keeps its secret and its verification. Svix's Terraform provider is untested with those routes.
  - name: Tasks
    description: |-
      Replay or expunge many messages in the background.

      A replay's successful attempt drops the message's planned retries. A message whose attempt fails needs another replay, unless a retry is planned. Your tasks for one endpoint run one after another, within its rate limit, and do not wait for the customer's tasks. A task fails if its endpoint is disabled or deleted, or the account is suspended.
  - {name: Event types, description: Describe the kinds of messages.}
  - {name: Operational webhooks, description: "Receive messages about your customers' endpoints. Those about an inbox also have sourceId, and its failures have the types ingest.endpoint.disabled, ingest.message.attempt.failing, ingest.message.attempt.exhausted and ingest.message.attempt.recovered. Each is stored together with the change that causes it, even on a full disk, so only damaged data can lose one. You can also subscribe as on Svix's open source server: in the organization org_00000000000SvixManagement00, add endpoints to an application whose uid is your organization's id."}
  - name: Tokens
    description: |-
      Give customers access to their own application. If a restricted API key has created a token, revoking the key revokes the token too.

      An organization's id is any text that begins with org_, and is case-sensitive. Only an account from `harepost accounts create` loses its JWTs when it is deleted. The JWT secret is text for HS256, HS384 and HS512, and otherwise a PEM key. With a public key, the server accepts the JWTs that the key verifies, and signs its own with a generated secret.
  - {name: Server, description: Monitor the server.}

x-packages:
  condition: engine/condition
  endpoints: api/internal/svix/endpoints
  inboxes: api/internal/svix/inboxes
  messages: api/internal/svix/messages
  provider: internal/provider
  rest: api/internal/svix/rest
  svix: api/internal/svix
  tasks: api/internal/svix/tasks
  view: api/internal/view

x-constants:
  Capabilities: [ViewBase, ViewEndpointSecret, ManageEndpointSecret, ManageEndpoint, ManageTransformations, CreateAttempts]
  HeaderName: "^[!#$%&'*+.^_`|~0-9A-Za-z-]+$"
  Text: '^[^\x00-\x08]*$'

components:
  securitySchemes:
    organization: {type: http, scheme: bearer, description: "An account's API key, or an organization's JWT from `harepost svix token`. It reaches the whole account."}
    application:
      type: http
      scheme: bearer
      bearerFormat: JWT
      description: A token from createAppToken, which reaches one application. Each operation names the capability that it needs. If a proxy uses Authorization, send the token as X-Harepost-Token.
    poller: {type: http, scheme: bearer, description: "A token from getPollToken, which reaches one polling endpoint. It counts against the limits of its application's tokens."}

  parameters:
    App: {x-after: [app, app-portal-access, dashboard-access], name: app, in: path, required: true, description: The application's id or uid, schema: {$ref: Name}, example: shop}
    Endpoint: {x-after: endpoint, name: endpoint, in: path, required: true, description: The endpoint's id or uid, schema: {$ref: Name}, example: erp}
    Inbox: {x-after: inbox, name: app, in: path, required: true, description: The inbox's id or uid, schema: {$ref: Name}, example: billing}
    Poller: {x-after: [polling-endpoint, poller, destination], name: endpoint, in: path, required: true, description: The polling endpoint's id or uid, schema: {$ref: Name}, example: laptop}
    Consumer: {x-after: consumer, name: consumer, in: path, required: true, description: A name of your choice. An endpoint has at most 100 consumers., schema: {$ref: ConsumerName}, example: worker}
    Message: {x-after: msg, name: msg, in: path, required: true, description: The message's id or eventId, schema: {$ref: Name}, example: order-1}
    Attempt: {x-after: attempt, name: attempt, in: path, required: true, description: The attempt's id, schema: {$ref: AttemptID}, example: atmpt_371bcYp4X4mq1XUsH5MbXDGinue}
    Task: {x-after: background-task, name: task, in: path, required: true, description: The task's id, schema: {$ref: TaskID}, example: qtask_371bcYp4X4mq1XUsH5MbXDGinue}
    EventType: {x-after: event-type, name: name, in: path, required: true, description: The event type's name, schema: {$ref: Name}, example: order.paid}
    ImportedApp: {name: app, in: path, required: true, description: The id that the application has on the other server, schema: {$ref: AppID}, example: app_371bcYp4X4mq1XUsH5MbXDGinue}
    ImportedEndpoint:
      name: endpoint
      in: path
      required: true
      description: The id that the endpoint has on the other server
      schema: {$ref: EndpointID}
      example: ep_371bcYp4X4mq1XUsH5MbXDGinue
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |-
        For 12 hours after a success, a request with the same key, token, path and query gets the first result and is not carried out again. With another body, it gets 409.

        Messages are compared by event type, eventId, channels, tags and payload. White space and the order of the payload's members do not count, and neither does a payload that has expired or was erased.

        A new message, application or endpoint is stored together with its key. Other requests can run twice if the server crashes before it has stored the key.
      schema: {type: string}
      example: order-1
    Consistency:
      name: consistency
      in: query
      description: In a cluster, stale reads from this node, which may lag, instead of from the leader.
      schema: {type: string, enum: [strong, stale], default: strong}
      example: stale
    Limit:
      name: limit
      in: query
      description: The most items in a page. A page also ends at about 1 MiB.
      schema: {type: integer, minimum: 0, maximum: 250, default: 50}
      example: 20
    Iterator:
      name: iterator
      in: query
      description: The iterator or prevIterator of an earlier page of this list
      schema: {type: string, maxLength: 258}
      example: app_371bcYp4X4mq1XUsH5MbXDGinue
    ConditionKind: {name: kind, in: query, description: Only the conditions of this kind, schema: {type: string, pattern: '^[a-z_]{1,64}$'}, example: queue_paused}
    ConditionLimit: {name: limit, in: query, description: How many conditions of each kind and owner to list, schema: {type: integer, minimum: 1, maximum: 1000, default: 20}, example: 5}
    Order: {name: order, in: query, description: "The order by time of creation, or of event types by name", schema: {type: string, enum: [ascending, descending]}, example: descending}
    Before:
      name: before
      in: query
      description: Only items before this time. A page covers at most 90 days.
      schema: {type: string, format: date-time}
      example: '2026-01-31T12:00:00Z'
    After:
      name: after
      in: query
      description: Only items after this time. Without before and iterator, the page is the oldest one; continue with prevIterator.
      schema: {type: string, format: date-time}
      example: '2026-01-31T12:00:00Z'
    EventTypes:
      name: event_types
      in: query
      description: Only these event types, each as in SelectedType. They may also be separated by commas, or named event_types[].
      schema: {type: array, items: {type: string, pattern: '^[^*]+$'}, maxItems: 100}
      example: [order.paid]
    Channel: {name: channel, in: query, description: Only messages with this channel, schema: {$ref: Channel}, example: eu}
    Tag: {name: tag, in: query, description: Only messages with this tag, schema: {$ref: Tag}, example: project_1}
    WithMessage: {name: with_msg, in: query, description: 'Whether each attempt has its message, which is without its payload', schema: {type: boolean, default: false}, example: true}
    WithStatus: {name: with_status, in: query, description: 'Whether each message has its status over all endpoints, as delivery', schema: {type: boolean, default: false}, example: true}
    DeliveryStatus: {name: status, in: query, description: Only messages with this status over all endpoints, schema: {$ref: DeliveryStatus}, example: failed}
    PayloadText:
      name: payload
      in: query
      description: Only messages whose payload has this text of at most 256 bytes, whatever its case and the escapes of JSON or a form. After the name of a JSON member, a number at the end of the text must be whole. A key without payload access gets 403.
      schema: {type: string, maxLength: 256}
      example: ord_123
    WithSkipped: {name: with_skipped, in: query, description: Whether the list also has the endpoints that were skipped, schema: {type: boolean, default: false}, example: true}
    DryRun:
      name: dry_run
      in: query
      description: Only count the messages, also for a disabled endpoint.
      schema: {type: boolean, default: false}
      example: true
    DryRunIterator:
      name: iterator
      in: query
      description: With dry_run, the iterator of the previous count
      schema: {type: string, maxLength: 32}
      example: '019c13ec2e0000005f3a9c1d7e2b8046'
    WithContent: {name: with_content, in: query, description: 'Whether to include payloads, or the responses of attempts', schema: {type: boolean, default: true}, example: false}
    Status:
      name: status
      in: query
      description: Only items with this status
      schema: {type: integer, enum: [0, 1, 2, 3, 4]}
      example: 2
    StatusCodeClass:
      name: status_code_class
      in: query
      description: Only attempts with an HTTP status of this class; 0 for no response
      schema: {type: integer, enum: [0, 100, 200, 300, 400, 500]}
      example: 500
    AttemptEndpoint: {name: endpoint_id, in: query, description: Only attempts at the endpoint with this id or uid. An id also finds a deleted endpoint., schema: {$ref: Name}, example: erp}
    WithHealth:
      name: with_health
      in: query
      description: Whether to include each endpoint's health. A page then has 50 endpoints at most.
      schema: {type: boolean, default: false}
      example: true
    StatsPeriod: {name: period, in: query, description: 'Adds traffic, which since and until do not affect. hour has up to 60 buckets of a minute, day 24 of an hour, and week 28 of six hours.', schema: {type: string, enum: [hour, day, week]}, example: week}
    Since:
      name: since
      in: query
      description: 'The start of the period: 28 days before until by default, and at the earliest'
      schema: {type: string, format: date-time}
      example: '2026-01-31T12:00:00Z'
    Until:
      name: until
      in: query
      description: 'The end of the period: now by default, and at the latest'
      schema: {type: string, format: date-time}
      example: '2026-01-31T12:00:00Z'
    ExcludeNoEndpoints: {name: exclude_apps_with_no_endpoints, in: query, description: Leaves out the applications without endpoints, schema: {type: boolean, default: false}, example: true}
    ExcludeDisabledEndpoints: {name: exclude_apps_with_disabled_endpoints, in: query, description: 'Leaves out the applications that have endpoints, all of them disabled', schema: {type: boolean, default: false}, example: true}
    ExcludePlayEndpoints: {name: exclude_apps_with_svix_play_endpoints, in: query, description: 'Leaves out the applications that have endpoints, all of them at play.svix.com', schema: {type: boolean, default: false}, example: true}
    GetIfExists: {name: get_if_exists, in: query, description: 'Returns the application that has the uid, instead of 409', schema: {type: boolean, default: false}, example: true}
    IncludeArchived: {name: include_archived, in: query, description: Whether to list archived event types, schema: {type: boolean, default: false}, example: true}
    ArchiveStatus: {name: archive_status, in: query, description: Which event types to list. It overrides include_archived., schema: {type: string, enum: [active, archived, all]}, example: all}
    WithSchemas: {name: with_content, in: query, description: Whether to include the schemas, schema: {type: boolean, default: false}, example: true}
    Expunge: {name: expunge, in: query, description: Deletes the event type instead of archiving it, schema: {type: boolean, default: false}, example: true}
    TaskStatus: {name: status, in: query, description: Only tasks with this status, schema: {$ref: TaskStatus}, example: running}
    TaskKind: {name: task, in: query, description: Only tasks of this kind, schema: {$ref: Name}, example: endpoint.recover}
    TaskEndpoint: {name: endpoint_id, in: query, description: Only tasks of this endpoint, schema: {$ref: EndpointID}, example: ep_371bcYp4X4mq1XUsH5MbXDGinue}
    IfNoneMatch: {name: If-None-Match, in: header, description: 'ETags of earlier responses, separated by commas; * matches any.', schema: {type: string}, example: '"5d41402abc4b2a76"'}
    EarlierEndpoints:
      name: earlier
      in: query
      description: How many endpoints the import would have added to the application before this one.
      schema: {type: integer, minimum: 0, maximum: 65535, default: 0}
      example: 1
    PollLimit: {name: limit, in: query, description: The most messages in a page, schema: {type: integer, minimum: 1, maximum: 1000, default: 50}, example: 100}
    Wait: {name: wait_ms, in: query, description: How long an empty poll waits for a message. Not in Svix., schema: {type: integer, minimum: 0, maximum: 30000, default: 0}, example: 25000}
    WithRequest: {name: with_request, in: query, description: Whether each message has its exact request instead of its payload. Not in Svix., schema: {type: boolean, default: false}, example: true}
    Lease:
      name: lease_duration_ms
      in: query
      description: How long until the messages are returned again, unless they are confirmed
      schema: {type: integer, minimum: 0, maximum: 3600000, default: 300000}
      example: 60000
    StartingPosition:
      name: starting_position
      in: query
      description: 'Where a new consumer starts: at the oldest stored message, or after the newest'
      schema: {type: string, enum: [earliest, latest], default: earliest}
      example: latest
    PollIterator: {name: iterator, in: query, description: The iterator of the previous page, schema: {type: string, pattern: '^[0-9]+$'}, example: '42'}
    PollAfter: {name: after, in: query, description: 'Without an iterator, the time at which to start', schema: {type: string, format: date-time}, example: '2026-01-31T12:00:00Z'}
    PollEventType: {name: event_type, in: query, description: Only messages with exactly this event type, schema: {$ref: SelectedType}, example: order.paid}
    WithSubscribers: {name: with_subscribers, in: query, description: Whether to count the endpoints that have chosen it. Not in Svix., schema: {type: boolean, default: false}, example: true}
    WithExample: {name: with_example, in: query, description: Whether to add the payload of its test events. Not in Svix., schema: {type: boolean, default: false}, example: true}

  headers:
    X-Request-Id:
      x-every-response: true
      required: true
      description: The request's X-Request-Id if it is valid, otherwise a generated id
      schema: {type: string, pattern: '^[0-9A-Za-z_.:/=+-]{1,128}$'}
      example: '3f9c0d51a7e2b846'
    X-Harepost-Warning:
      x-every-response: true
      description: Present if a change is stored, but may not have the intended effect
      schema: {type: string, maxLength: 2048}
      example: a name in the filter is no path
    Access-Control-Allow-Origin: {x-every-response: true, required: true, description: Any web page may read the response., schema: {type: string, const: '*'}, example: '*'}
    Cache-Control:
      x-every-response: true
      description: The response must not be cached. It is absent if the request was refused before its token was read.
      schema: {type: string, const: no-store}
      example: no-store
    Retry-After: {required: true, description: Whole seconds to wait before retrying, schema: {type: integer, minimum: 1, maximum: 2592000}, example: 1}
    WWW-Authenticate: {required: true, description: How to authenticate, schema: {type: string, const: Bearer realm="harepost"}, example: Bearer realm="harepost"}
    Allow:
      required: true
      description: The methods that the path supports
      schema: {type: string, pattern: '^(GET, HEAD, )?(POST, )?(PUT, )?(PATCH, )?(DELETE, )?OPTIONS$'}
      example: POST, OPTIONS
    AllowMethods: {required: true, description: Every method is allowed., schema: {type: string, const: '*'}, example: '*'}
    AllowHeaders: {description: The request's Access-Control-Request-Headers, schema: {type: string}, example: authorization}
    MaxAge: {required: true, description: Seconds for which a browser may reuse the response, schema: {type: integer, const: 600}, example: 600}
    Vary:
      required: true
      description: The header that the response depends on
      schema: {type: string, const: Access-Control-Request-Headers}
      example: Access-Control-Request-Headers
    ETag: {required: true, description: Changes with the document, schema: {type: string, pattern: '^"[0-9a-f]{16}"$'}, example: '"5d41402abc4b2a76"'}
    Public: {required: true, description: The response may be cached for five minutes., schema: {type: string, const: 'public, max-age=300'}, example: 'public, max-age=300'}
    AnyOrigin: {description: Any web page may read the response., schema: {type: string, const: '*'}, example: '*'}
    RetryHint: {description: Whole seconds to wait before retrying, schema: {type: integer, minimum: 1, maximum: 60}, example: 1}

  responses:
    Unhealthy: {x-status: 500, description: The node is not ready., content: {application/json: {schema: {$ref: Unhealthy}}}}
    Done: {x-status: 204, description: The request has succeeded.}
    Document:
      x-status: 200
      description: The document
      headers: {ETag: {$ref: ETag}, Cache-Control: {$ref: Public}}
      content: {application/json: {schema: {type: object, examples: [{openapi: '3.1.0'}]}}}
    NotModified: {x-status: 304, description: The document matches If-None-Match., headers: {ETag: {$ref: ETag}, Cache-Control: {$ref: Public}}}
    Preflight:
      description: The response to OPTIONS, for any path and without a token
      headers: {Access-Control-Allow-Methods: {$ref: AllowMethods}, Access-Control-Allow-Headers: {$ref: AllowHeaders}, Access-Control-Max-Age: {$ref: MaxAge}, Vary: {$ref: Vary}}
    General:
      x-status: default
      description: One of the responses BadRequest (400), Timeout (408), TooLarge (413), Encoded (415), HeadTooLarge (431), Internal (500) and Unavailable (503). With a token, also Unauthorized (401) or Forbidden (403).
      content: {application/json: {schema: {$ref: Error}}}
    BadRequest:
      description: 'generic_error: the HTTP request or a parameter is malformed. bad_token, bad token: a JWT has a malformed id. limit_reached: too many organizations, applications, event types, endpoints, consumers, old secrets, resends or tasks, or an object is too large. polling_endpoint: the operation would make an attempt at a polling endpoint. An operation names its other codes.'
      content: {application/json: {schema: {$ref: Error}}}
    Unauthorized:
      description: 'authentication_failed: the token is missing, wrong, expired or revoked.'
      headers: {WWW-Authenticate: {$ref: WWW-Authenticate}}
      content: {application/json: {schema: {$ref: Error}}}
    Forbidden: {description: 'insufficient access: the token does not permit the request, or the account is suspended.', content: {application/json: {schema: {$ref: Error}}}}
    NotFound:
      x-status: 404
      description: 'not_found: the object or route does not exist, or belongs to another account or application.'
      content: {application/json: {schema: {$ref: Error}}}
    MethodNotAllowed: {description: 'method_not_allowed: the path does not support the method.', headers: {Allow: {$ref: Allow}}, content: {application/json: {schema: {$ref: Error}}}}
    Timeout: {description: The request took too long to arrive., content: {application/json: {schema: {$ref: Error}}}}
    Conflict: {x-status: 409, description: 'conflict: the uid or eventId is in use, or a request with another body has used the Idempotency-Key. event_type_exists: the name is in use.', content: {application/json: {schema: {$ref: Error}}}}
    TooLarge:
      description: "payload_too_large: the body has more than 2 MiB, 16 MiB for a batch or an OpenAPI document, or 128 KiB with an application's token, which may send 896 KiB for a transformation."
      content: {application/json: {schema: {$ref: Error}}}
    Encoded: {description: 'The body is compressed: send it without Content-Encoding.', content: {application/json: {schema: {$ref: Error}}}}
    Invalid: {x-status: 422, description: 'The body is not a JSON object, has an unknown field, or a field or parameter is invalid.', content: {application/json: {schema: {$ref: Violations}}}}
    RateLimited:
      x-status: 429
      description: "rate_limited: the account has sent too many messages, or an application's tokens have made too many requests. Those may make 1,000 GET requests in a row and then 50 a second, and 300 others and then one a second. They also have a small share of the server's processor time and memory, for which a request first waits, and a budget for the data that they store, which can take days to refill."
      headers: {Retry-After: {$ref: Retry-After}}
      content: {application/json: {schema: {$ref: Error}}}
    HeadTooLarge:
      description: The request line and headers are too large.
      headers: {Access-Control-Allow-Origin: {$ref: AnyOrigin}}
      content: {application/json: {schema: {$ref: Unread}}}
    Internal: {description: "server_error: search the server's log for the X-Request-Id.", content: {application/json: {schema: {$ref: Error}}}}
    NotImplemented: {x-status: 501, description: 'not_implemented: a single token cannot be revoked.', content: {application/json: {schema: {$ref: Error}}}}
    Unavailable:
      description: 'unavailable: overload, a full disk or no leader; retry with the same Idempotency-Key. upgrade_required: a node of the cluster needs an upgrade, and there is no Retry-After.'
      headers: {Retry-After: {$ref: RetryHint}}
      content: {application/json: {schema: {$ref: Error}}}
    StorageFull:
      x-status: 507
      description: "storage_full: the data has reached --max-data-bytes, and the request would add to it. An endpoint's URL, secret and headers can still be changed."
      headers: {Retry-After: {$ref: Retry-After}}
      content: {application/json: {schema: {$ref: Error}}}

  schemas:
    AppID: {type: string, pattern: '^app_[0-9A-Za-z]{27}$', description: The id of an application, examples: [app_371bcYp4X4mq1XUsH5MbXDGinue]}
    EndpointID: {type: string, pattern: '^ep_[0-9A-Za-z]{27}$', description: The id of an endpoint, examples: [ep_371bcYp4X4mq1XUsH5MbXDGinue]}
    MessageID: {type: string, pattern: '^msg_[0-9A-Za-z]{27}$', description: The id of a message, examples: [msg_371bcYp4X4mq1XUsH5MbXDGinue]}
    AttemptID: {type: string, pattern: '^atmpt_[0-9A-Za-z]{27}$', description: The id of an attempt, examples: [atmpt_371bcYp4X4mq1XUsH5MbXDGinue]}
    TaskID: {type: string, pattern: '^qtask_[0-9A-Za-z]{27}$', description: The id of a task, examples: [qtask_371bcYp4X4mq1XUsH5MbXDGinue]}
    Name:
      type: string
      pattern: '^[A-Za-z0-9._-]+$'
      maxLength: 256
      description: An event type or feature flag. A new event type must not consist of dots alone.
      examples: [order.paid]
    SelectedType:
      type: string
      pattern: '^[^*]+$'
      maxLength: 256
      description: "An event type, in letters, digits, ., _ and -. An inbox also takes its provider's spelling, such as orders/create."
      examples: [order.paid]
    SubscribedType:
      type: string
      pattern: '^[^*]+(\.\*)?$'
      maxLength: 258
      description: "An event type, or a wildcard: a name followed by `.*`. `order.*` selects order.paid, order.item.added and future types of that group, but neither order nor orders.paid. A new wildcard must match a type that is not archived. It also selects types that are archived, hidden by a feature flag or not in the catalog. An inbox also takes its provider's spelling, such as orders/create."
      examples: [order.paid, order.*]
    OptionalName:
      type: [string, 'null']
      pattern: '^[A-Za-z0-9._-]+$'
      maxLength: 256
      description: A uid, event id or feature flag, or none. A new uid or event id must not consist of dots alone.
      examples: [shop]
    Channel: {type: string, pattern: '^[A-Za-z0-9._:+-]+$', maxLength: 256, description: A channel, examples: [project:123]}
    Text: {type: string, pattern: $Text, maxLength: 65536, description: 'Text for people, of at most 65,536 bytes', examples: [Orders for the warehouse]}
    Time:
      x-go: rest.Time
      type: string
      format: date-time
      pattern: '^[0-9-]+T[0-9:]+(\.[0-9]{1,6})?Z$'
      description: A time in UTC, to the microsecond at most
      examples: ['2026-01-31T12:00:00Z']
    OptionalTime: {type: [string, 'null'], format: date-time, pattern: '^[0-9-]+T[0-9:]+(\.[0-9]{1,6})?Z$', description: 'A time in UTC, or none', examples: ['2026-01-31T12:00:00Z']}
    GivenTime: {type: [string, 'null'], format: date-time, description: An RFC 3339 time in any zone, examples: ['2026-01-31T13:00:00+01:00']}
    Rate: {type: [integer, 'null'], minimum: 1, maximum: 65535, description: 'Attempts per second, or null for no limit', examples: [100]}
    Flag: {type: [boolean, 'null'], description: 'A flag, which is false by default', examples: [true]}
    Metadata:
      type: [object, 'null']
      additionalProperties: {type: string}
      description: Your own names and values, of at most 4,096 bytes as JSON. A response never has null.
      examples: [{plan: gold}]
    EventTypes:
      type: [array, 'null']
      items: {$ref: SubscribedType}
      maxItems: 1024
      description: The event types that the endpoint receives, or null for all. They must exist, and a wildcard must match one, except in an inbox, where each name also selects the types that continue it after a dot. Only an application's token may send an empty list, which also means all.
      examples: [[order.paid]]
    EndpointChannels:
      type: [array, 'null']
      items: {$ref: Channel}
      minItems: 1
      maxItems: 10
      description: The endpoint receives only messages that have one of these channels; null for all messages.
      examples: [[eu]]
    MessageChannels: {type: [array, 'null'], items: {$ref: Channel}, minItems: 1, maxItems: 10, description: "The message's channels, by which endpoints can filter", examples: [[eu]]}
    Tag: {type: string, pattern: '^[A-Za-z0-9._/\\#-]+$', maxLength: 128, description: A tag of a message, examples: [project_1]}
    MessageTags:
      type: [array, 'null']
      items: {$ref: Tag}
      maxItems: 5
      description: Tags by which lists find the message. They do not affect its delivery. A response has them only if there are any.
      examples: [[project_1]]
    URL:
      type: string
      maxLength: 8192
      description: An http or https URL. Its user name and password become basic authentication, unless the endpoint has an Authorization header. A token without ViewEndpointSecret sees those as ***, and may send that URL back unchanged.
      examples: [https://your-app.com/hooks]
    Secret:
      type: [string, 'null']
      pattern: '^(whsec_|whsk_)?[A-Za-z0-9+/]+=*$'
      description: whsec_ and 24 to 75 bytes in base64 for HMAC, or whsk_ and a private key of 32 or 64 bytes for Ed25519. Without a prefix it is for HMAC. The server generates one by default.
      examples: [whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3]
    Headers:
      type: [object, 'null']
      additionalProperties: {type: string, maxLength: 4096}
      maxProperties: 64
      description: Headers for every attempt. An endpoint has at most 64, of 16 KiB together. Reserved names are refused, which include Content-Type, User-Agent, Host, Connection, Expect, Trailer, `Proxy-*`, `svix-*`, `X-Harepost-*` and the three headers of Standard Webhooks.
      examples: [{X-Tenant: '17'}]
    Schemas:
      type: [object, 'null']
      additionalProperties: {type: [object, boolean]}
      description: A JSON Schema for each version of the payload, of at most 2 MiB and 128 levels together. It is read as draft 7, or as the draft that it declares. A whole OpenAPI document is refused. The examples of version 1 are used for examples and test events.
      examples: [{'1': {type: object, examples: [{order: 1}]}}]
    Status:
      type: integer
      enum: [0, 1, 2, 3, 4]
      description: "0: success. 1: pending, before the first attempt. 2: fail, with no attempt planned. 3: sending, before a retry or a resend. 4: canceled by a person or by the endpoint's script."
      examples: [0]
    StatusText: {type: string, enum: [success, pending, fail, sending, canceled], description: The status as a word, examples: [success]}
    WaitingFor:
      type: [string, 'null']
      enum: [due, turn, concurrency, rate, retry_after, breaker, order, paused, suspended, proxy, resolver, sockets, copy, null]
      description: Why the next attempt has not started, as for a delivery under /v1; null if none is waiting
      examples: [due]
    TaskStatus: {type: string, enum: [running, finished, failed], description: A canceled task has the status failed., examples: [running]}
    Count: {type: integer, minimum: 0, description: A number of messages or attempts, examples: [12]}
    Iterator:
      type: [string, 'null']
      maxLength: 257
      description: A position in a list; null if the page is empty, unless a scan continues
      examples: [app_371bcYp4X4mq1XUsH5MbXDGinue]
    Error:
      type: object
      description: Every error except a 422
      required: [code, detail]
      properties:
        code: {type: string, enum: [generic_error, limit_reached, endpoint_disabled, polling_endpoint, application_moved, missing_payload, invalid_range, invalid_scheme, transformation_failed, transformations_disabled, bad_token, bad token, authentication_failed, insufficient access, not_found, method_not_allowed, conflict, event_type_exists, payload_too_large, rate_limited, server_error, not_implemented, unavailable, upgrade_required, storage_full], description: 'The kind of error, for programs'}
        detail: {type: string, minLength: 1, description: 'What went wrong, for people'}
      examples: [{code: not_found, detail: there is no such event type}]
    Unread:
      anyOf: [{$ref: Error}, {type: object, required: [error], additionalProperties: {type: string}}]
      description: An error before the path is known. It may have the fields error and detail, as under /v1.
      examples: [{error: request head is too large}]
    Violation: {x-go: rest.Violation, description: One invalid value, examples: [{loc: [body, name], msg: is required, type: value_error.missing}]}
    Violations:
      type: object
      description: The body of a 422
      required: [detail]
      properties:
        detail: {type: array, items: {$ref: Violation}, minItems: 1, maxItems: 16, description: The first invalid values}
      examples: [{detail: [{loc: [body, name], msg: is required, type: value_error.missing}]}]
    Page:
      x-go: rest.pageJSON
      description: The position of a page. A page can be shorter than limit, so continue until done is true.
      properties: {data: false, scanned: false}
      examples: [{iterator: null, prevIterator: null, done: true}]
    AppPatch:
      type: object
      description: The fields of an application that a request can set. Together they may take 64 KiB.
      properties:
        name: {type: string, pattern: $Text, minLength: 1, maxLength: 65536, description: A name for people}
        uid: {$ref: OptionalName, description: 'Your own id for it, unique in the account. It must not start with app_.'}
        throttleRate: {$ref: Rate, description: The limit on attempts per second at each endpoint that has no throttleRate of its own}
        rateLimit: {$ref: Rate, description: The older name of throttleRate, deprecated: true}
        metadata: {$ref: Metadata}
      examples: [{uid: shop, name: Shop}]
    MovedTo:
      type: [string, 'null']
      pattern: '^[^\x00-\x1f@]*$'
      minLength: 1
      maxLength: 512
      description: The URL or name of the server that the application has moved to. While it is set, new messages get application_moved. Null removes it. A customer's token reads "another server".
      examples: [https://hooks-2.your-app.com]
    TokenGeneration: {type: [integer, 'null'], minimum: 0, maximum: 2147483647, description: How often the application's tokens were revoked. An import can only raise it., examples: [1]}
    AppChange:
      type: object
      allOf: [{$ref: AppPatch}]
      description: The fields of an application to change
      properties: {movedTo: {$ref: MovedTo}}
      examples: [{uid: shop, name: Shop}]
    AppIn: {type: object, allOf: [{$ref: AppPatch}], description: A whole application, required: [name], examples: [{uid: shop, name: Shop, metadata: {plan: gold}}]}
    AppImport:
      type: object
      allOf: [{$ref: AppIn}]
      description: An application from another server
      properties:
        tokenGeneration: {$ref: TokenGeneration}
        movedTo: {$ref: MovedTo}
        createdAt: {$ref: GivenTime, description: Its original time of creation; now by default}
      examples: [{uid: shop, name: Shop, createdAt: '2026-01-31T12:00:00Z'}]
    App:
      x-go: rest.AppJSON
      allOf: [{$ref: AppPatch}]
      description: 'An application: one of your customers, with its endpoints and messages'
      properties: {provider: {$ref: ProviderName}}
      examples: [{id: app_371bcYp4X4mq1XUsH5MbXDGinue, uid: shop, name: Shop, metadata: {plan: gold}, throttleRate: null, rateLimit: null, createdAt: '2026-01-31T12:00:00Z', updatedAt: '2026-01-31T12:00:00Z'}]
    AppPage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of applications
      required: [data]
      properties: {data: {type: array, items: {$ref: App}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    TrustURL: {type: [boolean, 'null'], description: "true approves the url of the same request, and lifts the restriction. The approval also covers any OAuth2 token URL that an API key sets later. An application's token gets 422.", examples: [true]}
    EndpointRoute:
      type: object
      description: Where an endpoint is, and which messages it receives
      properties:
        url: {$ref: URL}
        polling: {$ref: Flag, description: 'A polling endpoint is read instead of called. A request leaves out its url, and a response has https://polling.invalid/. It cannot be changed later, and is not for operational webhooks.'}
        uid: {$ref: OptionalName, description: 'Your own id for it, unique in the application. It must not start with ep_.'}
        eventTypes: {$ref: EventTypes}
        filterTypes: {$ref: EventTypes, description: The older name of eventTypes, deprecated: true}
        channels: {$ref: EndpointChannels}
        throttleRate: {$ref: Rate}
        rateLimit: {$ref: Rate, description: The older name of throttleRate, deprecated: true}
        restricted: {$ref: Flag, description: 'A restricted endpoint reaches only public addresses and --portal-egress-allow, and no port of another protocol. An endpoint becomes restricted when a customer creates it, changes its url, headers or uid, or gives it an enabled script, an OAuth2 client or certificates. So does one that your PUT creates by id, or by uid once an endpoint of that customer has lost its uid, because it may be a deleted one that is written back. In a request, true restricts it. False has no effect beside a url; without one, a PATCH of a restricted endpoint gets 422.'}
      examples: [{uid: erp, url: https://your-app.com/hooks}]
    EndpointState:
      type: object
      allOf: [{$ref: EndpointRoute}]
      description: An endpoint's settings, apart from its metadata
      properties:
        description: {$ref: Text}
        disabled: {type: boolean, description: A disabled endpoint gets no attempts.}
        version: {type: integer, minimum: 1, maximum: 65535, description: Stored for older libraries; it has no effect.}
      examples: [{uid: erp, url: https://your-app.com/hooks, description: Warehouse, disabled: false, version: 1}]
    EndpointPatch:
      type: object
      allOf: [{$ref: EndpointState}]
      description: The fields of an endpoint to change. All its fields together may take 64 KiB. A secret that the endpoint does not have gets 422; change it with rotateEndpointSecret.
      properties:
        metadata: {$ref: Metadata}
        trustUrl: {$ref: TrustURL}
        headers: {type: [object, 'null'], additionalProperties: {type: [string, 'null'], maxLength: 4096}, maxProperties: 4096, description: 'The headers to set, as with patchEndpointHeaders. With {} or null, all stay. Not in Svix.', examples: [{X-Tenant: '17'}]}
      examples: [{uid: erp, url: https://your-app.com/hooks, metadata: null}]
    EndpointUpdate:
      type: object
      allOf: [{$ref: EndpointRoute}]
      description: All settings of an endpoint. A new endpoint may have a secret, as in EndpointIn; an existing one refuses a secret that it does not have. It needs a url unless polling is true.
      if: {required: [polling]}
      else: {required: [url]}
      properties:
        description: {type: [string, 'null'], pattern: $Text, maxLength: 65536, description: 'Text for people, of at most 65,536 bytes'}
        disabled: {type: [boolean, 'null'], description: A disabled endpoint gets no attempts.}
        version: {type: [integer, 'null'], minimum: 1, maximum: 65535, description: Stored for older libraries; it has no effect.}
        metadata: {$ref: Metadata}
        trustUrl: {$ref: TrustURL}
        headers: {$ref: Headers, description: 'Replaces the headers, except the hidden ones. If it is absent or empty, all stay.'}
      examples: [{uid: erp, url: https://your-app.com/hooks, description: Warehouse, disabled: false, version: 1}]
    EndpointIn:
      type: object
      allOf: [{$ref: EndpointUpdate}]
      description: A new endpoint
      properties: {secret: {$ref: Secret}, headers: {$ref: Headers}}
      examples: [{uid: erp, url: https://your-app.com/hooks, secret: whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3, headers: {X-Tenant: '17'}}]
    EndpointImport:
      type: object
      allOf: [{$ref: EndpointIn}]
      description: An endpoint from another server. Without trustUrl it is restricted.
      properties:
        createdAt: {$ref: GivenTime, description: Its original time of creation; now by default}
        approved: {type: [boolean, 'null'], description: 'With false, trustUrl only keeps it from being restricted, and --restrict-endpoints still applies to it.'}
      examples: [{uid: erp, url: https://your-app.com/hooks, createdAt: '2026-01-31T12:00:00Z', trustUrl: true, approved: true}]
    StoredEndpoint:
      x-go: endpoints.JSON
      allOf: [{$ref: EndpointState}]
      description: The fields that every response about an endpoint has
      examples: [{id: ep_371bcYp4X4mq1XUsH5MbXDGinue, uid: erp, url: https://your-app.com/hooks, description: Warehouse, disabled: false, restricted: false, version: 1, eventTypes: null, filterTypes: null, channels: null, throttleRate: null, rateLimit: null, createdAt: '2026-01-31T12:00:00Z', updatedAt: '2026-01-31T12:00:00Z'}]
    Endpoint:
      x-go: endpoints.endpointJSON
      allOf: [{$ref: StoredEndpoint}, {$ref: Signing}]
      description: 'An endpoint: a URL that receives messages'
      examples: [{id: ep_371bcYp4X4mq1XUsH5MbXDGinue, uid: erp, url: https://your-app.com/hooks, description: Warehouse, disabled: false, restricted: false, version: 1, eventTypes: null, filterTypes: null, channels: null, throttleRate: null, rateLimit: null, createdAt: '2026-01-31T12:00:00Z', updatedAt: '2026-01-31T12:00:00Z', metadata: {}}]
    EndpointPage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of endpoints
      required: [data]
      properties: {data: {type: array, items: {$ref: Endpoint}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    Signing: {x-go: endpoints.signingJSON, description: How an endpoint's requests are signed. Not in Svix., examples: [{keyType: hmac, oldKeyExpiresAt: '2026-02-01T12:00:00Z'}]}
    EndpointSecret:
      x-go: endpoints.secretJSON
      allOf: [{$ref: Signing}]
      description: The key that verifies an endpoint's deliveries
      examples: [{key: whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3}]
    Rotation:
      type: [object, 'null']
      description: A change of secret
      properties:
        key: {$ref: Secret}
        gracePeriodSeconds: {type: [integer, 'null'], minimum: 0, maximum: 604800, default: 86400, description: How long the old secret still signs}
      examples: [{key: whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3, gracePeriodSeconds: 3600}]
    EndpointHeaders:
      x-go: endpoints.headersJSON
      description: |-
        An endpoint's headers. The values of Authorization, WWW-Authenticate, X-Api-Key and X-Auth-Token are hidden from every caller.

        An application's token also does not see a header whose name contains auth, bearer, cookie, credential, jwt, key, pass, pwd, secret, session, signature or token. Without ViewEndpointSecret, it sees no value. It can remove a hidden header only by name, with PATCH.
      examples: [{headers: {X-Tenant: '17'}, sensitive: [Authorization]}]
    HeadersIn:
      type: object
      description: All headers of an endpoint. The value `***` keeps a stored header, and gets 422 if there is none. Without sensitive, hidden headers are removed with a warning.
      required: [headers]
      properties:
        headers: {type: object, additionalProperties: {type: string, maxLength: 4096}, maxProperties: 64, description: 'Headers for every attempt. An endpoint has at most 64, of 16 KiB together. Names that describe the connection, the body or the signature are refused.'}
        sensitive: {type: [array, 'null'], items: {type: string, pattern: $HeaderName}, maxItems: 64, description: 'The names of headers that keep their stored values, as a read of the headers lists them. Not in Svix.'}
      examples: [{headers: {X-Tenant: '17'}, sensitive: [Authorization]}]
    HeadersPatch:
      type: object
      description: Changes to an endpoint's headers. At least one of the two fields is required.
      properties:
        headers: {type: [object, 'null'], additionalProperties: {type: [string, 'null'], maxLength: 4096}, maxProperties: 4096, description: 'The headers to set, as when replacing them. null removes one.'}
        deleteHeaders: {type: [array, 'null'], items: {type: string, pattern: $HeaderName}, maxItems: 64, description: The names of headers to remove}
      examples: [{headers: {X-Tenant: '17', X-Old: null}, deleteHeaders: [Authorization]}]
    Filter:
      type: [object, 'null']
      description: |-
        Conditions on id, topic, time, metadata and data, all of which must hold. It has at most 8 KiB, 16 levels and 128 conditions.

        Binary data, malformed JSON and JSON of more than 10,000 levels meet no condition on their content. `{"data":{"$exist":false}}` matches every payload that is not read as JSON. While a costly filter is undecided, the message is pending, and keeps its place at an ordered endpoint.
      examples: [{data: {total: {$gte: 1000}}}]
    EndpointFilter:
      type: object
      description: An endpoint's filter, which is null if it has none
      required: [filter]
      properties:
        filter: {$ref: Filter}
        literal: {type: [boolean, 'null'], description: 'Accepts a spelling that is otherwise refused as a probable mistake, such as * in an event type. It is not stored.'}
        warnings: {type: array, items: {type: string, maxLength: 1000}, maxItems: 8, description: 'Present in a response if a name in the filter has a dot, which is no path'}
      examples: [{filter: {data: {total: {$gte: 1000}}}}, {filter: {data: {gte: 1}}, literal: true}, {filter: {data: {user.id: 7}}, warnings: ['the filter''s name "user.id" is no path']}]
    FilterTrial:
      type: object
      description: A filter and a message
      properties:
        filter: {$ref: Filter, description: "Default: the endpoint's"}
        literal: {type: [boolean, 'null'], description: 'Accepts a spelling that is otherwise refused as a probable mistake, such as * in an event type. It is not stored.'}
        msgId: {$ref: OptionalName, description: The id or eventId of a stored message. The next four fields must then be absent.}
        eventType: {$ref: Name, description: The event type of a message that is given here}
        payload: {type: object, description: Its payload}
        channels: {type: [array, 'null'], items: {$ref: Channel}, maxItems: 10, description: Its channels}
        transformationsParams: {type: [object, 'null'], description: Its input for scripts}
      examples:
        - {filter: {data: {total: {$gte: 1000}}}, literal: false, msgId: order-1}
        - {eventType: invoice.paid, payload: {total: 1200}, channels: [eu], transformationsParams: {}}
    FilterResult:
      x-go: endpoints.filterResultJSON
      description: Whether a message passes a filter
      examples: [{matches: false, field: data.total, reason: 'data.total is text, and the filter compares it with a number'}, {matches: true, field: null, reason: null, warnings: ['the filter''s name "user.id" is no path']}]
    Transformation:
      x-go: endpoints.transformationJSON
      description: An endpoint's script
      examples: [{code: 'function handler(webhook) { return webhook; }', enabled: true, variables: {channel: '#billing'}, updatedAt: '2026-01-31T12:00:00Z', hidden: false}]
    TransformationPatch:
      type: object
      description: |-
        Changes to a script. Omitted fields are unchanged. docs/transformations.md describes scripts, which also follow these rules.

        Bodies:

        - JSON that is nested thousands of levels deep does not count as JSON.
        - If a script reads a payload with a repeated field or invalid UTF-8, the parsed value is sent, so `{"a":1,"a":2}` becomes `{"a":2}`.
        - If a script replaces a payload that is not JSON, even with `{}`, after looking for fields in it, the attempt has a warning.
        - A script fails if it changes transformationsParams.rawPayload, or reads a transformationsParams of more than 64 KiB, not counting rawPayload.
        - An inbox's body is decompressed from gzip or deflate and decoded from its charset, as are a form's percent-escapes. A new body is sent uncompressed in UTF-8, without the provider's Content-Encoding, Content-MD5, Digest and the like.

        Numbers:

        - A large integer keeps its digits through BigInt, btoa, encodeURIComponent, padStart and slice. It is rounded if the script appends digits to it, or parses it from a string.
        - Comparing a large integer and a variable as strings gives false, and with === the attempt has a warning.
        - In a string that the script builds, also with JSON.stringify, 1.10 becomes 1.1.
        - 2.0 keeps its zeros only under its original field name, or where the script copies it directly, as in `kg: item.weight`. So does a value that the payload writes in two ways, such as 1.50 and 1.500.
        - A BigInt in the returned payload fails the attempt.

        Locales follow Node.js 26 with CLDR 48, except that hourCycle, and hour12 in Japanese, always follow the standard. formatRange and the other classes of Intl are undefined. Time zones have the rules that schedules use, or those of the operating system where scripts are not confined. What is unsupported gives a warning:

        - Dates support dateStyle, timeStyle, the fields from weekday to fractionalSecondDigits, hour12, hourCycle, timeZone and timeZoneName. They do not support era, dayPeriod, other calendars and digits, generic or former names of time zones, hour and second without minute, or local times before 1939.
        - Numbers support the styles decimal, percent and currency, the options for digits, signs and grouping, roundingMode, and notation in en-US. They do not support units, names of currencies, roundingIncrement or roundingPriority.
        - Sorting supports Latin, Greek, Cyrillic, kana, Hangul, Chinese characters in ja and zh, numeric, sensitivity, caseFirst and ignorePunctuation. It does not support other characters such as emoji or ー in ja, collation, or the locales da, nb and fr-CA.

        A URL object can be assigned to webhook.url. In the message of an exception, the values of variables with 8 bytes or more are masked. An imported script counts as written by a customer with ManageEndpoint but without ViewEndpointSecret, and `harepost servers move` keeps the author.
      properties:
        code: {type: [string, 'null'], maxLength: 51200, minLength: 10, description: JavaScript that defines handler(webhook). null removes it., examples: ['function handler(webhook) { return webhook; } // unchanged']}
        enabled: {$ref: Flag, description: Attempts run it.}
        variables: {type: [object, 'null'], additionalProperties: {type: string, maxLength: 16384}, maxProperties: 4096, description: 'What the script reads as webhook.env, of 16 KiB as JSON'}
        byCustomer: {type: [boolean, 'null'], description: 'Treats it as set by a customer, as it was on another server. Otherwise the caller becomes the author of the code or the variables that it sends.', examples: [true]}
        capabilities: {type: [array, 'null'], items: {type: string, enum: $Capabilities}, maxItems: 6, description: "Those of that customer's token. They imply byCustomer. Default: ManageEndpoint.", examples: [[ManageEndpoint]]}
      examples: [{code: 'function handler(webhook) { return webhook; }', enabled: true, variables: {channel: '#billing'}, byCustomer: true}]
    TransformationTrial:
      type: object
      description: A script and a message
      properties:
        code: {type: [string, 'null'], maxLength: 51200, minLength: 10, description: "Default: the endpoint's"}
        variables: {type: [object, 'null'], additionalProperties: {type: string, maxLength: 16384}, maxProperties: 4096, description: "Default: the endpoint's"}
        msgId: {$ref: OptionalName, description: The id or eventId of a stored message. The next four fields must then be absent.}
        eventType: {$ref: Name, description: The event type of a message that is given here}
        payload: {type: object, description: Its payload}
        channels: {type: [array, 'null'], items: {$ref: Channel}, maxItems: 10, description: Its channels}
        transformationsParams: {type: [object, 'null'], description: Its input for scripts}
      examples:
        - {code: 'function handler(webhook) { return webhook; }', variables: {}, msgId: order-1}
        - {eventType: invoice.paid, payload: {total: 1200}, channels: [eu], transformationsParams: {}}
    TransformationResult:
      x-go: endpoints.transformedJSON
      description: The request that a script asks for
      examples: [{url: https://your-app.com/hooks, method: POST, payload: '{"text":"paid"}', cancel: false, headers: {}, moved: false, logs: [], warnings: []}]
    TransformedRequest:
      x-go: messages.requestJSON
      description: What a script has made of a request. It is withheld, expunged and dropped with the payload. A caller that cannot read the script or its variables also does not see the attempt's response and remoteIp, if the script has changed the URL, or has variables and has changed anything.
      examples: [{method: POST, url: https://your-app.com/hooks, headerNames: [], body: '{"text":"paid"}', bodyTruncated: true}]
    OAuthIn:
      type: object
      description: An OAuth2 client, with the rules of OAuthRequest under /v1. It replaces all earlier settings, including the secrets. A customer's CA does not verify a token server that you have set, unless that has the endpoint's origin.
      required: [tokenUrl, clientId]
      properties:
        tokenUrl: {type: string, maxLength: 8192, description: "The token server's URL, which is subject to SSRF protection"}
        clientId: {type: string, maxLength: 1024, description: The client's id}
        grantType: {type: string, enum: [clientCredentials, refreshToken], description: 'How tokens are requested. Default: the first.'}
        authMethod: {type: string, enum: [clientSecretBasic, clientSecretPost, clientSecretJwt, tlsClientAuth], description: 'How the client authenticates itself. Default: the first. The third sends a signed assertion (RFC 7523). The last uses only the client certificate of the mTLS settings (RFC 8705).'}
        scopes: {type: [array, 'null'], items: {type: string, maxLength: 1024}, maxItems: 512, description: 'The scopes to request, of 1,024 bytes together'}
        clientSecret: {type: [string, 'null'], maxLength: 12288, description: The client's secret. It is never returned.}
        refreshToken: {type: [string, 'null'], maxLength: 12288, description: Required for that grant. One that the server issues in its place is stored. It is never returned.}
        extraParams: {type: [object, 'null'], additionalProperties: {type: string, maxLength: 4096}, maxProperties: 16, description: 'Further parameters of token requests, of 4 KiB together'}
        extraHeaders: {type: [object, 'null'], additionalProperties: {type: string, maxLength: 4096}, maxProperties: 16, description: 'Further headers of token requests, of 4 KiB together'}
        jwtParams:
          type: [object, 'null']
          description: The key that signs assertions, and their settings
          required: [secretBase64]
          properties:
            secretBase64: {type: string, maxLength: 12288, description: 'A private key, RSA of 2,048 to 4,096 bits or P-256: PEM, or the base64 of PEM or DER. It is never returned.'}
            signingAlgorithm: {type: string, enum: [RS256, PS256, ES256], description: 'Default: RS256 for an RSA key, ES256 for P-256.'}
            secretId: {type: [string, 'null'], maxLength: 1024, description: The kid of the assertions}
            tokenExpirySecs: {type: [integer, 'null'], minimum: 0, maximum: 3600, description: 'The lifetime of an assertion. Default: 300.'}
            audience: {type: [string, 'null'], maxLength: 1024, description: 'The aud of the assertions. Default: the token URL.'}
            certificate: {type: [string, 'null'], maxLength: 32768, description: "The key's certificate as PEM, which may also stand beside the key. It supplies both thumbprints, unless one is given."}
            x5t: {type: [string, 'null'], maxLength: 200, description: "The certificate's SHA-1 thumbprint, in hex or base64"}
            x5tS256: {type: [string, 'null'], maxLength: 200, description: 'Its SHA-256 thumbprint, for the header x5t#S256'}
          examples: [{secretBase64: MIIE…, signingAlgorithm: RS256, secretId: '2026', tokenExpirySecs: 60, audience: https://login.your-app.com, certificate: '-----BEGIN CERTIFICATE-----…', x5t: '3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F', x5tS256: '3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F'}]
        byCustomer: {type: boolean, description: 'Treats it as set by a customer, as it was on another server.', examples: [true]}
        origins: {type: array, items: {type: string, maxLength: 300}, maxItems: 32, description: "The origins that may get it, such as https://*.your-app.com. Default: the origin of the endpoint's URL.", minItems: 1}
      examples:
        - {tokenUrl: https://login.your-app.com/token, clientId: webhooks, grantType: clientCredentials, authMethod: clientSecretBasic, scopes: [hooks.write], extraParams: {audience: https://api.your-app.com}, extraHeaders: {}, clientSecret: s3cret, origins: [https://your-app.com]}
        - {tokenUrl: https://login.your-app.com/token, clientId: webhooks, grantType: refreshToken, refreshToken: '8xLOxBtZp8', authMethod: clientSecretJwt, jwtParams: {secretBase64: MIIE…, signingAlgorithm: RS256, secretId: '2026', tokenExpirySecs: 60}}
    OAuth:
      x-go: endpoints.oauthConfigJSON
      description: An endpoint's OAuth2 client, without its secrets
      properties:
        jwtParams: {examples: [{signingAlgorithm: RS256, secretId: '2026', tokenExpirySecs: 60, audience: https://login.your-app.com, x5t: '3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F', x5tS256: '3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F3F'}]}
      examples: [{tokenUrl: https://login.your-app.com/token, clientId: webhooks, grantType: clientCredentials, authMethod: clientSecretBasic, scopes: [hooks.write], extraParams: {audience: https://api.your-app.com}, extraHeaders: {}, origins: [https://api.your-app.com]}]
    OAuthState:
      type: object
      description: Whether an endpoint has the setting
      required: [enabled, config]
      properties:
        enabled: {type: boolean, description: It has.}
        config: {anyOf: [{$ref: OAuth}, {type: 'null'}], description: The setting}
      examples: [{enabled: false, config: null}]
    Certificate:
      x-go: endpoints.certificateJSON
      description: A certificate, without its key.
      examples: [{subject: CN=webhooks, issuer: CN=Your App CA, fingerprint: '3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f', expiresAt: '2027-06-10T14:22:10Z'}]
    CA:
      type: object
      description: The CAs that an endpoint's certificate must come from
      properties:
        cert: {type: [string, 'null'], maxLength: 32768, description: PEM; null for the server's own CAs}
      examples: [{cert: "-----BEGIN CERTIFICATE-----\nMIHWMIGJAhQkPhHOuFpL8lLSpMk71JAcIWk6KjAFBgMrZXAwDTELMAkGA1UEAwwC\nY2EwIBcNMjYxMjI3MTA1ODU3WhgPMjEyNjEyMDMxMDU4NTdaMA0xCzAJBgNVBAMM\nAmNhMCowBQYDK2VwAyEA+N4lVXHgcMklsWpSdZ6dtLAqoqRwuCuya33V45LBdqww\nBQYDK2VwA0EA1nO5karZGiOfoZMULGr2h5Lg1Mjh1CnOEEuEGJM0UC8tyu8QvpHK\nOM6NBNc0ERPuLjX4PT8qgHPeUDnUADOhCg==\n-----END CERTIFICATE-----\n"}]
    MTLSIn:
      type: object
      description: A client certificate, the receiver's CAs, or both
      properties:
        identity: {type: string, maxLength: 32768, description: 'PEM: the private key, its certificate and any intermediates, in any order. The key is never returned.'}
        ca: {type: string, maxLength: 32768, description: "PEM: the CAs that the receiver's certificate must come from, in place of the server's"}
        byCustomer: {type: boolean, description: 'Treats them as set by a customer, as they were on another server.', examples: [true]}
        origins: {type: array, items: {type: string, maxLength: 300}, maxItems: 32, description: "The origins that may get it, such as https://*.your-app.com. Default: the origin of the endpoint's URL.", minItems: 1}
      examples:
        - {ca: "-----BEGIN CERTIFICATE-----\nMIHWMIGJAhQkPhHOuFpL8lLSpMk71JAcIWk6KjAFBgMrZXAwDTELMAkGA1UEAwwC\nY2EwIBcNMjYxMjI3MTA1ODU3WhgPMjEyNjEyMDMxMDU4NTdaMA0xCzAJBgNVBAMM\nAmNhMCowBQYDK2VwAyEA+N4lVXHgcMklsWpSdZ6dtLAqoqRwuCuya33V45LBdqww\nBQYDK2VwA0EA1nO5karZGiOfoZMULGr2h5Lg1Mjh1CnOEEuEGJM0UC8tyu8QvpHK\nOM6NBNc0ERPuLjX4PT8qgHPeUDnUADOhCg==\n-----END CERTIFICATE-----\n", origins: [https://your-app.com]}
        - {identity: "-----BEGIN CERTIFICATE-----\nMIIB…\n-----END CERTIFICATE-----\n"}
    MTLS:
      x-go: endpoints.mtlsConfigJSON
      description: An endpoint's certificates
      examples: [{certificates: [{subject: CN=webhooks, issuer: CN=Your App CA, fingerprint: '3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f3f', expiresAt: '2027-06-10T14:22:10Z'}], ca: [], expiresAt: '2027-06-10T14:22:10Z', warnings: [], origins: [https://api.your-app.com]}]
    MTLSState:
      type: object
      description: Whether an endpoint has the setting
      required: [enabled, config]
      properties:
        enabled: {type: boolean, description: It has.}
        config: {anyOf: [{$ref: MTLS}, {type: 'null'}], description: The setting}
      examples: [{enabled: false, config: null}]
    SignatureSecretIn:
      type: object
      description: An endpoint's secret for the account's own signature format
      required: [secret]
      properties:
        secret: {type: string, maxLength: 1024, minLength: 1, description: 'Any text of at most 1,024 bytes. It is never returned.'}
        gracePeriodSeconds: {type: [integer, 'null'], minimum: 0, maximum: 604800, description: 'How long the old secret still signs, in a format with a separator', default: 86400}
      examples: [{secret: an old secret, gracePeriodSeconds: 0}]
    SignatureSecret:
      x-go: endpoints.formatSecretJSON
      description: How the account's own format signs an endpoint's requests
      examples: [{enabled: true, header: Stripe-Signature, oldKeyExpiresAt: '2026-02-01T12:00:00Z'}]
    OrderIn:
      type: object
      description: |-
        Whether an endpoint gets one message at a time.

        A replay of the blocking message comes after any older replayed messages, and the waiting messages follow once it has arrived. Setting onFailure to skip, or turning the order off, skips the blocking message. The waiting messages are also sent if retention or a purge deletes the blocking message, and they are kept beyond their own retention time.

        A blocked endpoint is disabled like any failing one, unless its deliveries are paused. Disabling or deleting it fails the waiting messages, and a later replay sends them in order.
      required: [ordered]
      properties:
        ordered: {type: boolean, description: Messages that are accepted from now on go one at a time.}
        onFailure: {type: [string, 'null'], enum: [block, skip, null], description: 'What a message that has used up its attempts does to the next ones. Default: block.'}
      examples: [{ordered: true, onFailure: block}]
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
      examples: [{verdict: notice, data: [{id: cond_5c1f0a9be27d43a86f10, kind: queue_paused, severity: notice, owner: company, title: Queue paused, subject: {type: queue, id: imports, node: null, account: {id: acc_04t9qm2x7c3e0, name: Shop}, application: null}, since: '2026-01-31T12:00:00Z', count: 30, cause: The queue imports is paused; 30 deliveries wait., next_step: {text: Its deliveries start when the queue is resumed., command: harepost queues resume imports}}], kinds: [{kind: queue_paused, severity: notice, title: Queue paused, total: 1, customers: 0}]}]
    Order:
      x-go: endpoints.orderJSON
      description: The state of an endpoint's ordered messages
      properties:
        first: {examples: [{msgId: msg_371bcYp4X4mq1XUsH5MbXDGinue, eventType: invoice.paid, timestamp: '2026-01-31T12:00:00Z', state: failed, attempts: 8, error: 'http_status: 500 Internal Server Error', nextAttempt: null}]}
      examples: [{ordered: true, onFailure: block, first: {msgId: msg_371bcYp4X4mq1XUsH5MbXDGinue, eventType: invoice.paid, timestamp: '2026-01-31T12:00:00Z', state: failed, attempts: 8, error: 'http_status: 500 Internal Server Error', nextAttempt: null}, waiting: 12, waitingExact: true}]
    Skip:
      type: object
      description: The message to skip
      required: [msgId]
      properties:
        msgId: {$ref: Name, description: 'Its id or eventId. It must be the first in the order, so that a repeated request cannot skip another.'}
      examples: [{msgId: order-1}]
    EndpointHealth:
      x-go: endpoints.healthJSON
      description: How an endpoint has responded lately, and its backlog
      examples: [{state: failing, failingSince: '2026-01-31T12:00:00Z', lastSuccessAt: '2026-01-31T11:58:00Z', cause: {error: tls_failure, responseStatusCode: 0, text: the target does not speak TLS, at: '2026-01-31T12:05:00Z', attemptId: atmpt_371bcYp4X4mq1XUsH5MbXDGinue, msgId: msg_371bcYp4X4mq1XUsH5MbXDGinue}, waiting: 60, filtered: 0, nextAttemptAt: '2026-01-31T12:05:12Z', waitingFor: breaker, disabledReason: null, lastDay: [{start: '2026-01-31T12:00:00Z', success: 0, fail: 14}]}]
    EndpointStats: {x-go: messages.statsJSON, description: An endpoint's attempts and waiting messages in a period, examples: [{success: 12, pending: 0, sending: 1, fail: 3, canceled: 0}]}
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
    EventTypeContent:
      type: object
      description: An event type's schemas, feature flags and group
      properties:
        schemas: {$ref: Schemas}
        featureFlag: {$ref: OptionalName, description: Hides the type from applications' tokens that lack this flag}
        featureFlags: {type: [array, 'null'], items: {$ref: Name}, maxItems: 100, examples: [[beta]], description: 'Flags of which a token needs one. featureFlag shows the first.'}
        groupName: {type: [string, 'null'], maxLength: 256, description: "Its heading in the portal's catalog: a line of at most 256 bytes, or null", examples: [orders]}
      examples: [{featureFlag: beta}]
    EventTypePatch:
      type: object
      allOf: [{$ref: EventTypeContent}]
      description: The fields of an event type to change
      properties:
        description: {$ref: Text}
        archived: {type: boolean, description: 'An archived type is left out of lists, and endpoints cannot subscribe to it.'}
        deprecated: {type: boolean, description: Marks the type as deprecated; it has no other effect.}
      examples: [{description: An order was paid, archived: false, deprecated: false}]
    EventTypeUpdate:
      type: object
      allOf: [{$ref: EventTypeContent}]
      description: All fields of an event type but its name
      required: [description]
      properties:
        description: {$ref: Text}
        archived: {$ref: Flag, description: 'An archived type is left out of lists, and endpoints cannot subscribe to it.'}
        deprecated: {$ref: Flag, description: Marks the type as deprecated; it has no other effect.}
      examples: [{description: An order was paid}]
    EventTypeIn:
      type: object
      allOf: [{$ref: EventTypeUpdate}]
      description: A new event type
      required: [name]
      properties: {name: {$ref: Name, description: 'Its name, unique in the account'}}
      examples: [{name: order.shipped, description: An order was shipped}]
    EventType:
      x-go: svix.eventTypeJSON
      allOf: [{$ref: EventTypePatch}]
      description: A kind of message that endpoints can subscribe to
      examples: [{name: order.paid, description: An order was paid, archived: false, deprecated: false, schemas: null, featureFlag: null, featureFlags: null, groupName: null, createdAt: '2026-01-31T12:00:00Z', updatedAt: '2026-01-31T12:00:00Z'}]
    TypeImportIn:
      type: object
      description: |-
        An OpenAPI document to import, with at most 5,000 webhooks, 256 levels and 1,000,000 values. YAML may have about 450,000 values, and about 45,000 within one pair of brackets. Each webhook's operation gives an event type these fields:

        - name: the webhook's key, or operationId if the key is no valid name.
        - description: description, or else summary.
        - deprecated: deprecated.
        - featureFlags: x-svix-feature-flags, or a single x-svix-feature-flag. Without either, an existing type keeps its flags.
        - groupName: x-svix-group-name.
        - schemas, version 1: the schema of the JSON request body, with its example and examples. Referenced schemas are copied into definitions.
      properties:
        spec: {type: [object, 'null'], description: The document. Its references must stay inside it., examples: [{webhooks: {}}]}
        specRaw: {type: [string, 'null'], description: 'The document as JSON or YAML text, instead of spec', examples: ['webhooks: {}']}
        dryRun: {$ref: Flag, description: Only report the changes}
        replaceAll: {$ref: Flag, description: Also archive the event types that the document lacks}
      examples: [{spec: {openapi: '3.1.0', webhooks: {order.sent: {post: {description: An order was sent}}}}}]
    TypeNames: {type: array, items: {$ref: Name}, maxItems: 105000, description: 'Names of event types, in order', examples: [[order.sent]]}
    ImportedType:
      x-go: svix.importedJSON
      allOf: [{$ref: EventTypeContent}]
      description: An event type as a document describes it
      examples: [{name: order.sent, description: An order was sent, deprecated: false, schemas: null, featureFlag: null, featureFlags: null, groupName: null}]
    TypeChanges:
      x-go: svix.importJSON
      description: What an import has changed, or in a dry run would change
      examples: [{modified: [order.sent], created: [order.sent], updated: [], archived: [], unchanged: 3}]
    TypeImport:
      x-go: svix.importResultJSON
      description: The result of an import
      examples: [{data: {modified: [order.sent], created: [order.sent], updated: [], archived: [], unchanged: 3}}]
    EventTypePage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of event types
      required: [data]
      properties: {data: {type: array, items: {$ref: EventType}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    Transformations:
      type: [object, 'null']
      description: Input for the scripts of endpoints. A script can read at most 64 KiB of it. Two members also replace the payload or its content type.
      properties:
        rawPayload: {type: [string, 'null'], description: 'Text to deliver instead of payload, in any format'}
        headers:
          type: [object, array, string, number, boolean, 'null']
          description: 'The member content-type, in upper or lower case, sets that header. The others are only input for scripts.'
          properties:
            content-type: {type: [string, 'null'], maxLength: 256, examples: [text/xml], description: 'The Content-Type of every attempt, in printable ASCII. Default: application/json.'}
      examples: [{rawPayload: order=1, headers: {content-type: application/x-www-form-urlencoded}}]
    MessageFields:
      type: object
      description: The fields of a new message
      required: [eventType]
      if: {required: [data]}
      else: {required: [payload]}
      properties:
        eventType: {$ref: Name, description: 'Its event type, which need not exist'}
        payload: {type: object, additionalProperties: true, description: 'The body of every attempt, delivered byte for byte. It is required unless data is given.'}
        data: {type: object, additionalProperties: true, examples: [{order: 1}], description: Another name for payload}
        eventId: {$ref: OptionalName, description: 'Your own id for it, unique in the application. It must not start with msg_. If --max-data-bytes deletes the message early, the id stays in use for --idempotency-window.'}
        channels: {$ref: MessageChannels}
        tags: {$ref: MessageTags}
        deliverAt: {$ref: GivenTime, description: 'Delays the first attempts: at most 14 days ahead, and leaving 2 days or half of payloadRetentionPeriod'}
        payloadRetentionPeriod: {type: [integer, 'null'], minimum: 1, maximum: 90, default: 90, examples: [30], description: Days to keep the payload}
        payloadRetentionHours: {type: [integer, 'null'], minimum: 1, maximum: 2160, examples: [12], description: 'Hours to keep the payload. With payloadRetentionPeriod, the shorter counts.'}
        transformationsParams: {$ref: Transformations}
      examples: [{eventType: order.paid, eventId: order-1, payload: {order: 1}}]
    MessageIn:
      type: object
      allOf: [{$ref: MessageFields}]
      description: A new message
      properties:
        application: {anyOf: [{$ref: AppIn}, {type: 'null'}], description: 'Creates the application if the path has an unknown uid, which must equal the uid here', examples: [{uid: shop, name: Shop}]}
      examples: [{eventType: order.paid, eventId: order-1, payload: {order: 1}}]
    MessageBatchIn:
      type: object
      description: New messages for one application
      required: [messages]
      properties:
        messages: {type: array, items: {$ref: MessageFields}, maxItems: 10000, description: 'The messages, each of at most 2 MiB'}
      examples: [{messages: [{eventType: order.paid, eventId: order-2, payload: {order: 2}}]}]
    AppMessageIn:
      type: object
      allOf: [{$ref: MessageFields}]
      description: A new message with its application
      required: [app]
      properties:
        app: {type: string, pattern: '^[A-Za-z0-9._-]+$', maxLength: 256, examples: [shop], description: The id or uid of its application}
      examples: [{app: shop, eventType: order.paid, eventId: order-3, payload: {order: 3}}]
    AppMessageBatchIn:
      type: object
      description: New messages for any applications
      required: [messages]
      properties:
        messages: {type: array, items: {$ref: AppMessageIn}, maxItems: 10000, description: 'The messages, each of at most 2 MiB'}
      examples: [{messages: [{app: shop, eventType: order.paid, eventId: order-3, payload: {order: 3}}]}]
    AcceptedMessage: {x-go: messages.acceptedJSON, description: A message of a batch that is stored, examples: [{id: msg_371bcYp4X4mq1XUsH5MbXDGinue}]}
    RefusedMessage: {x-go: messages.refusedJSON, description: Why a message of a batch was refused, examples: [{status: 404, code: not_found, detail: 'application "shop": not found'}]}
    BulkExpunge:
      type: object
      description: The messages to expunge
      properties:
        ids: {type: [array, 'null'], items: {$ref: Name}, maxItems: 250, description: The id or eventId of each}
      examples: [{ids: [order-7]}]
    BulkExpungeResults:
      type: object
      description: The results of expunging several messages
      required: [results]
      properties:
        results: {type: object, additionalProperties: {type: string, enum: [expunged, not-found]}, maxProperties: 250, description: 'By the given ids. not-found: the application has no such message, or its payload was already gone.'}
      examples: [{results: {order-7: expunged}}]
    MessageResults:
      type: object
      description: The results of a batch of messages
      required: [results]
      properties:
        results: {type: array, items: {anyOf: [{$ref: AcceptedMessage}, {$ref: RefusedMessage}]}, maxItems: 10000, description: 'One result for each message, in their order'}
      examples: [{results: [{id: msg_371bcYp4X4mq1XUsH5MbXDGinue}]}]
    DeliveryStatus:
      type: string
      enum: [failed, pending, delivered, canceled, skipped, unmatched]
      description: 'The first of failed, pending, delivered, canceled and skipped that holds at any endpoint. canceled: a person has canceled or expunged it, deleted its endpoint or dropped its subscription. skipped: the endpoint was disabled when the message was accepted, or its filter or script left the message out. unmatched: no endpoint subscribed to it.'
      examples: [delivered]
    DeliveryCounts: {x-go: messages.countsJSON, description: A message's endpoints by its status there, examples: [{delivered: 1, pending: 0, failed: 0, canceled: 0, skipped: 0}]}
    Delivery:
      x-go: messages.summaryJSON
      description: The status of a message over all of its endpoints
      examples: [{status: delivered, counts: {delivered: 1, pending: 0, failed: 0, canceled: 0, skipped: 0}, exact: true, nextAttemptAt: null, waitingFor: null}]
    Scanned: {x-go: rest.scannedJSON, description: How far a page with status or payload has looked, examples: [{messages: 1000, until: '2026-01-31T12:00:00Z'}]}
    Message:
      x-go: messages.messageJSON
      description: An event, which is delivered to each matching endpoint of its application
      examples: [{id: msg_371bcYp4X4mq1XUsH5MbXDGinue, eventId: order-1, eventType: order.paid, channels: null, timestamp: '2026-01-31T12:00:00Z', payload: {order: 1}}]
    MessagePage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of messages
      required: [data]
      properties:
        data: {type: array, items: {$ref: Message}, maxItems: 250, description: The items}
        scanned: {$ref: Scanned}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    EndpointMessage:
      x-go: messages.endpointMessageJSON
      allOf: [{$ref: Message}]
      description: A message with its status at one endpoint
      properties: {status: {$ref: Status}, statusText: {$ref: StatusText}, skipped: false}
      examples: [{id: msg_371bcYp4X4mq1XUsH5MbXDGinue, eventId: order-1, eventType: order.paid, channels: null, timestamp: '2026-01-31T12:00:00Z', payload: {order: 1}, status: 0, statusText: success, nextAttempt: null, waitingFor: null}]
    EndpointMessagePage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of an endpoint's messages
      required: [data]
      properties: {data: {type: array, items: {$ref: EndpointMessage}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    MessageEndpoint:
      x-go: messages.messageEndpointJSON
      allOf: [{$ref: StoredEndpoint}]
      description: An endpoint with the status of one message
      properties:
        status: {$ref: Status, description: "The message's status. One that waits for a retry or a resend has 2 here, with a nextAttempt."}
        statusText: {$ref: StatusText}
      examples: [{id: ep_371bcYp4X4mq1XUsH5MbXDGinue, uid: erp, url: https://your-app.com/hooks, description: Warehouse, disabled: false, restricted: false, version: 1, eventTypes: null, filterTypes: null, channels: null, throttleRate: null, rateLimit: null, createdAt: '2026-01-31T12:00:00Z', updatedAt: '2026-01-31T12:00:00Z', status: 0, statusText: success, nextAttempt: null, waitingFor: null}]
    MessageEndpointPage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of a message's endpoints
      required: [data]
      properties: {data: {type: array, items: {$ref: MessageEndpoint}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    Example:
      type: object
      description: The example to send
      required: [eventType]
      properties:
        eventType: {$ref: Name, description: 'An event type with examples, or svix.ping'}
        exampleIndex: {type: [integer, 'null'], minimum: 0, maximum: 2147483647, default: 0, description: Which of its examples}
      examples: [{eventType: svix.ping, exampleIndex: 0}]
    TestEvent:
      type: object
      description: The test event to send
      required: [eventType]
      properties:
        eventType: {$ref: Name, description: 'An event type, or svix.ping, whose payload is {"success":true}. The payload is the example that getEventType shows with with_example. Without an example in the schema, it is built from the properties, or is {"test":true}.'}
      examples: [{eventType: svix.ping}]
    Attempt:
      x-go: messages.attemptJSON
      description: One request to an endpoint, or the record that a message was not sent. The fields from attempt on are absent if they were not stored, or if a request has canceled the delivery.
      properties:
        status: {enum: [0, 2, 4], description: "0: success. 2: fail. 4: canceled by a person or by the endpoint's script."}
        statusText: {enum: [success, fail, canceled], description: The status as a word}
        warnings: {examples: [['the request lacks the header Authorization, because the script has chosen another origin']]}
      examples: [{id: atmpt_371bcYp4X4mq1XUsH5MbXDGinue, msgId: msg_371bcYp4X4mq1XUsH5MbXDGinue, endpointId: ep_371bcYp4X4mq1XUsH5MbXDGinue, timestamp: '2026-01-31T12:00:00Z', url: https://your-app.com/hooks, status: 0, statusText: success, triggerType: 0, responseStatusCode: 200, responseDurationMs: 41, requestResent: true, response: OK}]
    AttemptTiming:
      x-go: messages.recordJSON.Timing
      description: The phases of an attempt in milliseconds; 0 if skipped
      examples: [{dnsMs: 1.2, connectMs: 9.8, tlsMs: 21.5, firstByteMs: 8.1, reused: false, resumed: false}]
    AttemptPage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of attempts
      required: [data]
      properties: {data: {type: array, items: {$ref: Attempt}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    Period:
      type: object
      description: The period of a task
      required: [since]
      properties:
        since: {type: string, format: date-time, description: Its start}
        until: {$ref: GivenTime, description: 'Its end: the time of the request by default, and at the latest'}
        asOf: {$ref: GivenTime, description: The asOf of a dry run. Messages that it has not counted are not sent. Those that have arrived since count as skipped. A repeat returns the same task.}
      examples: [{since: '2026-01-31T12:00:00Z', until: '2026-02-01T12:00:00Z', asOf: '2026-02-01T12:00:00.001Z'}]
    MissingReplay:
      type: object
      allOf: [{$ref: Period}]
      description: The missed messages to send. Test events, examples and messages with a future deliverAt are left out.
      properties:
        catchUp: {type: [boolean, 'null'], description: 'Select instead what was meant for the endpoint and has not arrived, because it was disabled, the last attempt has failed, or a change of its subscription that was undone has canceled it. This leaves out test events, messages that were skipped or canceled on purpose, and those to which it did not subscribe when they were accepted.'}
      examples: [{since: '2026-01-31T12:00:00Z', catchUp: true}]
    BulkReplay:
      type: object
      allOf: [{$ref: Period}]
      description: The messages to replay
      properties:
        eventTypes: {type: [array, 'null'], items: {$ref: SelectedType}, maxItems: 100, description: 'Only these event types, of at most 4,096 characters together'}
        channel: {type: [string, 'null'], pattern: '^[A-Za-z0-9._:+-]+$', maxLength: 256, description: Only messages with this channel, examples: [eu]}
        status: {type: [integer, 'null'], enum: [0, 1, 2, 3, 4, null], description: Only messages with this status at the endpoint. Messages that a person has canceled are replayed only with 4.}
        statusCodeClass: {type: [integer, 'null'], enum: [0, 100, 200, 300, 400, 500, null], description: Only messages whose last attempt got a status of this class; 0 for no response}
        tag: {type: [string, 'null'], pattern: '^[A-Za-z0-9._/\\#-]+$', maxLength: 128, description: Only messages with this tag}
      examples: [{since: '2026-01-31T12:00:00Z', eventTypes: [order.paid], status: 2, statusCodeClass: 500, tag: project_1}]
    TaskData:
      x-go: tasks.dataJSON
      description: A task's subject and progress. Only a task that expunges has messagesPurged, and only the others have the remaining optional fields.
      examples: [{attempts: {delivered: 9, failed: 1, waiting: 2}, messagesSent: 12, messagesSkipped: 0, messagesMatched: 40, queued: false, throttled: false, error: null, appId: app_371bcYp4X4mq1XUsH5MbXDGinue, endpointId: ep_371bcYp4X4mq1XUsH5MbXDGinue, since: '2026-01-31T12:00:00Z', until: '2026-01-31T12:00:00Z', createdAt: '2026-01-31T12:00:00Z', jobId: job_04t9qm2x7c3e0}]
    DryRun:
      x-go: tasks.countJSON
      description: The messages that a task would select. One request counts a bounded part of them.
      examples: [{count: 60, expired: 0, exact: true, iterator: null, until: null, asOf: '2026-02-01T12:00:00.001Z'}]
    Recovery:
      x-go: tasks.taskJSON
      description: A task
      examples: [{id: qtask_371bcYp4X4mq1XUsH5MbXDGinue, status: running, task: endpoint.recover, updatedAt: '2026-01-31T12:00:00Z'}]
    Task:
      type: object
      allOf: [{$ref: Recovery}]
      description: A recovery or replay, which gives each selected message one attempt, oldest first, or the expunge of an application's messages
      required: [data]
      examples: [{id: qtask_371bcYp4X4mq1XUsH5MbXDGinue, status: running, task: endpoint.recover, updatedAt: '2026-01-31T12:00:00Z', data: {messagesSent: 12, messagesSkipped: 0, messagesMatched: 40, queued: false, throttled: false, error: null, appId: app_371bcYp4X4mq1XUsH5MbXDGinue, endpointId: ep_371bcYp4X4mq1XUsH5MbXDGinue, since: '2026-01-31T12:00:00Z', until: '2026-01-31T12:00:00Z', createdAt: '2026-01-31T12:00:00Z', jobId: job_04t9qm2x7c3e0}}]
    TaskPage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of tasks
      required: [data]
      properties: {data: {type: array, items: {$ref: Task}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    ProviderName: {type: string, pattern: '^[a-z0-9-]+$', description: 'A provider from listProviders, its alias, or custom', examples: [stripe]}
    Provider:
      x-go: inboxes.providerJSON
      description: A service whose webhooks an inbox can verify
      properties: {name: {$ref: ProviderName}, title: {maxLength: 64}, aliases: {items: {$ref: ProviderName}}, secretName: {maxLength: 64}}
      examples: [{name: meta, title: Meta, aliases: [whatsapp], secretName: app secret, setup: Enter the URL in the settings for webhooks., caveat: '', needsVerifyToken: true, retries: true}]
    Providers: {x-go: inboxes.providersJSON, description: The providers, examples: [{data: []}]}
    Rules:
      x-go: provider.Rules
      description: How an inbox verifies and names the requests of a custom provider.
      properties:
        header: {maxLength: 256}
        signedText: {maxLength: 256, description: 'For hmac, a template of {body}, {method}, {url}, {header.NAME}, and one of {timestamp}, {timestamp_ms} and {timestamp_iso}. Default: {body}.'}
        hash: {enum: [sha1, sha256, sha384, sha512], description: 'For hmac. Default: sha256.'}
        encoding: {enum: [hex, hex_upper, base64, base64url], description: 'For hmac, that of the signature. Default: hex.'}
        layout: {maxLength: 256, description: "For hmac, the header's value as a template of {signature} and the timestamp. Default: {signature}."}
        separator: {pattern: '^[,; ]{0,2}$', description: 'For hmac, the text between several signatures'}
        timestampHeader: {maxLength: 256, description: 'The header with the signed timestamp, unless layout has it'}
        toleranceSeconds: {minimum: 0, maximum: 604800, description: "How far the signed timestamp may be from the server's time. Default, and for 0: 300."}
        key: {maxLength: 256, description: 'The key for duplicates, as a template of {body.FIELD}, {header.NAME}, {query.NAME} and {body_hash}. {body.a|body.b} is the first of the two that a request has.'}
        eventType: {maxLength: 256, description: 'The event type, as a template like key'}
        responseStatus: {minimum: 200, maximum: 299, description: 'The status of the response to an accepted request. Default: 200.'}
        responseContentType: {maxLength: 256, description: 'Its Content-Type: application/json, application/xml, text/plain or text/xml'}
        responseBody: {maxLength: 1024, description: 'Its body, of at most 1,024 bytes'}
      examples:
        - {check: hmac, header: X-Signature, signedText: '{timestamp}.{body}', hash: sha256, encoding: hex, layout: 'v1={signature}', separator: ',', timestampHeader: X-Timestamp, toleranceSeconds: 300, key: '{body.id}', eventType: '{body.type}'}
        - {check: token, header: X-Token, responseStatus: 200, responseContentType: text/plain, responseBody: OK}
    InboxNames:
      type: object
      description: The fields that an inbox has as an application
      properties:
        name: {type: string, pattern: $Text, minLength: 1, maxLength: 65536, description: A name for people}
        uid: {$ref: OptionalName, description: "Your own id for it, unique among the account's applications and inboxes. It must not start with app_."}
        metadata: {$ref: Metadata}
      examples: [{uid: billing, name: Billing}]
    InboxPatch:
      type: object
      allOf: [{$ref: InboxNames}]
      description: The fields of an inbox to change
      properties:
        provider: {type: [string, 'null'], description: 'A name or alias from listProviders, or custom, in upper or lower case', examples: [stripe]}
        rules: {anyOf: [{$ref: Rules}, {type: 'null'}], description: All rules of a custom provider. They imply that provider., examples: [{check: token, header: X-Token}]}
        secret: {type: string, maxLength: 1024, description: "The provider's secret, token or public key, of at most 1,024 bytes. It is never returned."}
        verifyToken: {type: string, minLength: 1, maxLength: 1024, description: 'The token of the handshake, for a provider with needsVerifyToken. It is never returned.', examples: [my-token]}
        gracePeriodSeconds: {type: [integer, 'null'], minimum: 0, maximum: 604800, default: 86400, description: How long a replaced secret stays valid. At most 3 can be valid.}
      examples: [{uid: billing, secret: whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3, gracePeriodSeconds: 3600}]
    InboxIn:
      type: object
      allOf: [{$ref: InboxPatch}]
      description: A new inbox. It needs a provider or rules, and a uid or a name, which is the uid by default.
      if: {required: [rules]}
      else: {required: [provider]}
      properties:
        forwardTo: {type: [string, 'null'], maxLength: 8192, description: Creates an endpoint with this URL., examples: [https://your-app.com/hooks]}
      examples: [{uid: billing, provider: stripe, secret: whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3, forwardTo: https://your-app.com/hooks}]
    Inbox:
      x-go: inboxes.inboxJSON
      allOf: [{$ref: InboxNames}]
      description: "An inbox: an application that makes messages of a provider's requests"
      properties: {url: {pattern: '/in/[a-z2-7]+$'}, provider: {$ref: ProviderName}}
      examples: [{id: app_371bcYp4X4mq1XUsH5MbXDGinue, uid: billing, name: Billing, url: null, provider: stripe, ready: false, lastReceivedAt: null, warnings: [it refuses requests with 503 until you set its secret to the sender's signing secret], metadata: {}, createdAt: '2026-01-31T12:00:00Z', updatedAt: '2026-01-31T12:00:00Z'}]
    InboxPage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of inboxes
      required: [data]
      properties: {data: {type: array, items: {$ref: Inbox}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    URLRotation:
      type: [object, 'null']
      description: A change of an inbox's URL
      properties:
        gracePeriodSeconds: {type: [integer, 'null'], minimum: 0, maximum: 604800, default: 86400, description: How long the old URL still works}
      examples: [{gracePeriodSeconds: 3600}]
    RequestHeader: {x-go: messages.HeaderJSON, description: A header of a request, examples: [{name: X-Github-Event, value: push}]}
    RequestSample:
      x-go: inboxes.sampleJSON
      description: The beginning of a refused request
      examples: [{method: POST, query: '', headers: [{name: Content-Type, value: application/json}], body: '{"id":"evt_1"}', bodyBytes: 14}]
    InboxRequest:
      x-go: inboxes.requestJSON
      description: A request to an inbox that made no message
      examples:
        - {timestamp: '2026-01-31T12:00:00Z', outcome: refused, status: 413, code: too_large, reason: request is too large, lost: true}
        - {timestamp: '2026-01-31T12:00:00Z', outcome: duplicate, status: 200, msgId: msg_371bcYp4X4mq1XUsH5MbXDGinue, eventId: evt_1}
    InboxRequests: {x-go: inboxes.requestsJSON, description: The last requests that made no message, examples: [{data: [], refused: 0, duplicates: 0}]}
    Verifier:
      x-go: messages.signerJSON
      description: The check that a request has passed
      properties: {provider: {$ref: ProviderName}}
      examples: [{provider: stripe}]
    MessageRequest:
      x-go: messages.exactRequestJSON
      description: What a program needs to repeat a message's request exactly. It has no signature.
      examples: [{method: POST, query: '', headers: [{name: Content-Type, value: application/json}], bodyBase64: e30=, verifiedBy: {provider: stripe}}]
    Offset: {type: integer, minimum: 0, maximum: 9007199254740991, description: 'A position at a polling endpoint. Offsets ascend in the order of acceptance, with gaps.', examples: [42]}
    ConsumerName: {type: string, pattern: '^[A-Za-z0-9._:+-]+$', maxLength: 256, description: The name of a consumer, examples: [worker]}
    PolledMessage:
      x-go: messages.polledJSON
      allOf: [{$ref: Message}]
      description: A message with its offset at a polling endpoint
      examples: [{id: msg_371bcYp4X4mq1XUsH5MbXDGinue, eventId: order-1, eventType: order.paid, channels: null, timestamp: '2026-01-31T12:00:00Z', payload: {order: 1}, offset: 42, headers: {X-Github-Event: push}}]
    PollPage: {x-go: messages.pollPageJSON, description: The next messages of a polling endpoint. It ends at about 1 MiB., examples: [{data: [], iterator: '42', done: true, missed: 3}]}
    Commit:
      type: object
      description: The messages to confirm
      required: [offset]
      properties: {offset: {$ref: Offset, description: The offset of the last message that the consumer has processed}}
      examples: [{offset: 42}]
    Seek:
      type: object
      description: Where to move a consumer
      required: [after]
      properties: {after: {type: string, format: date-time, description: The time from which it gets messages}}
      examples: [{after: '2026-01-31T12:00:00Z'}]
    SeekResult: {x-go: messages.seekJSON, description: A consumer's new position, examples: [{iterator: '42'}]}
    Consumer:
      x-go: messages.consumerJSON
      description: A reader of a polling endpoint, with its position and its lag
      examples: [{name: worker, offset: 42, waiting: 0, missed: 0, oldestAt: null, dropsAt: null, confirmedAt: '2026-01-31T12:00:00Z', createdAt: '2026-01-31T12:00:00Z'}]
    Consumers: {x-go: messages.consumersJSON, description: A polling endpoint's consumers, examples: [{data: [], stored: 12}]}
    Confirmation: {x-go: messages.confirmedJSON, description: Whether a consumer has confirmed a message, examples: [{name: worker, confirmed: true}]}
    Receipt: {x-go: messages.receiptJSON, description: A message at one polling endpoint, examples: [{endpointId: ep_371bcYp4X4mq1XUsH5MbXDGinue, offset: 42, consumers: [{name: worker, confirmed: true}]}]}
    Receipts: {x-go: messages.receiptsJSON, description: A message's polling endpoints, examples: [{data: []}]}
    PollToken:
      x-go: endpoints.pollTokenJSON
      description: The token of a polling endpoint
      examples: [{id: ep_371bcYp4X4mq1XUsH5MbXDGinue, token: hp_poll_aaaaaaaaaaaae, autoConfigToken: auto_v1_e30=, createdAt: '2026-01-31T12:00:00Z', expiresAt: null}]
    PollTokenRotation:
      type: [object, 'null']
      description: A change of a polling endpoint's token
      properties:
        expiry: {type: [integer, 'null'], minimum: 1, maximum: 315360000, description: Seconds until the new token ends; never by default}
        oldTokenExpiry: {type: [integer, 'null'], minimum: 0, maximum: 604800, default: 300, description: Seconds for which the old token still works}
      examples: [{expiry: 2592000, oldTokenExpiry: 60}]
    DestinationPatch:
      type: object
      description: The fields of a destination to change
      properties:
        uid: {$ref: OptionalName, description: "Your own id for it, unique among the application's endpoints. It must not start with ep_."}
        type: {type: [string, 'null'], enum: [pollingEndpoint, null], description: The only type}
        status: {type: [string, 'null'], enum: [enabled, disabled, null], description: 'A disabled destination gets no new messages. Default: enabled.'}
        eventTypes: {type: [array, 'null'], items: {$ref: SubscribedType}, maxItems: 1024, description: The event types that it receives; null or empty for all, examples: [[order.paid]]}
        channels: {type: [array, 'null'], items: {$ref: Channel}, maxItems: 10, description: It receives only messages that have one of these channels; null or empty for all messages., examples: [[eu]]}
        metadata: {$ref: Metadata}
      examples: [{uid: laptop, type: pollingEndpoint, status: enabled}]
    DestinationIn:
      type: object
      allOf: [{$ref: DestinationPatch}]
      description: A whole destination
      required: [type]
      properties: {type: {type: string, enum: [pollingEndpoint], description: The only type}}
      examples: [{uid: laptop, type: pollingEndpoint, eventTypes: [order.paid]}]
    Destination:
      x-go: endpoints.destinationJSON
      allOf: [{$ref: DestinationIn}]
      description: A polling endpoint, as Svix's libraries read it
      examples: [{id: ep_371bcYp4X4mq1XUsH5MbXDGinue, uid: laptop, type: pollingEndpoint, status: enabled, eventTypes: [], channels: [], metadata: {}, config: {}, currentIterator: '', batchSize: 0, maxWaitSecs: 0, createdAt: '2026-01-31T12:00:00Z', updatedAt: '2026-01-31T12:00:00Z'}]
    DestinationPage:
      type: object
      allOf: [{$ref: Page}]
      description: A page of destinations
      required: [data]
      properties: {data: {type: array, items: {$ref: Destination}, maxItems: 250, description: The items}}
      examples: [{data: [], iterator: null, prevIterator: null, done: true}]
    PortalAccessIn:
      type: [object, 'null']
      description: The limits of an application's token. The portal moves the token from the link's fragment, which browsers do not send, into the tab's sessionStorage. A new tab needs the link again, and so does a reload if that storage is blocked.
      properties:
        expiry: {type: [integer, 'null'], minimum: 3600, maximum: 604800, description: Seconds until the token expires; 28 days by default}
        capabilities: {type: [array, 'null'], items: {type: string, enum: $Capabilities}, maxItems: 12, description: 'What the token may do; everything by default. ViewBase is always included.'}
        readOnly: {$ref: Flag, description: 'Leaves only ViewBase, and ViewEndpointSecret if capabilities has it'}
        featureFlags: {type: [array, 'null'], items: {$ref: Name}, description: 'Shows the event types with these flags. The list may take 8,192 bytes as JSON.'}
        application: {anyOf: [{$ref: AppIn}, {type: 'null'}], description: 'Creates the application if the path has an unknown uid, which must equal the uid here', examples: [{uid: shop, name: Shop}]}
      examples: [{expiry: 3600, capabilities: [ViewBase, ManageEndpoint], readOnly: false, featureFlags: [beta], application: {uid: shop, name: Shop}}]
    PortalAccess: {x-go: svix.portalAccessJSON, description: An application's token, examples: [{url: https://hooks.your-app.com/console/portal#key=eyJh.eyJz.c2ln, token: eyJh.eyJz.c2ln}]}
    HealthPart: {x-go: svix.partJSON, description: "The node's readiness, which is the same for each part", examples: [{status: ok}]}
    Health:
      x-go: svix.healthJSON
      description: Readiness, in the three parts that the libraries expect
      properties: {code: false, detail: false}
      examples: [{database: {status: ok}, queue: {status: ok}, cache: {status: ok}}]
    Unhealthy:
      type: object
      allOf: [{$ref: Error}]
      description: An error, with the three parts unless the check itself has failed
      properties: {database: {$ref: HealthPart}, queue: {$ref: HealthPart}, cache: {$ref: HealthPart}}
      examples: [{code: server_error, detail: shutting down}]
    Empty: {type: object, maxProperties: 0, description: An object without fields, examples: [{}]}
    Revocation: {type: [object, 'null'], description: "It may have Svix's fields sessionIds and expiry, which have no effect.", examples: [{}]}
