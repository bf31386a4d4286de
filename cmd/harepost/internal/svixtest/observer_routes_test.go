package svixtest

import (
	"strings"

	"github.com/harepost/harepost/test/svixuser"
)

// A route is one operation of /api/v1 with examples of its requests. An observer sees
// only the fields and parameters that are in an example, so add new ones here.
//
// A word in braces stands for an object's id or for a time; see scene.value.
type route struct {
	name    string   // method and path, below /api/v1
	query   string   // valid parameters; each is sent alone
	bodies  []string // valid bodies, which together have every field under each of its names
	refused []string // bodies that cause an error with a code of its own
	status  int      // of a valid request, if that is not a success
}

// Fields with values other than their defaults, so that a response shows whether they took effect.
const (
	appFields      = `"name":"Other shop","uid":"shop","throttleRate":7,"metadata":{"plan":"gold"}`
	endpointFields = `"uid":"erp","description":"ERP","eventTypes":["{name}"],"channels":["eu"],` +
		`"throttleRate":70,"version":2,"metadata":{"team":"billing"}`
	eventTypeFields = `"description":"Paid","deprecated":true,"featureFlag":"beta",` +
		`"schemas":{"1":{"type":"object","examples":[{"order":1}]}}`
	messageFields = `"eventType":"order.paid","eventId":"order-1","channels":["eu"],"payload":{"order":1}`

	exampleURL       = `"url":"` + svixuser.UnusedURL + `/other"`
	exampleSecret    = `"whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3"`
	exampleHeaders   = `"headers":{"X-Tenant":"17","Authorization":"Bearer example"}`
	secretAndHeaders = `,"secret":` + exampleSecret + `,` + exampleHeaders
)

const (
	pageQuery    = "limit=1&limit=250&iterator={iterator}"
	orderQuery   = pageQuery + "&order=ascending&order=descending"
	contentQuery = "with_content=true&with_content=false"
	messageQuery = pageQuery + "&" + contentQuery + "&before={soon}&after={earlier}&event_types=order.paid&channel=eu&tag=t"
	statusQuery  = messageQuery + "&status=0&status=1&status=2&status=3"
	attemptQuery = statusQuery + "&status_code_class=0&status_code_class=200&status_code_class=500&with_msg=true"
)

func appBodies(more string) []string {
	return []string{`{` + appFields + more + `}`, `{"name":"Shop","rateLimit":7}`, `{"name":"Shop"}`}
}

func endpointBodies(more string) []string {
	return []string{
		`{` + exampleURL + `,"disabled":true,` + endpointFields + more + `}`,
		`{` + exampleURL + `,"filterTypes":["{name}"],"rateLimit":70}`,
		`{` + exampleURL + `}`,
	}
}

// operationalType replaces the event type in an endpoint's body with that of an operational webhook.
func operationalType(body string) string {
	return strings.ReplaceAll(body, "{name}", "endpoint.deleted")
}

func operationalBodies(more string) (bodies []string) {
	for _, body := range endpointBodies(more) {
		bodies = append(bodies, operationalType(body))
	}
	return bodies
}

func eventTypeBodies(more string) []string {
	return []string{
		`{` + eventTypeFields + more + `}`,
		`{"description":"Paid","archived":true,"featureFlags":["beta"]` + more + `}`,
		`{"description":"Paid"` + more + `}`,
	}
}

func svixRoutes() []route {
	const (
		app         = " /app/{app}"
		endpoint    = app + "/endpoint/{endpoint}"
		message     = app + "/msg/{msg}"
		operational = " /operational-webhook/endpoint"
		poller      = app + "/poller/{poller}"
		consumer    = app + "/polling-endpoint/{poller}/consumer/{consumer}"

		pollQuery = "limit=1&limit=1000&wait_ms=0&with_request=true"
		selection = `"type":"pollingEndpoint","uid":"laptop","status":"disabled","eventTypes":["{name}"],"channels":["eu"],"metadata":{"team":"billing"}`
		inbox     = `"uid":"billing","name":"Billing","metadata":{"team":"billing"},"provider":"meta","secret":"a","verifyToken":"b","gracePeriodSeconds":60`
		rules     = `{"name":"Own","rules":{"check":"hmac","header":"X-Signature","signedText":"{timestamp_ms}.{body}","hash":"sha1","encoding":"base64",` +
			`"layout":"v1={signature}","separator":",","timestampHeader":"X-Time","toleranceSeconds":60,"key":"{body.id}","eventType":"{body.type}",` +
			`"responseStatus":202,"responseContentType":"text/plain","responseBody":"OK"}}`

		script = `"code":"function handler(w) { return w }","variables":{"a":"b"}`
		sample = `"eventType":"a","payload":{"order":1},"channels":["eu"],"transformationsParams":{}`
	)
	rotation := []string{`{"key":` + exampleSecret + `,"gracePeriodSeconds":60}`, ``}
	headers := []string{`{` + exampleHeaders + `}`}
	access := []string{
		`{"expiry":3600,"featureFlags":["beta"],"capabilities":["ViewBase","ViewEndpointSecret","ManageEndpoint",` +
			`"ManageEndpointSecret","ManageTransformations","CreateAttempts"],"readOnly":true,"application":{` + appFields + `}}`,
		``,
	}
	return []route{
		{name: "GET /app", query: orderQuery},
		{name: "POST /app", query: "get_if_exists=true&get_if_exists=false", bodies: appBodies("")},
		{name: "GET" + app, query: "consistency=strong&consistency=stale"}, // the same on every GET
		{name: "PUT" + app, bodies: appBodies("")},
		{name: "PATCH" + app, bodies: appBodies("")},
		{name: "DELETE" + app},
		{name: "GET" + app + "/conditions", query: "kind=endpoint_failing&limit=1"},
		{name: "PUT /import/app/{app}", bodies: appBodies(`,"createdAt":"{earlier}"`)},

		{name: "GET" + app + "/endpoint", query: orderQuery},
		{name: "POST" + app + "/endpoint", bodies: append(endpointBodies(secretAndHeaders), `{"polling":true}`)},
		{name: "GET" + endpoint},
		{name: "PUT" + endpoint, bodies: endpointBodies("")},
		{name: "PATCH" + endpoint, bodies: endpointBodies("")},
		{name: "DELETE" + endpoint},
		{name: "GET" + endpoint + "/secret"},
		{name: "POST" + endpoint + "/secret/rotate", bodies: rotation},
		{name: "GET" + endpoint + "/headers"},
		{name: "PUT" + endpoint + "/headers", bodies: headers},
		{name: "PATCH" + endpoint + "/headers", bodies: append(headers, `{"deleteHeaders":["X-Tenant"]}`)},
		{name: "GET" + endpoint + "/filter"},
		{name: "PUT" + endpoint + "/filter", bodies: []string{`{"filter":{"topic":"a"}}`}},
		{name: "DELETE" + endpoint + "/filter"},
		{name: "POST" + endpoint + "/filter/simulate", bodies: []string{`{"filter":{"topic":"b"},` + sample + `}`, `{"msgId":"{msg}"}`}},
		{name: "GET" + endpoint + "/transformation"},
		{name: "PATCH" + endpoint + "/transformation", bodies: []string{`{` + script + `,"enabled":true}`}},
		{name: "POST" + endpoint + "/transformation/simulate", bodies: []string{`{` + script + `,` + sample + `}`, `{` + script + `,"msgId":"{msg}"}`}},
		{name: "GET" + endpoint + "/oauth"},
		{name: "GET" + endpoint + "/oauth-config"},
		{name: "PUT" + endpoint + "/oauth", bodies: []string{
			`{"tokenUrl":"` + svixuser.UnusedURL + `","clientId":"a","clientSecret":"b","grantType":"refreshToken","refreshToken":"c",` +
				`"authMethod":"clientSecretPost","scopes":["d"],"extraParams":{"e":"f"},"extraHeaders":{"G":"h"}}`,
		}},
		{name: "DELETE" + endpoint + "/oauth"},
		{name: "GET" + endpoint + "/ca"},
		{name: "PUT" + endpoint + "/ca", bodies: []string{`{"cert":null}`}},
		{name: "GET" + endpoint + "/mtls"},
		{name: "GET" + endpoint + "/mtls-config"},
		{name: "PUT" + endpoint + "/mtls", bodies: []string{`{"identity":"a","ca":"b","origins":["https://a.example"]}`}, status: 422}, // the endpoint has no TLS
		{name: "DELETE" + endpoint + "/mtls"},
		{name: "GET" + endpoint + "/signature-secret"},
		{name: "PUT" + endpoint + "/signature-secret", bodies: []string{`{"secret":"a","gracePeriodSeconds":60}`}},
		{name: "DELETE" + endpoint + "/signature-secret"},
		{name: "GET" + endpoint + "/order"},
		{name: "PUT" + endpoint + "/order", bodies: []string{`{"ordered":true,"onFailure":"skip"}`}},
		{name: "POST" + endpoint + "/order/skip", bodies: []string{`{"msgId":"{msg}"}`}, status: 409},
		{name: "PUT /dry-run/event-type/{name}", bodies: []string{`{"description":"Paid"}`}},
		{name: "PUT /dry-run/import/app/{app}", bodies: []string{`{"name":"Shop"}`}},
		{name: "PUT /dry-run/import/app/{app}/endpoint/{endpoint}", query: "earlier=1", bodies: []string{`{` + exampleURL + `}`}},
		{name: "PUT /import/app/{app}/endpoint/{endpoint}", bodies: endpointBodies(secretAndHeaders + `,"createdAt":"{earlier}","trustUrl":true`)},

		{name: "GET" + operational, query: orderQuery},
		{name: "POST" + operational, bodies: operationalBodies(secretAndHeaders)},
		{name: "GET" + operational + "/{webhook}"},
		{name: "PUT" + operational + "/{webhook}", bodies: operationalBodies("")},
		{name: "DELETE" + operational + "/{webhook}"},
		{name: "GET" + operational + "/{webhook}/secret"},
		{name: "POST" + operational + "/{webhook}/secret/rotate", bodies: rotation},
		{name: "GET" + operational + "/{webhook}/headers"},
		{name: "PUT" + operational + "/{webhook}/headers", bodies: headers},

		{name: "POST" + app + "/msg", query: contentQuery, bodies: []string{
			`{` + messageFields + `,"payloadRetentionPeriod":5,"payloadRetentionHours":100,"tags":["t"],"deliverAt":"{soon}","application":{` + appFields + `}}`,
			`{"eventType":"a","data":{"order":1},"transformationsParams":{"rawPayload":"text"}}`,
			`{"eventType":"a","payload":{}}`,
		}},
		{name: "POST" + app + "/msg/batch", bodies: []string{`{"messages":[{` + messageFields + `}]}`}},
		{name: "POST /msg/batch", bodies: []string{`{"messages":[{"app":"{app}",` + messageFields + `},{"app":"none",` + messageFields + `}]}`}},
		{name: "GET" + app + "/msg", query: messageQuery},
		{name: "GET" + message, query: contentQuery},
		{name: "DELETE" + message + "/content"},
		{name: "GET" + message + "/endpoint", query: pageQuery},
		{name: "POST" + message + "/endpoint/{endpoint}/resend"},
		{name: "GET" + endpoint + "/msg", query: statusQuery},
		{name: "GET" + endpoint + "/health"},
		{name: "GET" + endpoint + "/stats", query: "since={earlier}&until={earlier}&until={soon}"},
		{name: "POST" + endpoint + "/recover", bodies: []string{`{"since":"{earlier}","until":"{soon}"}`}},
		{name: "POST" + endpoint + "/replay-missing", bodies: []string{`{"since":"{earlier}","until":"{soon}"}`}},
		{name: "POST" + endpoint + "/bulk-replay", bodies: []string{
			`{"since":"{earlier}","until":"{soon}","eventTypes":["{name}"],"channel":"eu","status":2,"statusCodeClass":500,"tag":"t"}`,
		}},
		{name: "POST" + app + "/msg/bulk-expunge", bodies: []string{`{"ids":["{msg}"]}`}},
		{name: "POST" + app + "/msg/expunge-all-contents"},
		{name: "GET /background-task", query: orderQuery + "&status=finished&task=endpoint.replay&endpoint_id={endpoint}"},
		{name: "GET /background-task/{task}"},
		{name: "POST /background-task/{task}/cancel"},
		{name: "POST" + endpoint + "/send-test", bodies: []string{`{"eventType":"svix.ping"}`}},
		{
			name: "POST" + endpoint + "/send-example", bodies: []string{`{"eventType":"svix.ping","exampleIndex":0}`},
			refused: []string{`{"eventType":"{name}"}`},
		},

		{name: "GET" + app + "/attempt/endpoint/{endpoint}", query: attemptQuery},
		{name: "GET" + app + "/attempt/msg/{msg}", query: attemptQuery + "&endpoint_id={endpoint}"},
		{name: "GET" + message + "/attempt", query: attemptQuery + "&endpoint_id={endpoint}"},
		{name: "GET" + message + "/endpoint/{endpoint}/attempt", query: attemptQuery},
		{name: "GET" + message + "/attempt/{attempt}"},
		{name: "DELETE" + message + "/attempt/{attempt}/content"},

		{name: "GET /event-type", query: pageQuery + "&" + contentQuery + "&include_archived=true&include_archived=false"},
		{name: "POST /event-type", bodies: eventTypeBodies(`,"name":"order.paid"`)},
		{name: "POST /event-type/import/openapi", bodies: []string{
			`{"specRaw":"webhooks: {order.sent: {post: {description: Sent}}}","dryRun":false,"replaceAll":true}`,
			`{"spec":{"webhooks":{"order.sent":{"post":{"description":"Sent"}}}},"dryRun":true}`,
		}},
		{name: "GET /event-type/{name}"},
		{name: "PUT /event-type/{name}", bodies: eventTypeBodies("")},
		{name: "PATCH /event-type/{name}", bodies: eventTypeBodies("")},
		{name: "DELETE /event-type/{name}", query: "expunge=true&expunge=false"},

		{name: "POST /auth/app-portal-access/{app}", bodies: access},
		{name: "POST /auth/dashboard-access/{app}", bodies: access},
		{name: "POST /auth/app/{app}/expire-all"},
		{name: "POST /auth/logout", status: 501},
		{name: "GET /health"},
		{name: "GET /health/ping"},
		{name: "POST /admin/redrive-dlq"},

		{name: "GET /inbox-provider"},
		{name: "GET /inbox/{inbox}"},
		{name: "GET /inbox", query: orderQuery},
		{name: "POST /inbox", bodies: []string{`{` + inbox + `,"forwardTo":"` + svixuser.UnusedURL + `"}`, rules}},
		{name: "PATCH /inbox/{inbox}", bodies: []string{`{` + inbox + `}`, rules}},
		{name: "DELETE /inbox/{inbox}"},
		{name: "POST /inbox/{inbox}/url/rotate", bodies: []string{`{"gracePeriodSeconds":60}`, ``}},
		{name: "GET /inbox/{inbox}/request"},
		{name: "DELETE /inbox/{inbox}/request"},
		{name: "GET" + message + "/request"},

		// These come last, because they add an endpoint and a message to the stored scenes.
		{name: "GET" + consumer, query: pollQuery + "&lease_duration_ms=0&starting_position=earliest&starting_position=latest"},
		{name: "POST" + consumer + "/commit", bodies: []string{`{"offset":0}`}},
		{name: "DELETE" + consumer},
		{name: "GET" + app + "/polling-endpoint/{poller}/consumer"},
		{name: "GET" + app + "/msg/{polled}/consumer"},
		{name: "GET" + poller, query: pollQuery + "&iterator={iterator}&after={earlier}&event_type=order.paid&channel=eu"},
		{name: "GET" + poller + "/consumer/{consumer}", query: pollQuery + "&iterator={iterator}"},
		{name: "POST" + poller + "/consumer/{consumer}/seek", bodies: []string{`{"after":"{earlier}"}`}},
		{name: "GET /auth/app/{app}/poller/{poller}/token"},
		{name: "POST /auth/app/{app}/poller/{poller}/token/rotate", bodies: []string{`{"expiry":3600,"oldTokenExpiry":60}`, ``}},
		{name: "GET" + app + "/destination", query: orderQuery},
		{name: "POST" + app + "/destination", bodies: []string{`{` + selection + `}`}},
		{name: "GET" + app + "/destination/{poller}"},
		{name: "PUT" + app + "/destination/{poller}", bodies: []string{`{` + selection + `}`}},
		{name: "PATCH" + app + "/destination/{poller}", bodies: []string{`{` + selection + `}`}},
		{name: "DELETE" + app + "/destination/{poller}"},
	}
}
