package api

import (
	"strings"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/test/must"
)

// successes provokes every documented success response.
func (r *tour) successes() {
	s := startServer(r.t, Options{Dev: true, Backups: runningBackup, BackUpNow: func(audit.Actor) bool { return true }}, nil)
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		r.ask(s, 200, "GET", path, "", "", "")
	}
	tag := r.ask(s, 200, "GET", "/v1/openapi.json", "", "", "").header.Get("ETag")
	r.ask(s, 304, "GET", "/v1/openapi.json", "", "", "", "If-None-Match: "+tag)

	created := r.ask(s, 201, "POST", "/v1/accounts", "", adminToken, `{"name":"acme"}`).want(201)
	id, key := created["account_id"].(string), created["api_key"].(string)
	r.ask(s, 200, "GET", "/v1/accounts", "", adminToken, "")
	r.ask(s, 200, "GET", "/v1/accounts/{id}", id, adminToken, "")
	r.ask(s, 200, "PATCH", "/v1/accounts/{id}", id, adminToken, `{"rate_limit_per_minute":0}`)
	r.ask(s, 200, "POST", "/v1/svix/token", "", adminToken, "")
	r.secrets(s, key)
	r.domains(s, key)
	r.schedules(s, key)
	r.deliveries(s, key)
	r.jobs(s, key)
	r.destinations(s, key)
	r.queues(s, key)
	r.credentials(s, key)
	r.ask(s, 200, "GET", "/v1/audit", "", key, "")
	r.ask(s, 200, "GET", "/v1/search?q=localhost", "", key, "")
	r.ask(s, 200, "GET", "/v1/backup", "", adminToken, "")
	r.ask(s, 202, "POST", "/v1/backups", "", adminToken, "")
	r.ask(s, 200, "GET", "/v1/backups", "", adminToken, "")
	r.ask(s, 200, "POST", "/v1/activate", "", adminToken, "")
	r.ask(s, 409, "POST", "/v1/events/test", "", adminToken, "")
	events, err := OperatorTarget("http://127.0.0.1:9/", true)
	must.NoError(r.t, err)
	r.ask(startServer(r.t, Options{}, func(o *engine.Options) { o.Events.Target = &events }), 202, "POST", "/v1/events/test", "", adminToken, "")
	r.ask(s, 200, "POST", "/v1/scrub", "", adminToken, "")
	r.ask(s, 200, "POST", "/v1/scrub/node", "", adminToken, `{"index":0}`)
	r.ask(s, 204, "DELETE", "/v1/accounts/{id}", id, adminToken, "")
	r.sources()
	r.cluster()
}

// runningBackup is an Options.Backups.
func runningBackup() any {
	return map[string]any{"target": "/backups", "last": nil, "next_at": "2027-03-01T03:00:00Z", "overdue_seconds": 0, "running": true, "request": "running"}
}

func (r *tour) secrets(s *testServer, key string) {
	r.ask(s, 200, "GET", "/v1/signing-secret", "", key, "")
	r.ask(s, 200, "POST", "/v1/signing-secret/rotate", "", key, "")
	r.ask(s, 200, "PUT", "/v1/signing-secret", "", key, `{"signing_secret":"whsec_T2YgYWxsIGJpcmRzLCBvbmx5IHRoZSBoYXJlIHBvc3Q="}`)
	r.ask(s, 200, "GET", "/v1/qstash-keys", "", key, "")
	r.ask(s, 200, "POST", "/v1/qstash-keys/rotate", "", key, "")
	r.ask(s, 200, "PATCH", "/v1/default-policy", "", key, `{"max_attempts":9}`)
	r.ask(s, 200, "GET", "/v1/default-policy", "", key, "")
	r.ask(s, 204, "DELETE", "/v1/default-policy", "", key, "")
	further := r.ask(s, 201, "POST", "/v1/keys", "", key, "").want(201)["id"].(string)
	r.ask(s, 200, "GET", "/v1/keys", "", key, "")
	r.ask(s, 204, "DELETE", "/v1/keys/{id}", further, key, "")
	token := r.ask(s, 201, "POST", "/v1/operator-tokens", "", adminToken, `{"scope":"read"}`).want(201)["id"].(string)
	r.ask(s, 200, "GET", "/v1/operator-tokens", "", adminToken, "")
	r.ask(s, 204, "DELETE", "/v1/operator-tokens/{id}", token, adminToken, "")
}

func (r *tour) domains(s *testServer, key string) {
	const name, body = "your-app.com", `{"domain":"your-app.com"}`
	r.ask(s, 201, "POST", "/v1/domains", "", key, body)
	record := r.ask(s, 200, "POST", "/v1/domains", "", key, body).want(200)["record"].(map[string]any)
	s.setName(record["name"].(string), "TXT", record["value"].(string))
	r.ask(s, 200, "POST", "/v1/domains/verify", "", key, body)
	r.ask(s, 200, "GET", "/v1/domains", "", key, "")
	r.ask(s, 200, "GET", "/v1/domains/{domain}", name, key, "")
	r.ask(s, 204, "DELETE", "/v1/domains/{domain}", name, key, "")
}

func (r *tour) deliveries(s *testServer, key string) {
	gone := startReceiver(r.t, 410)
	send := `{"target":"` + gone.url + `","labels":["tour"]}`
	id := r.ask(s, 202, "POST", "/v1/send", "", key, send).want(202)["queue_id"].(string)
	s.awaitFinal(key, id)
	r.ask(s, 202, "POST", "/v1/deliveries/{id}/replay", id, key, "")
	s.awaitFinal(key, id)
	r.ask(s, 202, "POST", "/v1/send/batch", "", key, "["+strings.Repeat(later(gone.url, "")+",", 2)+`{}]`)
	r.ask(s, 200, "GET", "/v1/deliveries/{id}?include=payload", id, key, "")
	r.ask(s, 200, "GET", "/v1/dead-letters", "", key, "")
	r.ask(s, 200, "GET", "/v1/failures", "", key, "")
	r.ask(s, 200, "GET", "/v1/stats", "", key, "")
	r.ask(s, 200, "GET", "/v1/conditions", "", key, "")
	r.ask(s, 200, "GET", "/v1/top/applications", "", key, "")
	r.ask(s, 200, "GET", "/v1/top/failing-endpoints", "", key, "")
	pending := r.ask(s, 200, "GET", "/v1/deliveries?status=queued", "", key, "").want(200)
	r.ask(s, 200, "PATCH", "/v1/deliveries/{id}", idsOf(pending)[0], key, `{"delay_ms":7200000}`)
	r.ask(s, 202, "POST", "/v1/deliveries/{id}/run", idsOf(pending)[1], key, "")
	r.ask(s, 200, "POST", "/v1/deliveries/change", "", key, `{"filter":{},"change":{"delay_ms":0},"dry_run":true}`)
	r.ask(s, 202, "POST", "/v1/deliveries/change", "", key, `{"filter":{"label":"none"},"change":{"delay_ms":0}}`)
	r.ask(s, 200, "POST", "/v1/deliveries/{id}/cancel", idsOf(pending)[0], key, "")
}

func (r *tour) destinations(s *testServer, key string) {
	const name = "your-app.com"
	r.ask(s, 200, "GET", "/v1/destinations", "", key, "")
	r.ask(s, 200, "PATCH", "/v1/destinations/{host}", name, key, `{"rate":5}`)
	r.ask(s, 200, "POST", "/v1/destinations/{host}/pause", name, key, "")
	r.ask(s, 200, "POST", "/v1/destinations/{host}/resume", name, key, "")
	r.ask(s, 200, "GET", "/v1/destinations/{host}", name, key, "")
}

// jobs cancels running jobs. At one dead letter per second, each would run for several seconds.
func (r *tour) jobs(s *testServer, key string) {
	s.createDeadLetters(r.t, key, 3, "")
	for _, path := range []string{"/v1/replays/{id}", "/v1/jobs/{id}"} {
		slow := r.ask(s, 202, "POST", "/v1/dead-letters/replay", "", key, `{"filter":{},"rate_per_second":1}`)
		id := slow.want(202)["job_id"].(string)
		r.ask(s, 200, "GET", path, id, key, "")
		r.ask(s, 200, "POST", path+"/cancel", id, key, "")
	}
	r.ask(s, 200, "GET", "/v1/jobs", "", key, "")
	r.ask(s, 200, "GET", "/v1/replays", "", key, "")
	for _, path := range []string{"/v1/dead-letters/replay", "/v1/deliveries/cancel"} {
		r.ask(s, 200, "POST", path, "", key, `{"filter":{},"dry_run":true}`)
	}
	r.ask(s, 202, "POST", "/v1/deliveries/cancel", "", key, `{"filter":{}}`)
	r.ask(s, 200, "DELETE", "/v1/dead-letters?all=true&dry_run=true", "", key, "")
	r.ask(s, 202, "DELETE", "/v1/dead-letters?all=true", "", key, "")
}
