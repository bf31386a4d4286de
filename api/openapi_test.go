package api

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/api/apitest"
	"github.com/harepost/harepost/api/internal/native"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/targeturl"
)

// The documents have every route with its methods, and no other.
func TestOpenAPIHasEveryRoute(t *testing.T) {
	t.Parallel()
	c, err := openAPIChecker()
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(nil, Options{})
	if err != nil {
		t.Fatal(err)
	}
	var routes []string
	for _, r := range slices.Concat(s.routesOf("/v1"), s.routesOf("/api/v1")) {
		routes = append(routes, r.Method+" "+r.Path)
	}
	slices.Sort(routes)
	operations := c.Operations()
	maps.Copy(operations, checkerOf(t, "/api/v1/").Operations())
	documented := slices.Sorted(maps.Keys(operations))
	if !slices.Equal(routes, documented) {
		t.Errorf("routes    %q\ndocumented %q", routes, documented)
	}
}

// Both documents state the scope of each operation.
func TestOpenAPIStatesTheScopeOfEveryRoute(t *testing.T) {
	t.Parallel()
	s, err := New(nil, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, root := range []string{"/v1/", "/api/v1/"} {
		paths := checkerOf(t, root).Document().Paths
		for _, r := range s.routesOf(root) {
			if got := paths.Value(r.Path).GetOperation(r.Method).Extensions["x-scope"]; got != string(r.Scope) {
				t.Errorf("%s %s: x-scope is %v, want %s", r.Method, r.Path, got, r.Scope)
			}
		}
	}
}

// unbounded lists the values without a documented bound, with the reason. A bound that the server
// does not enforce would be worse than none.
var unbounded = byPlace(map[string][]string{
	"clamped, never refused":                {"Policy.max_attempts", "Policy.base_delay_ms", "Policy.max_delay_ms", "Policy.timeout_ms", "parameters.Limit"},
	"replaced when invalid, never refused":  {"parameters.RequestID"},
	"an overlong value matches nothing":     {"Filter.target", "Filter.target_contains", "parameters.TargetContains", "Filter.label", "Filter.idempotency_key", "Filter.ordering_key", "parameters.OrderingKey", "parameters.Target", "parameters.Label", "parameters.IdempotencyKey", "parameters.IfNoneMatch", "parameters.NamePrefix"},
	"limited by the request size":           {"SignIn.key", "Send.body", "Policy.retry_on", "POST /v1/send/batch application/x-ndjson", "Delivery.body", "Delivery.body_bytes", "Delivery.headers", "Delivery.headers{}", "ExportedDelivery.body", "ExportedDelivery.headers", "ExportedDelivery.headers{}"},
	"as many as the account has deliveries": {"Job.matched", "Job.done", "Job.skipped", "Job.remaining", "DryRun.matched", "DryRun.skipped", "Queue.lag", "QueueDeleted.canceled", "Destination.pending", "Destination.in_flight", "Destination.limit"},
	"as many as there are endpoints":        {"ExpiringCertificates.total"},
	"as many as a host has ports in use":    {"DestinationPage.data"},
	"as many as the account has called":     {"DestinationURLs.more"},
	"measured":                              {"Attempt.latency_ms", "Timing.dns_ms", "Timing.connect_ms", "Timing.tls_ms", "Timing.first_byte_ms", "Destination.pace", "DestinationBehind.latency_ms", "Destination.oldest_due_age_seconds", "Destination.p50_ms", "Destination.p99_ms", "NodeStanding.leader_contact_ms", "ClusterStatus.leader_contact_ms", "ClusterNode.contact_ms"},
	"grows with the traffic":                {"Destination.attempts_per_second", "DestinationBehind.arrivals_per_second", "DestinationBehind.attempts_per_second", "Stats.pending", "Disk.forecast.bytes_per_day"},
	"as large as the disk":                  {"Disk.data_bytes", "Disk.limit_bytes", "Disk.free_bytes", "Disk.total_bytes", "Disk.forecast.level_bytes"},
	"grows with entries or elections":       {"NodeStanding.term", "NodeStanding.commit_index", "NodeStanding.applied_index", "NodeStanding.lag_entries", "ClusterStatus.term", "ClusterStatus.commit_index", "ClusterStatus.applied_index", "ClusterStatus.lag_entries", "ClusterStatus.last_index", "ClusterStatus.snapshot_index", "ClusterSnapshot.index", "ClusterNode.lag_entries", "ClusterNode.lag_bytes"},
	"human-readable text":                   {"BatchError.error", "BatchError.detail", "Error.error", "Error.detail", "BatchRefusal.error", "BatchRefusal.detail", "DomainPending.error", "DomainPending.detail", "Warnings[]"},
	"a position in the log":                 {"Scrub.index", "ScrubRequest.index", "NodeScrubRequest.index"},
	"as many as the cluster has nodes":      {"Scrub.nodes"},
	"a filter of the audit trail":           {"parameters.AuditAction", "parameters.AuditActor", "parameters.AuditObject"},
	"limited by the flags of a send":        {"Delivery.callback_headers", "Delivery.callback_headers{}", "Delivery.failure_callback_headers", "Delivery.failure_callback_headers{}", "ExportedDelivery.callback_headers", "ExportedDelivery.callback_headers{}", "ExportedDelivery.failure_callback_headers", "ExportedDelivery.failure_callback_headers{}"},
	"as long as the attempt took":           {"CallbackBody.latency_ms"},
	"as many as were merged":                {"AuditEntry.count"},
	"an error's text":                       {"DryRun.skip_reason", "NodeScrub.detail", "Source.reason"},
	"as the operator has set it":            {"Source.address", "SourceList.data"},
	"as large as a source":                  {"Source.lag_seconds", "Source.pending", "Source.refused", "Source.accepted", "RefusedRequest.bytes", "RefusedRequest.key", "RefusedCount.count"},
	"grows with the kinds, or the trouble":  {"Conditions.data", "Conditions.kinds", "Conditions.kinds[].total", "Condition.count"},
	"a page or a stream, not a value":       {"responses.Metrics text/plain", "responses.Backup application/x-tar", "responses.Export application/x-ndjson"},
})

// byPlace maps each place to the reason under which it is listed.
func byPlace(reasons map[string][]string) map[string]string {
	all := map[string]string{}
	for why, places := range reasons {
		for _, place := range places {
			all[place] = why
		}
	}
	return all
}

// Every operation, parameter, header, field and content has a description, bounds and a valid
// example.
func TestOpenAPIIsComplete(t *testing.T) {
	t.Parallel()
	c, err := openAPIChecker()
	if err != nil {
		t.Fatal(err)
	}
	for _, gap := range c.Gaps(unbounded) {
		t.Error(gap)
	}
}

// The documented limits match the code.
func TestDocumentedBounds(t *testing.T) {
	t.Parallel()
	var doc struct {
		Components struct{ Schemas map[string]any }
	}
	if err := json.Unmarshal(OpenAPI(), &doc); err != nil {
		t.Fatal(err)
	}
	f := func(want int, places ...string) {
		t.Helper()
		for _, place := range places {
			var at any = doc.Components.Schemas
			for name := range strings.SplitSeq(place, " ") {
				object, _ := at.(map[string]any)
				at = object[name]
			}
			if at != float64(want) {
				t.Errorf("%s is %v, want %d", place, at, want)
			}
		}
	}
	o := Options{}.withDefaults()
	f(o.URLChars, "Send properties target maxLength", "Change properties target maxLength")
	f(o.Headers, "Send properties headers maxProperties")
	f(o.HeadersBytes, "Send properties headers additionalProperties maxLength")
	f(o.IdempotencyKeyChars, "Send properties idempotency_key maxLength", "Receipt properties idempotency_key maxLength",
		"Delivery properties idempotency_key maxLength", "DeliveryItem properties idempotency_key maxLength")
	f(sendreq.MaxOrderingKeyChars, "Send properties ordering_key maxLength", "Delivery properties ordering_key maxLength")
	f(sendreq.MaxFlowKeyChars, "Send properties flow_key maxLength", "Delivery properties flow_key maxLength")
	f(lane.MaxQueueNameBytes, "QueueName maxLength")
	f(lane.MaxQueueParallelism, "QueueParallelism maximum")
	f(lane.MaxQueues, "QueueList properties data maxItems")
	f(engine.MaxRate, "Send properties rate maximum", "Destination properties rate maximum", "DestinationChange properties rate maximum")
	f(engine.MaxParallelism, "Send properties parallelism maximum", "Destination properties parallelism maximum", "DestinationChange properties parallelism maximum")
	f(o.Labels, "Send properties labels maxItems", "Delivery properties labels maxItems")
	f(o.LabelChars, "Send properties labels items maxLength", "Delivery properties labels items maxLength")
	f(int(o.MaxDelay.Milliseconds()), "Send properties delay_ms maximum", "Change properties delay_ms maximum")
	f(o.BatchSends, "BatchResults properties results maxItems")
	f(o.Warnings+1, "Warnings maxItems") // the last says how many more there were
	f(sendreq.MaxAttempts, "Delivery properties max_attempts maximum")
	f(native.MaxPage, "DeliveryPage properties data maxItems", "AccountPage properties data maxItems")
	f(native.MaxDescriptionChars, "ScheduleRequest properties description maxLength", "Schedule properties description maxLength")
	f(native.MaxPreviewTimes, "SchedulePreview properties next_runs maxItems")
	f(native.MaxRatePerSecond, "Bulk properties rate_per_second maximum", "Job properties rate_per_second maximum")
	f(native.MaxAccountNameChars, "AccountName properties name maxLength", "AccountChange properties name maxLength",
		"Account properties name maxLength", "NewAccount properties name maxLength",
		"KeyRequest properties name maxLength", "OperatorTokenRequest properties name maxLength")
	f(int(native.MaxOverlap.Seconds()), "SecretRotate properties overlap_seconds maximum")
	f(engine.MaxRatePerMinute, "AccountChange properties rate_limit_per_minute maximum", "Account properties rate_limit_per_minute maximum")
	f(targeturl.MaxHostBytes, "DomainName properties domain maxLength", "Filter properties host maxLength")
	f(targeturl.MaxHostBytes-len(engine.ChallengeLabel), "Domain properties domain maxLength", "DomainItem properties domain maxLength")
}

func TestOpenAPIRoute(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	for path, document := range map[string][]byte{"/v1/openapi.json": OpenAPI(), "/api/v1/openapi.json": svix.OpenAPI} {
		a := s.do("GET", path, "", "")
		if a.want(200)["openapi"] != "3.1.0" || a.body != string(document) {
			t.Errorf("%.100s", a.body)
		}
		tag := a.header.Get("ETag")
		for _, given := range []string{tag, `"x", W/` + tag, "*"} {
			if a := s.do("GET", path, "", "", "If-None-Match: "+given); a.status != 304 || a.body != "" || a.header.Get("ETag") != tag {
				t.Errorf("If-None-Match %s: %d %.100s", given, a.status, a.body)
			}
		}
		if a := s.do("GET", path, "", "", `If-None-Match: "x"`); a.status != 200 {
			t.Errorf("another tag: %d", a.status)
		}
	}
}

// A tour makes requests until it has seen every documented response.
type tour struct {
	t    testing.TB
	left map[string]bool // "METHOD /path status" that was not seen yet
}

func newTour(t *testing.T, c *apitest.Checker) *tour {
	r := &tour{t: t, left: map[string]bool{}}
	for operation, codes := range c.Operations() {
		for _, code := range codes {
			r.left[fmt.Sprintf("%s %d", operation, code)] = true
		}
	}
	return r
}

// end fails the test for each response that was not seen.
func (r *tour) end() {
	for _, missing := range slices.Sorted(maps.Keys(r.left)) {
		r.t.Errorf("never returned: %s", missing)
	}
}

// saw records a response that has been checked. path is the documented template.
func (r *tour) saw(method, path string, status int) {
	delete(r.left, fmt.Sprintf("%s %s %d", method, path, status))
}

// Every documented status of every operation can occur, and matches the document.
func TestEveryDocumentedResponse(t *testing.T) {
	t.Parallel()
	c := checkerOf(t, "/v1/")
	r := newTour(t, c)
	finishRefusedJobs := r.beginRefusedJobs()
	r.successes()
	r.general("/v1", slices.Sorted(maps.Keys(c.Operations())))
	r.particular()
	r.exports()
	r.duringUpgrade()
	r.namesInUse()
	r.sessions()
	finishRefusedJobs()
	r.end()
}

func (r *tour) namesInUse() {
	s := startServer(r.t, Options{}, nil)
	r.ask(s, 201, "POST", "/v1/accounts", "", adminToken, `{"name":"shop"}`)
	r.ask(s, 409, "POST", "/v1/accounts", "", adminToken, `{"name":"shop"}`)
	other := r.ask(s, 201, "POST", "/v1/accounts", "", adminToken, `{"name":"blog"}`).want(201)["account_id"].(string)
	r.ask(s, 409, "PATCH", "/v1/accounts/{id}", other, adminToken, `{"name":"shop"}`)
}

// general provokes the errors that every operation below root can return.
func (r *tour) general(root string, operations []string) {
	s := startServer(r.t, Options{ReadBufferBytes: 2048}, nil)
	huge := "Authorization: Bearer " + s.account() + "\r\nContent-Length: 999999999\r\n\r\n"
	impatient := startServer(r.t, Options{ReadTimeout: 50 * time.Millisecond}, nil)
	full := startServer(r.t, Options{Connections: 1, ReadTimeout: 50 * time.Millisecond}, nil)
	held := full.conns.Admit(&memoryConn{})
	if err := held.BeginRequest(false); err != nil {
		r.t.Fatal(err)
	}
	defer held.Close()
	broken := startServer(r.t, Options{}, nil)
	routes := broken.routesOf(root)
	for i := range routes {
		routes[i].Access, routes[i].Scope, routes[i].Handle = web.Public, web.NoScope, func(*web.Call) error { panic("broken") }
	}
	var timeouts []func() // read last, so that their waits overlap
	for _, operation := range operations {
		method, path, _ := strings.Cut(operation, " ")
		line := method + " " + pathParameter.ReplaceAllString(path, "your-app.com")
		start := func(s *testServer, rest string) (finish func()) {
			open := func() net.Conn {
				conn := s.dial()
				io.WriteString(conn, line+rest) // fails when refused early
				return conn
			}
			conn := open()
			return func() {
				defer func() { conn.Close() }()
				known, in := line, bufio.NewReader(conn)
				if !strings.Contains(rest, "\r\n\r\n") {
					known = method + " /" // the server learns the path only from a whole head
				} else if root == "/api/v1" && (s == impatient || s == full) {
					// On a busy machine the short timeout can precede the head. The error then has the
					// shape of /v1.
					for tries := 0; tries < 20 && !allowsOrigins(in); tries++ {
						conn.Close()
						conn = open()
						in = bufio.NewReader(conn)
					}
				}
				resp, _ := readResponse(r.t, known, in)
				r.saw(method, path, resp.StatusCode)
			}
		}
		try := func(s *testServer, rest string) { start(s, rest)() }
		const head = " HTTP/1.1\r\nHost: x\r\n"
		try(s, head+" folded: line\r\n\r\n")                      // 400
		try(s, head+"\r\n")                                       // 401
		try(s, head+"Content-Length: 99999\r\n\r\n{")             // 413, or 401 on routes for large bodies
		try(s, head+huge)                                         // 413
		try(s, head+"Content-Encoding: gzip\r\n\r\n")             // 415
		try(s, head+"X-A: "+strings.Repeat("a", 3000)+"\r\n\r\n") // 431
		try(broken, head+"\r\n")                                  // 500

		timeouts = append(timeouts, start(impatient, head+"Content-Length: 5\r\n\r\n{")) // 408
		if isProbe(full.router.Match([]byte(path)).Resource) {
			try(full, head) // 503: the probe never completes
		} else {
			try(full, head+"\r\n") // 503
		}
		if resp := s.do("PROPFIND", strings.Fields(line)[1], "", ""); resp.status != 405 {
			r.t.Errorf("PROPFIND %s: %d", path, resp.status)
		}
	}
	for _, finish := range timeouts {
		finish()
	}
}

// allowsOrigins reports whether a connection's last response is from /api/v1. It consumes nothing.
func allowsOrigins(in *bufio.Reader) bool {
	response, _ := in.Peek(in.Size()) // ends when the server closes the connection
	return bytes.Contains(response, []byte("Access-Control-Allow-Origin"))
}

// ask makes one request, and expects one status. A path's query is not part of
// the operation.
func (r *tour) ask(s *testServer, status int, method, path, param, key, body string, headers ...string) *response {
	r.t.Helper()
	target := strings.NewReplacer("{id}", param, "{domain}", param, "{host}", param, "{name}", param).Replace(path)
	a := s.do(method, target, key, body, headers...)
	if a.status != status {
		r.t.Fatalf("%s: %d %s, want %d", a.what, a.status, a.body, status)
	}
	if status >= 400 {
		a.refused(status)
	}
	path, _, _ = strings.Cut(path, "?")
	r.saw(method, path, a.status)
	return a
}

// particular provokes the errors that only some operations return.
func (r *tour) particular() {
	dev := startServer(r.t, Options{Dev: true}, nil)
	devKey, reminder := dev.account(), `{"target":"http://localhost:19999/","idempotency_key":"a","delay_ms":3600000}`
	dev.do("POST", "/v1/deliveries/"+dev.sendOK(devKey, reminder)+"/cancel", devKey, "").want(200)
	r.ask(dev, 409, "POST", "/v1/send", "", devKey, reminder)

	s := startServer(r.t, Options{RequestBytes: 50_000}, func(o *engine.Options) { o.RatePerMinute = 1 })
	key := s.account()
	r.ask(s, 413, "POST", "/v1/send", "", key, strings.Repeat(" ", 50_001))
	r.ask(s, 413, "POST", "/v1/send/batch", "", key, "["+strings.Repeat("1,", 10_000)+"1]")
	r.ask(s, 403, "POST", "/v1/send", "", key, `{"target":"https://your-app.com/"}`)
	s.addVerifiedDomain(key, "your-app.com")
	r.ask(s, 409, "POST", "/v1/domains/verify", "", key, s.addedDomain(key, "other-app.com"))
	r.ask(s, 404, "POST", "/v1/domains/verify", "", key, `{"domain":"never.example"}`)
	r.ask(s, 404, "GET", "/v1/domains/{domain}", "never.example", key, "")
	r.ask(s, 404, "DELETE", "/v1/domains/{domain}", "never.example", key, "")
	r.ask(s, 404, "GET", "/v1/deliveries/{id}", "hr_x", key, "")
	r.ask(s, 404, "DELETE", "/v1/keys/{id}", "key_x", key, "")
	last := s.do("GET", "/v1/session", key, "").want(200)["key"].(map[string]any)["id"].(string)
	s.do("POST", "/v1/keys", key, `{"scope":"read"}`).want(201)
	r.ask(s, 409, "DELETE", "/v1/keys/{id}", last, key, "")
	r.ask(s, 404, "DELETE", "/v1/operator-tokens/{id}", last, adminToken, "")
	r.ask(s, 429, "POST", "/v1/send", "", key, `{"target":"https://your-app.com/"}`)

	closed := startServer(r.t, Options{}, nil)
	closed.SetAdminToken("")
	r.ask(closed, 403, "POST", "/v1/accounts", "", "", `{"name":"x"}`)
	r.ask(closed, 403, "POST", "/v1/svix/token", "", adminToken, "")
	r.ask(s, 404, "POST", "/v1/svix/token", "", adminToken, `{"account_id":"acc_04t9qm2x7c3e0"}`)
	r.refusedAdmin(s, closed)
	r.refusedControl()
	r.refusedSchedules()
	for _, path := range []string{"/v1/stats", "/v1/top/applications", "/v1/top/failing-endpoints", "/v1/certificates", "/v1/conditions"} {
		r.ask(closed, 403, "GET", path+"?account_id=acc_04t9qm2x7c3e0", "", adminToken, "")
		r.ask(s, 404, "GET", path+"?account_id=acc_04t9qm2x7c3e0", "", adminToken, "")
	}
	r.refusedDestinations(s, closed, key)
	r.refusedBackup(s, closed)
	r.refusedCluster(s, closed)
	r.refusedStorage()
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"`+s.freeName("test")+`"}`).want(201)
	s.do("PATCH", "/v1/accounts/"+created["account_id"].(string), adminToken, `{"suspended":true}`).want(200)
	r.ask(s, 403, "POST", "/v1/send/batch", "", created["api_key"].(string), "[]")
}

// refusedStorage provokes 507 with a data limit below the size of the log.
func (r *tour) refusedStorage() {
	s := startServer(r.t, Options{Dev: true}, func(o *engine.Options) { o.MaxDataBytes = 1 })
	key := s.account()
	eventually(r.t, "the limit is noticed", func() bool { return strings.Contains(s.do("GET", "/readyz", "", "").body, `"accepting_sends":false`) })
	r.ask(s, 507, "POST", "/v1/send", "", key, `{"target":"http://localhost:19999/"}`)
	r.ask(s, 507, "POST", "/v1/queues", "", key, `{"name":"a"}`)
	r.ask(s, 507, "PUT", "/v1/credentials/{name}", "a", key, loopbackCredential)
	r.ask(s, 507, "PUT", "/v1/signature-format", "", key, `{"preset":"github"}`)
	r.ask(s, 507, "POST", "/v1/schedules", "", key, rareSchedule)
	r.ask(s, 507, "PUT", "/v1/schedules/{id}", "a", key, rareSchedule)
	r.ask(s, 507, "PATCH", "/v1/schedules/{id}", "a", key, rareSchedule)
	r.ask(s, 507, "POST", "/v1/schedules/{id}/run", "a", key, "")
	r.ask(s, 507, "POST", "/v1/deliveries/{id}/replay", "hr_06h0nb0n4r000ey7c6ak1gjkk8", key, "")
	r.ask(s, 507, "POST", "/v1/dead-letters/replay", "", key, `{"filter":{}}`)
	r.ask(s, 507, "PATCH", "/v1/deliveries/{id}", "hr_06h0nb0n4r000ey7c6ak1gjkk8", key, `{"delay_ms":0,"replay":true}`)
	r.ask(s, 507, "POST", "/v1/deliveries/change", "", key, `{"filter":{},"change":{"delay_ms":0,"replay":true}}`)
}

func (r *tour) refusedBackup(s, closed *testServer) {
	r.ask(closed, 403, "GET", "/v1/backup", "", adminToken, "")
	for _, method := range []string{"GET", "POST"} {
		r.ask(closed, 403, method, "/v1/backups", "", adminToken, "")
		r.ask(s, 409, method, "/v1/backups", "", adminToken, "").refused(409, "--backup-to")
	}
	busy := startServer(r.t, Options{Backups: runningBackup, BackUpNow: func(audit.Actor) bool { return false }}, nil)
	r.ask(busy, 409, "POST", "/v1/backups", "", adminToken, "").refused(409, "already running")
	r.ask(closed, 403, "GET", "/v1/audit?account_id=acc_04t9qm2x7c3e0", "", adminToken, "")
	r.ask(s, 404, "GET", "/v1/audit?account_id=acc_04t9qm2x7c3e0", "", adminToken, "")
	r.ask(closed, 403, "GET", "/v1/search?q=a&account_id=acc_04t9qm2x7c3e0", "", adminToken, "")
	r.ask(s, 404, "GET", "/v1/search?q=a&account_id=acc_04t9qm2x7c3e0", "", adminToken, "")
	r.ask(closed, 403, "GET", "/v1/sources", "", adminToken, "")
	r.ask(closed, 403, "GET", "/v1/sources/{name}/refused", "S", adminToken, "")
	r.ask(closed, 403, "POST", "/v1/sources/{name}/refused/retry", "S", adminToken, "")
	r.ask(closed, 403, "DELETE", "/v1/sources/{name}/refused", "S", adminToken, "")
	r.ask(closed, 403, "POST", "/v1/activate", "", adminToken, "")
	r.ask(closed, 403, "POST", "/v1/events/test", "", adminToken, "")
	r.ask(closed, 403, "POST", "/v1/scrub", "", adminToken, "")
	r.ask(closed, 403, "POST", "/v1/scrub/node", "", adminToken, `{"index":0}`)
	b, err := s.engine.Backup(s.env.Context)
	if err != nil {
		r.t.Fatal(err)
	}
	defer b.Close()
	r.ask(s, 409, "GET", "/v1/backup", "", adminToken, "")
}

// addedDomain adds a domain and returns the body that names it.
func (s *testServer) addedDomain(key, name string) string {
	body := `{"domain":"` + name + `"}`
	s.do("POST", "/v1/domains", key, body).want(201)
	return body
}
