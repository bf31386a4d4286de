package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/getkin/kin-openapi/openapi3"
	"github.com/golang-jwt/jwt/v5"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/harnesstest"
)

// A svixOperation is an operation in the document of /api/v1.
type svixOperation struct {
	*openapi3.Operation
	name, method, path string
}

// svixOperations returns the documented operations. DELETE comes last, and a path before its prefixes.
func svixOperations(t testing.TB) (all []svixOperation) {
	for path, item := range checkerOf(t, "/api/v1/").Document().Paths.Map() {
		for method, op := range item.Operations() {
			all = append(all, svixOperation{op, method + " " + path, method, path})
		}
	}
	slices.SortFunc(all, func(a, b svixOperation) int { return strings.Compare(b.name, a.name) })
	return all
}

func TestSvixOpenAPIIsComplete(t *testing.T) {
	t.Parallel()
	for _, gap := range checkerOf(t, "/api/v1/").Gaps(byPlace(map[string][]string{
		"limited by the request size": {"parameters.IdempotencyKey", "parameters.IfNoneMatch", "headers.AllowHeaders", "Transformations.rawPayload", "Transformations.headers", "TypeImportIn.specRaw"},
		"as an inbox has received it": {"RequestHeader.name", "RequestHeader.value", "RequestSample.headers", "RequestSample.bodyBytes",
			"MessageRequest.query", "MessageRequest.headers", "MessageRequest.bodyBase64", "PolledMessage.headers", "PolledMessage.headers{}"},
		"one of a list that grows":    {"InboxPatch.provider", "RefusedMessage.code"},
		"limited by a server flag":    {"Receipts.data"},
		"limited by its size as JSON": {"Metadata", "Metadata{}", "Schemas", "PortalAccessIn.featureFlags"},
		"measured": {"Count", "TaskData.messagesMatched", "Attempt.responseDurationMs", "Attempt.attempt", "PollPage.missed",
			"AttemptTiming.dnsMs", "AttemptTiming.connectMs", "AttemptTiming.tlsMs", "AttemptTiming.firstByteMs"},
		"human-readable text":           {"Error.detail", "RefusedMessage.detail", "Unread", "Unread{}", "Violation.msg", "TaskData.error", "Attempt.error", "Inbox.warnings[]"},
		"limited by the kept headers":   {"Attempt.responseHeaders", "Attempt.responseHeaders{}", "Attempt.location"},
		"grows with the trouble":        {"Conditions.data", "Conditions.kinds", "Conditions.kinds[].total", "Condition.count"},
		"as deep as the request's JSON": {"Violation.loc", "Violation.loc[]"},
	})) {
		t.Error(gap)
	}
}

// example returns the documented example of the operation's body, or "".
func (op svixOperation) example() string {
	if op.RequestBody == nil {
		return ""
	}
	text, _ := json.Marshal(op.bodySchema().Examples[0]) // it was read from JSON
	return string(text)
}

func (op svixOperation) bodySchema() *openapi3.Schema {
	return op.RequestBody.Value.Content.Get("application/json").Schema.Value
}

// A svixScene is an account with the objects that the document's examples name.
type svixScene struct {
	*testServer
	key    string
	ids    map[string]string // by kind: the name of a path's parameter, "operational", "inbox" or "poller"
	others map[string]string // a second application or endpoint, likewise
	unique int
}

// newSvixScene creates the objects. No request leaves the machine, because the test's name server
// does not know the endpoints' host.
func (s *testServer) newSvixScene() *svixScene {
	sc := &svixScene{testServer: s, key: s.trustedKey(), ids: map[string]string{"name": "order.paid", "consumer": "worker"}, others: map[string]string{}}
	post := func(status int, path, body string) string {
		id, _ := s.do("POST", "/api/v1"+path, sc.key, body).want(status)["id"].(string)
		return id
	}
	post(201, "/event-type", `{"name":"order.paid","description":""}`)
	sc.ids["app"], sc.others["app"] = post(201, "/app", `{"name":"Shop","uid":"shop"}`), post(201, "/app", `{"name":"Shop"}`)
	for kind, path := range map[string]string{"endpoint": "/app/shop/endpoint", "operational": "/operational-webhook/endpoint"} {
		sc.ids[kind] = post(201, path, `{"url":"https://your-app.com/","uid":"erp"}`)
		sc.others[kind] = post(201, path, `{"url":"https://your-app.com/","disabled":true}`)
	}
	sc.ids["inbox"], sc.others["inbox"] = post(201, "/inbox", `{"uid":"billing","provider":"stripe"}`), post(201, "/inbox", `{"name":"Code","provider":"github"}`)
	sc.ids["poller"], sc.others["poller"] = post(201, "/app/shop/endpoint", `{"polling":true,"uid":"laptop"}`), post(201, "/app/shop/endpoint", `{"polling":true}`)
	s.do("PUT", "/api/v1/app/shop/endpoint/erp/order", sc.key, `{"ordered":true}`).wantParts(204)
	sc.ids["msg"] = post(202, "/app/shop/msg", `{"eventType":"order.paid","eventId":"order-1","payload":{}}`)
	sc.ids["task"] = post(202, "/app/shop/endpoint/erp/replay-missing", `{"since":"2020-01-01T00:00:00Z"}`)
	eventually(s.t, "the message is attempted", func() bool {
		for _, attempt := range s.do("GET", "/api/v1/app/shop/attempt/msg/order-1", sc.key, "").want(200)["data"].([]any) {
			sc.ids["attempt"] = attempt.(map[string]any)["id"].(string)
		}
		return sc.ids["attempt"] != ""
	})
	return sc
}

// target returns the path of an operation for the scene's objects. If choose is not nil, it names
// the object for one parameter.
func (sc *svixScene) target(op svixOperation, parameter string, choose func(kind string) string) string {
	return pathParameter.ReplaceAllStringFunc(op.path, func(name string) string {
		kind := strings.Trim(name, "{}")
		switch {
		case strings.Contains(op.path, "operational"):
			kind = "operational"
		case op.Tags[0] == "Inboxes":
			kind = "inbox"
		case op.Tags[0] == "Polling" && kind == "endpoint":
			kind = "poller"
		}
		if name == parameter {
			return cmp.Or(choose(kind), sc.ids[kind])
		}
		return sc.ids[kind]
	})
}

// unknown returns a new id of a kind. It is valid as a name too.
func (sc *svixScene) unknown(kind string) string {
	sc.unique++
	return fmt.Sprintf("%s_371bcYp4X4mq1XUsH5MbXDG%04d", strings.Replace(kind, "endpoint", "ep", 1), sc.unique)
}

// visit requests every operation with its example, and with the variations that create, conflict,
// name an unknown object or are invalid.
func (sc *svixScene) visit(r *tour) {
	for _, op := range svixOperations(sc.t) {
		try := func(target, body string) {
			r.saw(op.method, op.path, sc.do(op.method, target, sc.key, body).status)
		}
		renamed := func() string {
			name := `"` + sc.unknown("name") + `"`
			return strings.NewReplacer(`"shop"`, name, `"erp"`, name, `"billing"`, name, `"laptop"`, name, `"order-1"`, name, `"order.sent"`, name).Replace(op.example())
		}
		for _, parameter := range slices.Backward(pathParameter.FindAllString(op.path, -1)) {
			try(sc.target(op, parameter, sc.unknown), renamed())
			if op.RequestBody != nil {
				other := sc.target(op, parameter, func(kind string) string { return sc.others[kind] })
				try(other, op.example())
				try(other, renamed())
			}
		}
		own := sc.target(op, "", nil)
		for _, p := range op.Parameters {
			if p.Value.In == openapi3.ParameterInQuery && op.method != "DELETE" && p.Value.Name != "wait_ms" {
				try(own+"?"+p.Value.Name+"="+strings.Trim(fmt.Sprint(p.Value.Example), "[]"), op.example())
			}
		}
		try(own+"?limit=1001", "{")
		try(own, renamed())
		try(own, op.example())
		try(own, op.example())
	}
}

// Every documented status of every operation can occur, and matches the document.
func TestEveryDocumentedSvixResponse(t *testing.T) {
	t.Parallel()
	c := checkerOf(t, "/api/v1/")
	r := newTour(t, c)
	r.general("/api/v1", slices.Sorted(maps.Keys(c.Operations())))
	scene := startServer(t, Options{}, withScripts(t)).newSvixScene()
	for _, path := range []string{"/filter/simulate", "/transformation/simulate", "/order/skip"} { // the visit expunges the message first
		body := `{"msgId":"order-1"}`
		if path == "/transformation/simulate" {
			body = `{"msgId":"order-1","code":"function handler(w) { return w }"}`
		}
		r.saw("POST", "/api/v1/app/{app}/endpoint/{endpoint}"+path, scene.do("POST", shopPath+"/endpoint/erp"+path, scene.key, body).status)
	}
	r.saw("GET", "/api/v1/app/{app}/conditions", scene.do("GET", shopPath+"/conditions?kind=late", scene.key, "").status)
	rotated := scene.do("POST", shopPath+"/endpoint/erp/secret/rotate", scene.key, "{}", "User-Agent: svix-libs/2.8.0/javascript")
	r.saw("POST", "/api/v1/app/{app}/endpoint/{endpoint}/secret/rotate", rotated.status)
	for route, app := range map[string]string{"/api/v1/app/{app}/msg/batch": "", "/api/v1/msg/batch": `"app":"shop",`} {
		for n := range 2 { // the second has another message under the same key
			a := scene.do("POST", strings.Replace(route, "{app}", "shop", 1), scene.key, messageBatch(numbered(n, 1, app)...), "Idempotency-Key: k")
			r.saw("POST", route, a.status)
		}
	}
	for _, op := range svixOperations(t) {
		if target := scene.target(op, "", nil); op.method == "POST" && !strings.HasSuffix(op.path, "/msg") && !strings.HasSuffix(op.path, "/batch") {
			scene.storeResponse(scene.key, "used", target, otherDigest+"\x00\xcc")
			r.saw("POST", op.path, scene.do("POST", target, scene.key, op.example(), "Idempotency-Key: used").status)
		}
	}
	scene.receiveAndPoll(r)
	scene.visit(r)

	var disk vfs.FS
	before := startServer(t, Options{}, func(o *engine.Options) { disk = o.FS }).newSvixScene()
	newcomer := before.trustedKey()
	if err := before.engine.Close(); err != nil {
		t.Fatal(err)
	}
	full := *before
	full.testServer = startServer(t, Options{}, func(o *engine.Options) {
		o.FS, o.MaxDataBytes, o.FanOut.ScriptProgram = disk, 1, harnesstest.ScriptProgram(t)
	})
	eventually(t, "the limit is noticed", func() bool { return errors.Is(full.engine.Ready(), engine.ErrStorageFull) })
	full.visit(r)
	full.requestAll(r, newcomer) // some operations create their application

	r.ask(full.testServer, 304, "GET", "/api/v1/openapi.json", "", "", "", "If-None-Match: *")
	r.refusedSvixCallers()
	r.end()
}

// receiveAndPoll provokes the responses that need a received request, or a message's offset.
func (sc *svixScene) receiveAndPoll(r *tour) {
	const inbox, consumer = "/api/v1/app/custom", "/polling-endpoint/laptop/consumer/"
	const documented = "/api/v1/app/{app}/polling-endpoint/{endpoint}/consumer/{consumer}"
	created := sc.do("POST", "/api/v1/inbox", sc.key, `{"uid":"custom","secret":"s","rules":{"check":"token","header":"X-Token","key":"{body.id}"}}`).want(201)
	sc.do("POST", inbox+"/endpoint", sc.key, `{"polling":true,"uid":"laptop","eventTypes":["orders/create","webhook"]}`).want(201)
	public := "/in/" + path.Base(created["url"].(string))
	for _, token := range []string{"s", "s", "wrong"} {
		sc.do("POST", public+"?shop=1", "", `{"id":"1"}`, "X-Token: "+token, "X-Shop: 1")
	}
	sc.do("GET", "/api/v1/inbox/custom/request", sc.key, "").wantParts(200, `"outcome":"duplicate"`, `"outcome":"refused"`, `"bodyBytes":10`)
	sc.do("GET", inbox+"/poller/laptop", sc.key, "").wantParts(200, `"X-Shop":"1"`)

	polled := sc.do("GET", inbox+consumer+"a?with_request=true", sc.key, "")
	polled.wantParts(200, `"verifiedBy":{"provider":"custom","rules"`)
	page := polled.want(200)
	sc.do("GET", inbox+consumer+"a", sc.key, "").wantParts(200, `"leased":true`)
	message := inbox + "/msg/" + page["data"].([]any)[0].(map[string]any)["id"].(string)
	r.saw("GET", "/api/v1/app/{app}/msg/{msg}/request", sc.do("GET", message+"/request", sc.key, "").status)
	r.saw("POST", documented+"/commit", sc.do("POST", inbox+consumer+"a/commit", sc.key, `{"offset":`+page["iterator"].(string)+`}`).status)
	sc.do("GET", message+"/consumer", sc.key, "").wantParts(200, `"confirmed":true`)
	sc.do("POST", message+"/endpoint/laptop/resend", sc.key, "").wantCode(400, "polling_endpoint", "seek")
	r.saw("DELETE", documented, sc.do("DELETE", inbox+consumer+"not!valid", sc.key, "").status)
}

// refusedSvixCallers provokes 401, 403 and 429.
func (r *tour) refusedSvixCallers() {
	now := time.Now()
	s, key := startSvix(r.t, func(o *engine.Options) { o.Now, o.RatePerMinute = func() time.Time { return now }, 1 })
	s.addVerifiedDomain(key, "your-app.com")
	s.do("POST", shopPath+"/endpoint", key, `{"url":"https://your-app.com/","uid":"shop"}`).want(201)
	s.do("POST", shopPath+"/endpoint", key, `{"url":"https://your-app.com/","uid":"erp"}`).want(201) // a PUT cannot rename the first
	s.do("POST", shopPath+"/msg", key, `{"eventType":"a","payload":{}}`).want(202)
	exhausted := s.portalToken(key, "shop", "")
	for _, method := range []string{"GET", "DELETE"} {
		for s.do(method, shopPath+"/endpoint/none", exhausted, "").status == 404 {
		}
	}
	powerless := signClaims(r.t, jwt.MapClaims{"sub": foreignAppID, "org": defaultOrgID, "capabilities": []string{"ManageTransformations"}})
	viewer := signClaims(r.t, jwt.MapClaims{"sub": foreignAppID, "org": defaultOrgID, "capabilities": []string{"ViewBase"}})
	for _, token := range []string{"", powerless, viewer, exhausted, key} {
		s.requestAll(r, token)
	}
}

// requestAll requests every operation with its example, and with "shop" for each object in its path.
func (s *testServer) requestAll(r *tour, token string) {
	for _, op := range svixOperations(s.t) {
		r.saw(op.method, op.path, s.do(op.method, pathParameter.ReplaceAllString(op.path, "shop"), token, op.example()).status)
	}
}

// probes returns values at the limits of a schema, and values just beyond them.
func probes(s *openapi3.Schema) (valid, invalid []any) {
	limit := func(at, beyond any) { valid, invalid = append(valid, at), append(invalid, beyond) }
	example := append(slices.Clone(s.Examples), nil)[0]
	text := func(n uint64) string {
		start, _ := example.(string) // a URL stays one
		return (start + strings.Repeat("a", int(n)))[:n]
	}
	list := func(n uint64) []any {
		known, _ := example.([]any) // an event type must exist
		items := []any{}
		for i := range n {
			items = append(items, slices.Concat(known, s.Items.Value.Enum, []any{fmt.Sprint("a", i)})[0])
		}
		return items
	}
	if s.Min != nil {
		limit(int(*s.Min), int(*s.Min)-1)
	}
	if s.Max != nil {
		limit(int(*s.Max), int(*s.Max)+1)
	}
	if s.MinLength > 0 {
		limit(text(s.MinLength), text(s.MinLength-1))
	}
	if s.MaxLength != nil {
		limit(text(*s.MaxLength), text(*s.MaxLength+1))
	}
	if s.MinItems > 0 {
		limit(list(s.MinItems), list(s.MinItems-1))
	}
	if s.MaxItems != nil {
		limit(list(*s.MaxItems), list(*s.MaxItems+1))
	}
	return append(valid, s.Enum...), invalid
}

// The server reads every documented field and parameter, and has the documented limits.
func TestDocumentedSvixLimits(t *testing.T) {
	t.Parallel()
	sc := startServer(t, Options{}, withScripts(t)).newSvixScene()
	for _, op := range svixOperations(t) {
		target := sc.target(op, "", nil)
		// These need real keys, or stop at the first invalid field. Package credential tests their limits.
		if slices.Contains([]string{"oauth", "mtls", "ca"}, path.Base(op.path)) {
			continue
		}
		for _, p := range op.Parameters {
			if p.Value.In == openapi3.ParameterInQuery {
				sc.probeParameter(op, target, p.Value)
			}
		}
		if op.RequestBody == nil {
			continue
		}
		for _, name := range op.bodySchema().Required {
			sc.do(op.method, target, sc.key, "{}").wantInvalid("body." + name)
		}
		for name, field := range op.bodySchema().Properties {
			// Only the response has warnings, where it shares its schema with the request.
			if name != "warnings" {
				sc.probeField(op, target, name, field.Value)
			}
		}
	}
}

func (sc *svixScene) probeParameter(op svixOperation, target string, p *openapi3.Parameter) {
	valid, invalid := probes(p.Schema.Value)
	if p.Name == "iterator" || p.Name == "endpoint_id" { // these must name something
		valid = nil
	}
	if p.Name == "wait_ms" && op.OperationID != "readPoller" { // a consumer's page may be empty, and would take that long
		valid = valid[:1]
	}
	if p.Name != "payload" { // that may be any text
		invalid = append(invalid, "not!valid")
	}
	for i, value := range slices.Concat(valid, invalid) {
		query := url.Values{p.Name: strings.Fields(strings.Trim(fmt.Sprint(value), "[]"))}
		if a := sc.do(op.method, target+"?"+query.Encode(), sc.key, op.example()); a.want2xx() != (i < len(valid)) {
			sc.t.Errorf("%s with %.100s: %d %.200s", op.name, query, a.status, a.body)
		}
	}
}

// probeField sends a field alone. The request may be refused for others that it lacks.
func (sc *svixScene) probeField(op svixOperation, target, name string, s *openapi3.Schema) {
	valid, invalid := probes(s)
	switch {
	case !s.Type.Includes("null") && len(s.AnyOf) == 0:
		invalid = append(invalid, nil)
	case op.OperationID == "simulateEndpointTransformation" && name == "code": // the endpoint has none
	case op.OperationID == "createInbox" && name == "provider": // it has no rules either
	case op.OperationID != "patchEndpointHeaders": // it needs one of its two fields
		valid = append(valid, nil)
	}
	if name == "code" { // it must compile, and a handler does not fit into the shortest
		valid = slices.DeleteFunc(valid, func(v any) bool { text, _ := v.(string); return len(text) == int(s.MinLength) })
	}
	if name == "messages" { // the tests of batches have their items and their limit
		valid, invalid = []any{[]any{}}, []any{nil, "a"}
	}
	if name == "offset" { // no message has the greatest
		valid = valid[:1]
	}
	fields := map[string]any{}
	if op.Tags[0] == "Inboxes" { // the provider checks the secret and the verify token
		fields = map[string]any{"name": "a", "provider": "meta"}
	}
	for i, value := range slices.Concat(valid, invalid, []any{[]any{[]any{}}}) {
		fields[name] = value
		body, _ := json.Marshal(fields)
		a := sc.do(op.method, target, sc.key, string(body))
		if strings.Contains(a.body, `"loc":["body","`+name+`"`) != (i >= len(valid)) {
			sc.t.Errorf("%s with %.100s: %d %.200s", op.name, body, a.status, a.body)
		}
	}
}
