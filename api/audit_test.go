package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/lineage"
)

// unaudited lists the routes that are not a GET and leave no entry, with the reason.
var unaudited = byPlace(map[string][]string{
	"traffic, which has its own history": {
		"POST /v1/send", "POST /v1/send/batch", "POST /v1/events/test", "POST /api/v1/app/{app}/msg",
		"POST /api/v1/app/{app}/msg/batch", "POST /api/v1/msg/batch",
		"POST /v2/publish/{destination...}", "POST /v2/enqueue/{queue}/{destination...}", "POST /v2/batch",
		"POST /api/v1/app/{app}/endpoint/{endpoint}/send-example", "POST /api/v1/app/{app}/endpoint/{endpoint}/send-test",
		"POST /in/{token}", "PUT /in/{token}", "POST /api/v1/app/{app}/polling-endpoint/{endpoint}/consumer/{consumer}/commit",
	},
	"affects one delivery, which shows it": {
		"POST /v1/deliveries/{id}/cancel", "POST /v1/deliveries/{id}/replay", "POST /api/v1/app/{app}/msg/{msg}/endpoint/{endpoint}/resend",
		"DELETE /v2/messages/{id}", "POST /v2/dlq/retry/{id}",
	},
	"the schedule lists the run": {"POST /v1/schedules/{id}/run"},
	"stores nothing":             {"POST /v1/session", "DELETE /v1/session", "POST /api/v1/auth/logout", "POST /api/v1/admin/redrive-dlq"},
	"a dry run": {
		"POST /api/v1/app/{app}/endpoint/{endpoint}/filter/simulate", "POST /api/v1/app/{app}/endpoint/{endpoint}/transformation/simulate",
		"PUT /api/v1/dry-run/event-type/{name}", "PUT /api/v1/dry-run/import/app/{app}", "PUT /api/v1/dry-run/import/app/{app}/endpoint/{endpoint}",
	},
	"changes no data":          {"POST /v1/cluster/snapshot", "DELETE /api/v1/inbox/{app}/request"},
	"a step of POST /v1/scrub": {"POST /v1/scrub/node"},
})

// trail returns a page of the audit trail.
func (s *testServer) trail(key, query string) (page client.AuditPage) {
	s.t.Helper()
	got := s.do("GET", "/v1/audit?"+query, key, "")
	got.want(200)
	if err := json.Unmarshal([]byte(got.body), &page); err != nil {
		s.t.Fatal(err)
	}
	return page
}

// An auditWalk makes requests, and checks the entries that each adds.
type auditWalk struct {
	*testServer
	key      string   // for the next requests
	actor    string   // its type
	headers  []string // for the next requests
	requests int
	routes   map[string]bool
	actions  map[string]bool
}

func (w *auditWalk) as(actor, key string) { w.actor, w.key = actor, key }

// ask makes a request such as "POST /v1/keys". want is its one entry: the action and the changed
// fields. It is empty if there must be none.
func (w *auditWalk) ask(request, body string, status int, want string) (object map[string]any) {
	w.t.Helper()
	w.requests++
	id := fmt.Sprint("walk-", w.requests)
	method, path, _ := strings.Cut(request, " ")
	res := w.do(method, path, w.key, body, append([]string{"X-Request-Id: " + id}, w.headers...)...)
	if res.status != status {
		w.t.Fatalf("%s: %d %s, want %d", request, res.status, res.body, status)
	}
	_ = json.Unmarshal([]byte(res.body), &object) // not every response has a body
	var got []string
	for _, e := range w.trail(adminToken, "limit=3").Data {
		if e.RequestID != id {
			continue
		}
		got = append(got, e.Action)
		for _, c := range e.Changes {
			got = append(got, c.Field)
		}
		if w.actions[e.Action] = true; e.Actor.Type != w.actor || e.Address != "127.0.0.1" {
			w.t.Errorf("%s: the actor is %+v at %q, want %s", request, e.Actor, e.Address, w.actor)
		}
		path, _, _ = strings.Cut(path, "?")
		_, match := w.router.Find([]byte(path))
		w.routes[method+" "+match.Resource.Path] = true
	}
	if text := strings.Join(got, " "); text != want {
		w.t.Errorf("%s %s: the trail has %q, want %q", request, body, text, want)
	}
	return object
}

// hidden is a part of every value that the trail must not have.
const hidden = "hush"

// Every changing route leaves an audit entry without a secret, or is listed as exempt.
func TestEveryChangingRouteIsAuditedOrExempt(t *testing.T) {
	t.Parallel()
	cluster := leading()
	cluster.reply = func(context.Context, *fasthttp.Request, *fasthttp.Response) error { return ErrNotSent }
	cluster.transferring = func() { cluster.change(func() { cluster.standing.Leader = "n2" }) }
	s := startServer(t, Options{Dev: true, Cluster: cluster, NodeID: "n1", Backups: runningBackup, BackUpNow: func(audit.Actor) bool { return true }, Sources: []string{downStream(t, "feeder")}},
		func(o *engine.Options) { o.FanOut.RetrySchedule = []time.Duration{} })
	w := &auditWalk{testServer: s, routes: map[string]bool{}, actions: map[string]bool{}}
	s.accountWithoutRequest() // as on an upgraded server
	w.as("admin_token", adminToken)
	created := w.ask("POST /v1/accounts", `{"name":"acme","trusted":true}`, 201, "account.created trusted key")
	key, id := created["api_key"].(string), created["account_id"].(string)
	w.ask("PATCH /v1/accounts/"+id, `{"name":"Acme","suspended":false}`, 200, "account.updated name")
	w.ask("PATCH /v1/accounts/"+id, `{"name":"Acme"}`, 200, "")
	org := w.ask("POST /v1/svix/token", `{"account_id":"`+id+`"}`, 200, "org_token.issued")["token"].(string)
	secrets := []string{hidden, adminToken, key, org, created["signing_secret"].(string)}

	w.as("api_key", key)
	secrets = append(secrets, w.native()...)
	secrets = append(secrets, w.qstashObjects()...)
	w.as("org_token", org)
	secrets = append(secrets, w.catalog()...)
	w.as("api_key", key)
	secrets = append(secrets, w.inboxes()...)
	secrets = append(secrets, w.pollers()...)
	w.ask("GET /v1/deliveries/export", "", 200, "")
	w.ask("GET /v1/deliveries/export?include=payload&ended_since=2026-06-10T00:00:00Z", "", 200, "delivery.exported ended_since ended_until")
	w.handling()
	w.messages()
	w.qstashMessages()
	all := s.do("GET", "/v1/audit?limit=100", adminToken, "")
	text := all.body
	for all.want(200)["next_cursor"] != nil {
		all = s.do("GET", "/v1/audit?limit=100&cursor="+all.want(200)["next_cursor"].(string), adminToken, "")
		text += all.body
	}
	for _, part := range []string{`"to":"https://hooks.example:443"`, `"to":"X-Token"`} {
		if !strings.Contains(text, part) {
			t.Errorf("the trail lacks %s", part)
		}
	}
	for _, secret := range secrets {
		if strings.Contains(text, secret) {
			t.Errorf("the trail has the secret %q", secret)
		}
	}
	w.as("admin_token", adminToken)
	w.operator(id)
	restored := *w
	restored.testServer = startCopy(t, Options{}, lineage.RequestedCopy, func(*testServer) {})
	restored.ask("POST /v1/activate", "", 200, "lineage.activated copy")
	restored.ask("POST /v1/activate", "", 200, "")

	for _, r := range s.router.Resources {
		for _, route := range r.Routes {
			name := route.Method + " " + strings.Replace(route.Path, "/v1/fan-out", "/api/v1", 1) // the same handler
			if exempt := unaudited[name] != ""; route.Method != "GET" && exempt == w.routes[name] {
				t.Errorf("%s must either leave an entry in this test, or be listed in unaudited", name)
			}
		}
	}
	withoutRoute := []audit.Action{audit.NodeAdded, audit.AdminTokenReplaced, audit.LineageRestored, audit.LineageHeld, audit.LineageSplit, audit.TrailStarted}
	for _, action := range audit.Actions {
		if !w.actions[string(action)] && !slices.Contains(withoutRoute, action) {
			t.Errorf("no request has caused %s", action)
		}
	}
}

// qstashObjects changes a URL group and the signing keys of /v2, and returns those keys.
func (w *auditWalk) qstashObjects() (secrets []string) {
	const endpoints = `{"endpoints":[{"url":"https://u:` + hidden + `@hooks.example/` + hidden + `"}]}`
	w.ask("POST /v2/topics/g/endpoints", endpoints, 200, "url_group.created url")
	w.ask("POST /v2/topics/g/endpoints", endpoints, 200, "")
	w.ask("DELETE /v2/topics/g/endpoints", endpoints, 200, "url_group.updated url")
	w.ask("DELETE /v2/topics/g", "", 200, "url_group.deleted")
	w.ask("POST /v1/qstash-keys/rotate", "", 200, "qstash_keys.rotated")
	keys := w.ask("POST /v2/keys/rotate", "", 200, "qstash_keys.rotated")
	return []string{keys["current"].(string), keys["next"].(string)}
}

// native changes an account's objects under /v1, and returns the secrets that it has seen.
func (w *auditWalk) native() (secrets []string) {
	key := w.ask("POST /v1/keys", `{"name":"ci","scope":"read"}`, 201, "key.created scope")
	w.ask("DELETE /v1/keys/"+key["id"].(string), "", 204, "key.revoked")
	w.ask("DELETE /v1/keys/"+key["id"].(string), "", 404, "")
	rotated := w.ask("POST /v1/signing-secret/rotate", "", 200, "signing_secret.rotated")
	again := `{"signing_secret":"` + rotated["signing_secret"].(string)
	w.ask("PUT /v1/signing-secret", again+`"}`, 200, "")
	w.ask("PUT /v1/signing-secret", again+`","overlap_seconds":0}`, 200, "signing_secret.rotated")

	w.ask("PATCH /v1/default-policy", `{"max_attempts":9}`, 200, "account.updated default_policy.max_attempts default_policy.retry_on")
	w.ask("PATCH /v1/default-policy", `{"max_attempts":9,"jitter":"none"}`, 200, "account.updated default_policy.jitter")
	w.ask("DELETE /v1/default-policy", "", 204, "account.updated default_policy.max_attempts default_policy.jitter default_policy.retry_on")
	w.ask("DELETE /v1/default-policy", "", 204, "")

	w.schedules()
	w.credentials()

	const domain = `{"domain":"your-app.com"}`
	record := w.ask("POST /v1/domains", domain, 201, "domain.added")["record"].(map[string]any)
	w.ask("POST /v1/domains", domain, 200, "")
	w.setName(record["name"].(string), "TXT", record["value"].(string))
	w.ask("POST /v1/domains/verify", domain, 200, "domain.verified")
	w.ask("DELETE /v1/domains/your-app.com", "", 204, "domain.deleted")

	w.ask("POST /v1/queues", `{"name":"mail"}`, 201, "queue.created parallelism")
	w.ask("PATCH /v1/queues/mail", `{"parallelism":2}`, 200, "queue.updated parallelism")
	w.ask("POST /v1/queues/mail/pause", "", 200, "queue.updated paused")
	w.ask("POST /v1/queues/mail/pause", "", 200, "")
	w.ask("POST /v1/queues/mail/resume", "", 200, "queue.updated paused")
	w.ask("DELETE /v1/queues/mail", "", 200, "queue.deleted")
	w.ask("POST /v2/queues", `{"queueName":"mail"}`, 200, "queue.created parallelism")
	w.ask("POST /v2/queues/mail/pause", "", 200, "queue.updated paused")
	w.ask("POST /v2/queues/mail/resume", "", 200, "queue.updated paused")
	w.ask("DELETE /v2/queues/mail", "", 200, "queue.deleted")

	const destination = "/v1/destinations/your-app.com"
	w.ask("PATCH "+destination, `{"rate":5}`, 200, "destination.updated rate")
	w.ask("POST "+destination+"/pause?path=/"+hidden, "", 200, "destination.updated paused")
	w.ask("POST "+destination+"/resume", "", 200, "")
	const flow = "POST /v2/flowControl/shop/"
	w.ask(flow+"pin?rate=5&period=3600&parallelism=2", "", 200, "destination.updated parallelism quota")
	w.ask(flow+"unpin?rate=true", "", 200, "destination.updated quota")
	w.ask(flow+"pause", "", 200, "destination.updated paused")
	w.ask(flow+"resume", "", 200, "destination.updated paused")
	w.ask(flow+"resetRate", "", 200, "destination.updated quota_used")
	w.ask("POST "+destination+"/resume?path=/"+hidden, "", 200, "destination.updated paused")

	w.createDeadLetters(w.t, w.key, 30, "") // enough that a job at one a second is still running
	for _, path := range []string{"/v1/replays/", "/v1/jobs/"} {
		job := w.ask("POST /v1/dead-letters/replay", `{"filter":{},"rate_per_second":1}`, 202, "job.started until")
		w.ask("POST "+path+job["job_id"].(string)+"/cancel", "", 200, "job.canceled")
	}
	pending := "/v1/deliveries/" + w.sendOK(w.key, later(startReceiver(w.t, 200).url, ""))
	change := `{"target":"` + startReceiver(w.t, 200).url + `/` + hidden + `","headers":{"X-Key":"` + hidden + `"},"delivery":{"max_attempts":9},"expires_at":null}`
	w.ask("PATCH "+pending, change, 200, "delivery.updated target headers delivery.max_attempts expires_at")
	w.ask("POST "+pending+"/run", "", 202, "delivery.updated next_attempt_at")
	w.ask("POST /v1/deliveries/change", `{"filter":{"label":"a"},"change":`+change+`}`, 202,
		"job.started until label change.target change.headers change.delivery.max_attempts change.expires_at")
	w.ask("POST /v1/deliveries/cancel", `{"filter":{},"dry_run":true}`, 200, "")
	w.ask("POST /v1/deliveries/cancel", `{"filter":{"target_contains":"`+hidden+`"}}`, 202, "job.started until target_contains")
	w.ask("DELETE /v1/dead-letters?label=a", "", 202, "job.started until label")
	return []string{key["api_key"].(string), rotated["signing_secret"].(string)}
}

// catalog changes applications, event types and endpoints, and returns the secrets that it has seen.
func (w *auditWalk) catalog() (secrets []string) {
	const app, eventType = "/api/v1/app/gone", "/api/v1/event-type/old"
	w.ask("POST /api/v1/app", `{"name":"Gone","uid":"gone"}`, 201, "application.created")
	w.ask("POST /api/v1/app", `{"name":"Gone","uid":"gone"}`, 409, "")
	w.ask("PUT "+app, `{"name":"`+hidden+`","uid":"gone"}`, 200, "application.updated name")
	w.ask("PATCH "+app, `{"metadata":{"a":"`+hidden+`"}}`, 200, "application.updated metadata")
	w.ask("PATCH "+app, `{}`, 200, "")
	w.ask("POST /api/v1/event-type", `{"name":"old","description":"a"}`, 201, "event_type.created")
	w.ask("PUT "+eventType, `{"description":"b"}`, 200, "event_type.updated description")
	w.ask("PATCH "+eventType, `{"deprecated":true}`, 200, "event_type.updated deprecated")
	w.ask("DELETE "+eventType+"?expunge=true", "", 204, "event_type.deleted")
	const spec = `"spec":{"webhooks":{"new":{"post":{"description":"` + hidden + `"}}}}`
	w.ask("POST /api/v1/event-type/import/openapi", `{"dryRun":true,`+spec+`}`, 200, "")
	w.ask("POST /api/v1/event-type/import/openapi", `{`+spec+`}`, 200, "event_type.imported created")
	w.ask("POST /api/v1/event-type/import/openapi", `{`+spec+`}`, 200, "")

	const target = `"url":"https://` + hidden + `:` + hidden + `@hooks.example/` + hidden + `?` + hidden + `"`
	for _, all := range []string{app + "/endpoint", "/api/v1/operational-webhook/endpoint"} {
		one := all + "/erp"
		w.ask("POST "+all, `{"uid":"erp",`+target+`}`, 201, "endpoint.created url")
		w.ask("PUT "+one, `{"uid":"erp",`+target+`}`, 200, "")
		w.ask("PUT "+one, `{"uid":"erp","description":"`+hidden+`",`+target+`}`, 200, "endpoint.updated description")
		w.ask("PUT "+one+"/headers", `{"headers":{"X-Token":"`+hidden+`"}}`, 204, "endpoint.updated headers")
		w.ask("POST "+one+"/secret/rotate", `{}`, 204, "endpoint.secret_rotated secret")
		secrets = append(secrets, w.ask("GET "+one+"/secret", "", 200, "")["key"].(string))
		w.ask("DELETE "+one, "", 204, "endpoint.deleted url")
	}
	w.ask("PUT /api/v1/import/app/app_1srOrx2ZWZBpBUvZwXKQmoEYga2", `{"name":"Imported"}`, 201, "application.created")
	const imported = "/ep_1srOrx2ZWZBpBUvZwXKQmoEYga2"
	w.ask("PUT /api/v1/dry-run/event-type/dry", `{"description":""}`, 201, "")
	w.ask("PUT /api/v1/dry-run/import/app/app_1srOrx2ZWZBpBUvZwXKQmoEYga3", `{"name":"Dry"}`, 201, "")
	w.ask("PUT /api/v1/dry-run/import/app/app_1srOrx2ZWZBpBUvZwXKQmoEYga3/endpoint"+imported, `{"url":"https://hooks.example/a"}`, 201, "")
	w.ask("PUT /api/v1/import/app/gone/endpoint"+imported, `{"url":"https://hooks.example/a"}`, 201, "endpoint.created url restricted")

	w.ask("POST /api/v1/auth/dashboard-access/gone", "", 200, "portal_token.issued expires_at")
	token := w.ask("POST /api/v1/auth/app-portal-access/gone", `{}`, 200, "portal_token.issued expires_at")["token"].(string)
	actor, key := w.actor, w.key
	w.as("portal_token", token)
	w.ask("PATCH "+app+"/endpoint"+imported, `{"url":"https://hooks.example/`+hidden+`"}`, 200, "endpoint.updated url")
	w.ask("PATCH "+app+"/endpoint"+imported+"/headers", `{"headers":{"A":"`+hidden+`"}}`, 204, "endpoint.updated headers")
	issue := w.trail(adminToken, "action=portal_token.issued").Data[0]
	if uses := w.trail(adminToken, "actor="+issue.Object.ID).Data; len(uses) != 2 {
		w.t.Errorf("the id of the issued token finds %d of its 2 changes", len(uses))
	}
	w.as(actor, key)
	w.ask("POST /api/v1/auth/app/gone/expire-all", `{}`, 204, "portal_token.revoked")
	w.ask("DELETE "+app, "", 204, "application.deleted")
	return append(secrets, token)
}

// inboxes changes an inbox and a source, and returns the secret parts of their URLs.
func (w *auditWalk) inboxes() (secrets []string) {
	const inbox, source = "/api/v1/inbox/code", "/ingest/api/v1/source/billing"
	keep := func(url any) { secrets = append(secrets, path.Base(url.(string))) }
	keep(w.ask("POST /api/v1/inbox", `{"uid":"code","provider":"github","secret":"`+hidden+`"}`, 201, "inbox.created provider secret")["url"])
	w.ask("PATCH "+inbox, `{"secret":"`+hidden+`"}`, 200, "")
	w.ask("PATCH "+inbox, `{"provider":"meta","secret":"`+hidden+`2","verifyToken":"`+hidden+`"}`, 200, "inbox.updated provider secret verify_token")
	w.ask("PATCH "+inbox, `{"rules":{"check":"none","responseBody":"`+hidden+`"}}`, 200, "inbox.updated provider rules secret verify_token")
	keep(w.ask("POST "+inbox+"/url/rotate", "", 200, "inbox.updated url")["url"])
	w.ask("POST /in/"+secrets[1], "{}", 200, "")
	w.ask("DELETE "+inbox+"/request", "", 204, "")
	w.ask("DELETE "+inbox, "", 204, "inbox.deleted")

	keep(w.ask("POST /ingest/api/v1/source", `{"uid":"billing","name":"a","type":"generic-webhook"}`, 201, "inbox.created provider")["ingestUrl"])
	w.ask("PUT "+source, `{"uid":"billing","name":"a","type":"github","config":{"secret":"`+hidden+`"}}`, 200, "inbox.updated provider secret")
	w.ask("PATCH "+source, `{"name":"`+hidden+`"}`, 200, "inbox.updated name")
	keep(w.ask("POST "+source+"/token/rotate", "", 200, "inbox.updated url")["ingestUrl"])
	w.ask("POST "+source+"/dashboard", `{}`, 200, "portal_token.issued expires_at")
	const endpoint, erp = source + "/endpoint/erp", `{"uid":"erp","url":"https://hooks.example/` + hidden + `"`
	w.ask("POST "+source+"/endpoint", erp+`}`, 201, "endpoint.created url")
	w.ask("PUT "+endpoint, erp+`,"description":"a"}`, 200, "endpoint.updated description")
	w.ask("PATCH "+endpoint, `{"description":"b"}`, 200, "endpoint.updated description")
	w.ask("PUT "+endpoint+"/headers", `{"headers":{"A":"`+hidden+`"}}`, 204, "endpoint.updated headers")
	w.ask("PATCH "+endpoint+"/headers", `{"headers":{"B":"`+hidden+`"}}`, 204, "endpoint.updated headers")
	w.ask("PATCH "+endpoint+"/transformation", `{"variables":{"a":"`+hidden+`"}}`, 204, "endpoint.updated transformation_variables")
	w.ask("POST "+endpoint+"/secret/rotate", `{}`, 204, "endpoint.secret_rotated secret")
	w.ask("DELETE "+endpoint, "", 204, "endpoint.deleted url")
	w.ask("DELETE "+source, "", 204, "inbox.deleted")
	return secrets
}

// pollers changes a polling endpoint and its consumer, and returns its token.
func (w *auditWalk) pollers() (secrets []string) {
	const app, laptop = "/api/v1/app/polled", `{"uid":"laptop","type":"pollingEndpoint"`
	const destination, consumer = app + "/destination/laptop", app + "/polling-endpoint/laptop/consumer/a"
	w.ask("POST /api/v1/app", `{"name":"Polled","uid":"polled"}`, 201, "application.created")
	w.ask("POST "+app+"/destination", laptop+`}`, 201, "endpoint.created polling")
	w.ask("PUT "+destination, laptop+`,"metadata":{"a":"`+hidden+`"}}`, 200, "endpoint.updated metadata")
	w.ask("PATCH "+destination, `{"eventTypes":["new"]}`, 200, "endpoint.updated event_types")
	token := w.ask("POST /api/v1/auth/app/polled/poller/laptop/token/rotate", "", 200, "endpoint.updated poll_token")["token"].(string)
	w.ask("POST "+app+"/msg", `{"eventType":"new","payload":{}}`, 202, "")

	actor, key := w.actor, w.key
	w.as("portal_token", token)
	offset := w.ask("GET "+consumer, "", 200, "")["iterator"].(string)
	w.ask("POST "+consumer+"/commit", `{"offset":`+offset+`}`, 204, "")
	w.ask("POST "+app+"/poller/laptop/consumer/a/seek", `{"after":"2020-01-01T00:00:00Z"}`, 200, "consumer.moved offset")
	w.ask("DELETE "+consumer, "", 204, "consumer.deleted")
	w.as(actor, key)
	w.ask("DELETE "+destination, "", 204, "endpoint.deleted")
	return []string{token}
}

// messages expunges and resends messages.
func (w *auditWalk) messages() {
	const app, endpoint = "/api/v1/app/shop", "/api/v1/app/shop/endpoint/erp"
	const message = `{"eventType":"paid","payload":{},"application":{"name":"Shop","uid":"shop"}}`
	w.do("POST", app+"/msg", w.key, message).want(202)
	if e := w.trail(w.key, "limit=1").Data[0]; e.Action != "application.created" || e.Actor.Type != "api_key" {
		w.t.Errorf("an application that a message creates has the entry %+v", e)
	}
	w.ask("POST "+app+"/endpoint", `{"uid":"erp","url":"`+startReceiver(w.t, 200).url+`"}`, 201, "endpoint.created url")
	id := w.ask("POST "+app+"/msg", message, 202, "")["id"].(string)
	var attempts []any
	eventually(w.t, "the attempt is recorded", func() bool {
		attempts = w.do("GET", app+"/attempt/msg/"+id, w.key, "").want(200)["data"].([]any)
		return len(attempts) > 0
	})
	response := app + "/msg/" + id + "/attempt/" + attempts[0].(map[string]any)["id"].(string) + "/content"
	w.ask("DELETE "+response, "", 204, "attempt.expunged response")
	w.ask("DELETE "+response, "", 204, "")
	w.ask("DELETE "+app+"/msg/"+id+"/content", "", 204, "message.expunged payload")
	w.ask("DELETE "+app+"/msg/"+id+"/content", "", 204, "")
	other := w.do("POST", app+"/msg", w.key, `{"eventType":"unsubscribed","payload":{}}`).want(202)["id"].(string)
	w.ask("POST "+app+"/msg/bulk-expunge", `{"ids":["`+id+`","`+other+`"]}`, 200, "message.expunged payload")

	// At one message a second, the first task keeps all of them from ending.
	w.ask("PATCH "+endpoint, `{"disabled":true}`, 200, "endpoint.updated disabled")
	for range 60 {
		w.do("POST", app+"/msg", w.key, message).want(202)
	}
	w.ask("PATCH "+endpoint, `{"disabled":false,"throttleRate":1}`, 200, "endpoint.updated disabled rate_limit")
	period := `{"since":"` + time.Now().Add(-time.Hour).UTC().Format(time.RFC3339) + `"}`
	for _, action := range []string{"/replay-missing", "/recover", "/bulk-replay"} {
		id = w.ask("POST "+endpoint+action, period, 202, "job.started endpoint since until")["id"].(string)
	}
	w.ask("POST /api/v1/background-task/"+id+"/cancel", "", 200, "job.canceled endpoint")
	w.ask("POST "+app+"/msg/expunge-all-contents", "", 202, "job.started until")
}

// operator makes the changes that only the operator sees.
func (w *auditWalk) operator(account string) {
	token := w.ask("POST /v1/operator-tokens", `{"scope":"backup","name":"nightly"}`, 201, "operator_token.created scope account.created")
	w.as("operator_token", token["token"].(string))
	w.ask("GET /v1/backup", "", 200, "backup.taken node index")
	w.ask("POST /v1/backups", "", 202, "backup.requested")
	w.as("admin_token", adminToken)
	w.ask("DELETE /v1/operator-tokens/"+token["id"].(string), "", 204, "operator_token.revoked")
	if got := w.trail(adminToken, "actor=nightly").Data; len(got) != 2 {
		w.t.Errorf("the name of a revoked token finds %+v", got)
	}
	w.ask("POST /v1/accounts", `{"name":"feeder"}`, 201, "account.created key")
	w.ask("POST /v1/sources/S/refused/retry", "", 200, "source.retried requests")
	w.ask("DELETE /v1/sources/S/refused", "", 200, "source.purged requests")
	w.ask("POST /v1/scrub", "", 200, "scrub.started")
	w.ask("DELETE /v1/cluster/nodes/needed", "", 409, "")
	w.ask("DELETE /v1/cluster/nodes/needed?force=true", "", 204, "node.removed force")
	w.ask("DELETE /v1/accounts/"+account, "", 204, "account.deleted")
	w.ask("POST /v1/cluster/transfer", "", 200, "node.leadership_transferred leader")
}

func TestAccountReadsOnlyItsOwnTrail(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	other, portal := s.account(), s.portalToken(key, "shop", `{}`)
	actions := func(key, query string, want ...string) []client.AuditEntry {
		t.Helper()
		entries, got := s.trail(key, query).Data, []string(nil)
		for _, e := range entries {
			got = append(got, e.Action)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("?%s lists %v, want %v", query, got, want)
		}
		return entries
	}
	own := actions(key, "", "portal_token.issued", "application.created", "account.created")
	actions(other, "", "account.created")
	actions(adminToken, "", "portal_token.issued", "account.created", "application.created", "account.created")
	named := actions(adminToken, "action=account&account_id="+own[0].AccountID, "account.created")
	if own[2].Address != "" || named[0].Address == "" {
		t.Errorf("the operator's address is %q for the account and %q for the operator", own[2].Address, named[0].Address)
	}
	s.do("GET", "/v1/audit", portal, "").want(401)
	s.do("GET", "/v1/audit?account_id="+own[0].AccountID, other, "").want(401)

	actions(key, "object=shop", "portal_token.issued", "application.created")
	actions(adminToken, "object=shop&account_id="+own[0].AccountID, "portal_token.issued", "application.created")
	actions(adminToken, "object=shop", "portal_token.issued", "application.created")
	actions(other, "object=shop")
	actions(key, "object="+own[1].Object.ID, "portal_token.issued", "application.created")
	actions(key, "actor=admin_token", "account.created")
	actions(key, "limit=1&cursor="+*s.trail(key, "limit=1").NextCursor, "application.created")
	at := func(t time.Time) string { return url.QueryEscape(t.Format(time.RFC3339Nano)) }
	actions(key, "until="+at(own[2].At))
	actions(key, "since="+at(own[0].At.Add(time.Second)))
	actions(key, "action=account&since="+at(own[2].At)+"&until="+at(own[2].At.Add(time.Second)), "account.created")
	s.do("GET", "/v1/audit?action=keys", key, "").refused(400, "action", "keys", "signing_secret")
	s.do("GET", "/v1/audit?cursor=aud_1", key, "").refused(400, "cursor")
}

func TestTrailNamesApplicationWhileItExists(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	s.do("PATCH", shopPath, key, `{"name":"Renamed"}`).want(200)
	for _, token := range []string{key, adminToken} {
		s.do("GET", "/v1/audit?action=application.created", token, "").wantParts(200, `"uid":"shop","name":"Renamed"}`)
	}
	s.do("DELETE", shopPath, key, "").want(204)
	s.do("GET", "/v1/audit?action=application.created", key, "").wantParts(200, `","changes":[]`)
}

func TestTrailSaysWhichPartOfURLChanged(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	origin := func() string { return strings.TrimSuffix(startReceiver(t, 200).url, "/") }
	a, b := origin(), origin()
	s.do("POST", shopPath+"/endpoint", key, `{"uid":"erp","url":"`+a+`/1"}`).want(201)
	for _, step := range [][2]string{
		{a + "/2", a + " (new path)"},
		{strings.Replace(a, "://", "://u:p@", 1) + "/2", a + " (new credentials)"},
		{a + "/2?q", a + " (new path and credentials)"},
		{b + "/3", b},
	} {
		s.do("PATCH", erpPath, key, `{"url":"`+step[0]+`"}`).want(200)
		s.do("GET", "/v1/audit?limit=1", key, "").wantParts(200, `"from":"`+a+`","to":"`+step[1]+`"`)
	}
}

func TestOrganizationsFirstRequestIsAudited(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	token := s.do("POST", "/v1/svix/token", adminToken, "").want(200)["token"].(string)
	s.do("GET", "/api/v1/app", token, "").want(200)
	got := s.trail(adminToken, "").Data
	if len(got) != 2 || got[0].Action != "account.created" || got[0].Actor.ID != got[1].Object.ID {
		t.Errorf("the trail has %+v, want the token's issue and the account that it has created", got)
	}
}

func TestClientForgesNeitherAddressNorNote(t *testing.T) {
	t.Parallel()
	leader, follower, _, p := startPair(t)
	for _, s := range []*testServer{leader, follower} {
		s.do("POST", "/v1/accounts", adminToken, `{"name":"`+leader.freeName("a")+`"}`, headerForwarded+": 192.0.2.1", "X-Forwarded-For: 192.0.2.1").want(201)
		s.do("POST", notePath, adminToken, "note").want(404)
	}
	p.do(t, "POST", "/v1/accounts", `{"name":"b"}`) // from a node that names no address
	var addresses []string
	for _, e := range leader.trail(adminToken, "").Data {
		addresses = append(addresses, e.Address)
	}
	if want := []string{"", "127.0.0.1", "127.0.0.1"}; !slices.Equal(addresses, want) {
		t.Errorf("the addresses are %q, want %q", addresses, want)
	}
	var forwarded fasthttp.RequestCtx
	forwarded.Request.SetRequestURI(notePath)
	forwarded.Request.Header.Set(headerForwarded, "true")
	if leader.PeerHandler()(&forwarded); forwarded.Response.StatusCode() != 404 {
		t.Errorf("a forwarded request to %s gets %d", notePath, forwarded.Response.StatusCode())
	}
}
