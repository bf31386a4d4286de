package e2e

// The corpus of TestAcceptedRequestsAreAsExpected. A word in braces stands for an object of
// corpusObjects, or for a value of the scene.

// corpusObjects has the request that creates each object, and the response's field that names it.
var corpusObjects = map[string]struct{ request, idField string }{
	"{app}":      {`POST /api/v1/app {"name":"Shop","uid":"{unique}","metadata":{"a":"b"}}`, "id"},
	"{endpoint}": {`POST /api/v1/app/{app}/endpoint {"url":"{target}/{unique}"}`, "id"},
	"{poller}":   {`POST /api/v1/app/{app}/endpoint {"polling":true}`, "id"},
	"{webhook}":  {`POST /api/v1/operational-webhook/endpoint {"url":"{target}/{unique}"}`, "id"},
	"{type}":     {`POST /api/v1/event-type {"name":"{unique}","description":"An event"}`, "name"},
	"{inbox}":    {`POST /api/v1/inbox {"name":"Pay","provider":"stripe","secret":"whsec_{unique}"}`, "id"},
	"{source}":   {`POST /ingest/api/v1/source {"name":"Pay","type":"stripe","config":{"secret":"whsec_{unique}"}}`, "id"},
	"{portal}":   {`POST /api/v1/auth/app-portal-access/{app} {"capabilities":["ViewBase","ManageEndpoint","ViewEndpointSecret"]}`, "token"},
	"{queue}":    {`POST /v1/queues {"name":"{unique}"}`, "name"},
	"{schedule}": {`POST /v1/schedules {"cron":"@yearly","send":{"target":"{target}"}}`, "id"},
	"{delivery}": {`POST /v1/send {"target":"{target}","delay_ms":3600000}`, "queue_id"},
}

// asCustomer begins a request that is made with a portal token.
const asCustomer = "customer's "

// corpusExamples are valid requests. The test sends each with many values for each field.
var corpusExamples = []string{
	`POST /v1/accounts {"name":"New {unique}"}`,
	`PATCH /v1/accounts/{account} {"name":"Renamed {unique}"}`,
	`POST /v1/keys {}`,
	`POST /v1/domains {"domain":"{unique}.example.com"}`,
	`POST /v1/signing-secret/rotate {}`,
	`PATCH /v1/default-policy {"max_attempts":3}`,
	`PUT /v1/signature-format {"preset":"stripe"}`,
	`PUT /v1/credentials/{unique} {"origins":["https://api.example.com"],"oauth":{"token_url":"{target}/token","client_id":"a","client_secret":"b"}}`,
	`POST /v1/send {"target":"{target}","body":{"a":1}}`,
	`PATCH /v1/deliveries/{delivery} {"delay_ms":3600000}`,
	`POST /v1/deliveries/cancel {"filter":{},"dry_run":true}`,
	`POST /v1/deliveries/change {"filter":{},"change":{"delay_ms":1000},"dry_run":true}`,
	`POST /v1/dead-letters/replay {"filter":{},"dry_run":true}`,
	`PATCH /v1/destinations/flow:{unique} {"parallelism":2}`,
	`POST /v1/queues {"name":"mail"}`,
	`PATCH /v1/queues/{queue} {"parallelism":2}`,
	`POST /v1/schedules {"cron":"@yearly","send":{"target":"{target}"}}`,
	`PUT /v1/schedules/{schedule} {"cron":"@yearly","send":{"target":"{target}"}}`,
	`PATCH /v1/schedules/{schedule} {"description":"Report"}`,

	`POST /api/v1/app {"name":"Shop"}`,
	`PUT /api/v1/app/{app} {"name":"Shop"}`,
	`PATCH /api/v1/app/{app} {"name":"Shop"}`,
	`POST /api/v1/auth/app-portal-access/{app} {}`,
	`POST /api/v1/event-type {"name":"order.paid","description":"An event"}`,
	`PUT /api/v1/event-type/{type} {"description":"An event"}`,
	`PATCH /api/v1/event-type/{type} {"description":"An event"}`,
	`POST /api/v1/app/{app}/endpoint {"url":"{target}"}`,
	`PUT /api/v1/app/{app}/endpoint/{endpoint} {"url":"{target}"}`,
	`PUT /api/v1/app/{app}/endpoint/new {"url":"{target}"}`,
	`PATCH /api/v1/app/{app}/endpoint/{endpoint} {"description":"Orders"}`,
	`PATCH /api/v1/app/{app}/endpoint/{poller} {"description":"Orders"}`,
	asCustomer + `PUT /api/v1/app/{app}/endpoint/{endpoint} {"url":"{target}"}`,
	asCustomer + `PATCH /api/v1/app/{app}/endpoint/{endpoint} {"description":"Orders"}`,
	`PUT /api/v1/app/{app}/endpoint/{endpoint}/headers {"headers":{"X-A":"b"}}`,
	`PATCH /api/v1/app/{app}/endpoint/{endpoint}/headers {"headers":{"X-A":"b"}}`,
	`PUT /api/v1/app/{app}/endpoint/{endpoint}/filter {"filter":{"data":{"a":1}}}`,
	`PUT /api/v1/app/{app}/endpoint/{endpoint}/order {"ordered":true}`,
	`PUT /api/v1/app/{app}/endpoint/{endpoint}/oauth {"tokenUrl":"{target}/token","clientId":"a","clientSecret":"b"}`,
	`PATCH /api/v1/app/{app}/endpoint/{endpoint}/transformation {"enabled":false}`,
	`POST /api/v1/app/{app}/endpoint/{endpoint}/secret/rotate {}`,
	`POST /api/v1/app/{app}/endpoint/{endpoint}/recover {"since":"{earlier}"}`,
	`POST /api/v1/app/{app}/endpoint/{endpoint}/bulk-replay {"since":"{earlier}"}`,
	`POST /api/v1/app/{app}/msg {"eventType":"order.paid","payload":{"a":1}}`,
	`POST /api/v1/operational-webhook/endpoint {"url":"{target}"}`,
	`PUT /api/v1/operational-webhook/endpoint/{webhook} {"url":"{target}"}`,
	`POST /api/v1/inbox {"name":"Pay","provider":"stripe"}`,
	`PATCH /api/v1/inbox/{inbox} {"name":"Pay"}`,

	`POST /ingest/api/v1/source {"name":"Pay","type":"stripe","config":{"secret":"whsec_a"}}`,
	`PUT /ingest/api/v1/source/{source} {"name":"Pay","type":"stripe","config":{"secret":"whsec_a"}}`,

	`POST /v2/queues {"queueName":"mail","parallelism":2,"paused":false}`,
	`POST /v2/topics/{unique}/endpoints {"endpoints":[{"name":"a","url":"{target}"}]}`,
}

// corpusRequests are sent only as they are. Their values are too special for the examples' variations.
var corpusRequests = []string{
	`PATCH /api/v1/app/{app} {"id":"{unique}","name":"Shop"}`,
	`POST /api/v1/inbox {"name":"Code","provider":"github","secret":"undefined"}`,
	`POST /api/v1/inbox {"name":"Code","provider":"github","secret":"${SECRET}"}`,
	`POST /api/v1/inbox {"name":"Code","provider":"github","secret":"ghp_token"}`,
	`POST /api/v1/inbox {"name":"Graph","rules":{"check":"none","responseBody":"{query.validationToken}"}}`,
	`POST /v1/send {"target":"{target}","body":"{\"a\":1}"}`,
	`POST /v1/send {"target":"{target}","body":{"a":1},"headers":{"Content-Type":"application/x-www-form-urlencoded"}}`,
	`POST /v1/send/batch [{"target":"{target}"}]`,
	`POST /v2/publish/{target} {"a":1}`,
	`POST /v2/batch [{"destination":"{target}","body":"a"}]`,
}
