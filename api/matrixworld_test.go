package api

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"log/slog"
	"maps"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/harepost/harepost/engine/audit"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A matrixWorld is the populated server on which one credential tries every request. It runs under
// testing/synctest, so the log grows only through a request, or when the test lets time pass.
type matrixWorld struct {
	t       *testing.T
	server  *Server
	network *matrixNetwork
	markers []matrixMarker

	shop     *tenant // what the requests name
	sibling  *tenant // another application of the shop's account
	inbox    *tenant // an inbox of the shop's account, as an application
	neighbor *tenant // another polling endpoint of the shop's application
	stranger *tenant // another account
}

// A tenant is an account and one of its applications.
type tenant struct {
	key string            // a full key
	ids map[string]string // by the placeholders of the table, such as "{endpoint}"
}

// A matrixMarker is a random text in the server's data.
type matrixMarker struct {
	owner     *tenant
	class     string   // a word of the table's column "sees"
	place     string   // where it is stored
	spellings []string // as it is, and in base64
}

// A matrixNetwork replaces the transport. Every receiver responds with the status 410, its body and the path,
// except on the host of operational webhooks and events.
type matrixNetwork struct {
	bodies, challenges sync.Map // by host; of TXT values
}

const quietHost = "ops.example.com"

func (n *matrixNetwork) Do(req *transport.Request, res *transport.Result) {
	*res = transport.Result{Started: time.Now(), Connected: true, Status: http.StatusOK, Outcome: transport.Delivered}
	if body, ok := n.bodies.Load(req.Host); ok {
		res.Status, res.Outcome, res.Code, res.Detail = http.StatusGone, transport.Rejected, transport.CodeHTTPStatus, "410 Gone"
		res.Body, res.Headers = []byte(body.(string)+" "+req.URI), []byte("X-Reason: "+body.(string)+"\nLocation: "+req.URI+"\n")
		if req.NeverReject {
			res.Outcome = transport.Failed
		}
	}
}

func (n *matrixNetwork) LookupTXT(context.Context, string) (values []string, _ error) {
	for value := range n.challenges.Range {
		values = append(values, value.(string))
	}
	return values, nil
}

func (*matrixNetwork) CheckKnown(string, uint16) (bool, error)         { return true, nil }
func (*matrixNetwork) CheckHost(context.Context, string, uint16) error { return nil }

func (*matrixNetwork) CheckRequest(context.Context, *transport.Request, time.Duration) *transport.BlockedError {
	return nil
}

// newMatrixWorld starts a server that ends with the test, which must be in a synctest bubble.
func newMatrixWorld(t *testing.T) *matrixWorld {
	time.Sleep(time.Until(time.Date(2030, time.March, 1, 12, 30, 0, 0, time.UTC)))
	w := &matrixWorld{t: t, network: &matrixNetwork{}}
	events, err := OperatorTarget("https://"+quietHost+"/events", false)
	must.NoError(t, err)
	logger := slog.New(slog.DiscardHandler)
	o := engine.Options{FS: memFS{vfs.NewMem()}, Transport: w.network, Logger: logger, LogSegmentBytes: 256 << 10, BreakerFailures: -1}
	o.State.CacheBytes, o.State.MemTableBytes, o.Events.Target = 1<<20, 512<<10, &events
	e, err := engine.Open(memDir, o)
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, e.Close()) })
	cluster := leading()
	cluster.reply = func(context.Context, *fasthttp.Request, *fasthttp.Response) error { return context.DeadlineExceeded }
	_, err = e.Accounts().Create(t.Context(), "feeder")
	must.NoError(t, err)
	w.server, err = New(e, Options{
		Sources:    []string{"nats://unused.invalid?stream=S&account=feeder"}, // only Serve would connect
		AdminToken: adminToken, Svix: SvixOptions{JWTSecret: jwtSecret}, Cluster: cluster, NodeID: "n1", Logger: logger,
		Backups: runningBackup, BackUpNow: func(audit.Actor) bool { return true },
		customerWork: svix.WorkLimit{Burst: time.Hour, PerSecond: time.Hour, Wait: time.Hour}, // it counts real processor time
	})
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, w.server.Shutdown(context.Background())) })

	w.shop, w.stranger = w.addAccount(), w.addAccount()
	w.sibling = &tenant{key: w.shop.key, ids: maps.Clone(w.shop.ids)}
	for _, owner := range []*tenant{w.shop, w.sibling, w.stranger} {
		w.addApplication(owner)
	}
	w.inbox = &tenant{key: w.shop.key, ids: map[string]string{"{app}": w.shop.ids["{inbox}"]}}
	w.neighbor = &tenant{key: w.shop.key, ids: maps.Clone(w.shop.ids)}
	w.neighbor.ids["{poller}"] = w.post(w.shop.key, "/api/v1/app/"+w.shop.ids["{app}"]+"/endpoint", `{"polling":true}`)["id"]
	_, err = e.Catalog().QStashKeys(t.Context(), engine.OperatorAccount) // the first read creates them
	must.NoError(t, err)
	w.call(caller{token: adminToken}, "PUT", "/v1/signature-format", `{"preset":"github"}`).want(200)
	created := w.post(adminToken, "/v1/operator-tokens", `{"scope":"read"}`)
	w.shop.ids["{operator-token}"] = created["id"]
	w.plant(w.shop, "nothing", "an operator token", created["token"])
	w.plant(w.shop, "nothing", "the admin token", adminToken)
	w.plant(w.shop, "nothing", "the JWT secret", jwtSecret)
	return w
}

// addAccount creates an account with one object of each kind.
func (w *matrixWorld) addAccount() *tenant {
	a := &tenant{ids: map[string]string{}}
	mark := func(class, place string) string { return w.plant(a, class, place, rand.Text()) }
	created := w.post(adminToken, "/v1/accounts", `{"name":"`+mark("names", "an account's name")+`","trusted":true}`)
	a.key, a.ids["{account}"] = w.plant(a, "nothing", "an API key", created["api_key"]), created["account_id"]
	w.plant(a, "account-secrets", "the signing secret", created["signing_secret"])
	a.ids["{key}"] = w.post(a.key, "/v1/keys", `{"name":"`+mark("names", "a key's name")+`"}`)["id"]

	a.ids["{queue}"] = mark("account", "a queue's name")
	w.call(caller{token: a.key}, "POST", "/v1/queues", `{"name":"`+a.ids["{queue}"]+`"}`).want(201)
	w.plant(a, "account-secrets", "a signing key of /v2", w.post(a.key, "/v2/keys/rotate", "")["next"])
	a.ids["{credential}"] = mark("account", "a credential's name")
	w.call(caller{token: a.key}, "PUT", "/v1/credentials/"+a.ids["{credential}"], `{"origins":["https://`+quietHost+`"],"oauth":`+w.oauthClient(a, "account-secrets")+`}`).want(201)
	w.call(caller{token: a.key}, "PUT", "/v1/signature-format", `{"preset":"stripe","secret":"`+mark("nothing", "a format's secret")+`"}`).want(200)
	a.ids["{group}"] = "grp_" + rand.Text()
	w.post(a.key, "/v2/topics/"+a.ids["{group}"]+"/endpoints",
		`{"endpoints":[{"url":"https://user:`+mark("nothing", "the password in a URL group")+`@`+quietHost+`/`+mark("account-secrets", "a path in a URL group")+`"}]}`)

	a.ids["{domain}"] = strings.ToLower(rand.Text()) + ".example.com"
	domain := w.call(caller{token: a.key}, "POST", "/v1/domains", `{"domain":"`+a.ids["{domain}"]+`"}`).want(201)
	w.network.challenges.Store(domain["record"].(map[string]any)["value"], true)

	host := w.addReceiver(a, "account-payloads")
	secretPath := "/" + mark("account-secrets", "a send's path")
	send := `{"target":"https://user:` + mark("nothing", "the password in a send's URL") + `@` + host + secretPath + `?code=` + mark("account-secrets", "a send's query") +
		`","callback":{"target":"https://` + quietHost + `/` + mark("account-secrets", "a callback's path") + `"},"body":"` + mark("account-payloads", "a send's body") + `","headers":{"X-Tenant":"` + mark("account-secrets", "a send's header") +
		`","Cookie":"` + mark("nothing", "a send's cookie") + `"}`
	a.ids["{dead}"] = w.post(a.key, "/v1/send", send+`}`)["queue_id"]
	a.ids["{pending}"] = w.post(a.key, "/v1/send", send+`,"delay_ms":3600000}`)["queue_id"]
	a.ids["{schedule}"] = w.post(a.key, "/v1/schedules", `{"cron":"@yearly","send":`+send+`}}`)["id"]
	a.ids["{qstash-schedule}"] = w.post(a.key, "/v1/schedules", `{"cron":"@yearly","send":`+send+`}}`)["id"]
	a.ids["{runnable}"] = w.post(a.key, "/v1/send", send+`,"delay_ms":3600000}`)["queue_id"]
	a.ids["{host}"] = host
	w.addQStashMessages(a, host)
	for _, label := range []string{"job", "replay", "purge"} {
		labeled := send + `,"labels":["` + label + `"]}`
		w.post(a.key, "/v1/send/batch", "["+strings.Repeat(labeled+",", 2)+labeled+"]")
	}
	w.settle()
	// At one dead letter a second, the jobs run until the test ends.
	for _, label := range []string{"job", "replay"} {
		a.ids["{"+label+"}"] = w.post(a.key, "/v1/dead-letters/replay", `{"filter":{"label":"`+label+`"},"rate_per_second":1}`)["job_id"]
	}
	w.post(a.key, "/v1/destinations/"+host+"/pause?path=/"+mark("account-secrets", "a paused path"), "")
	a.ids["{purge}"] = w.call(caller{token: a.key}, "DELETE", "/v1/dead-letters?label=purge&rate_per_second=1", "").want(202)["job_id"].(string)

	w.post(a.key, "/api/v1/event-type", `{"name":"paid","description":"","schemas":{"1":{"examples":[{}]}}}`)
	w.post(a.key, "/api/v1/event-type", `{"name":"hidden","description":"`+mark("account", "a hidden event type")+`","featureFlags":["beta"]}`)
	a.ids["{operational}"] = w.post(a.key, "/api/v1/operational-webhook/endpoint", w.endpoint(a, quietHost, "account", "account-secrets"))["id"]
	w.addInboxes(a)
	return a
}

// addInboxes creates an inbox that has refused a request, and a source with an endpoint.
func (w *matrixWorld) addInboxes(a *tenant) {
	mark := func(class, place string) string { return w.plant(a, class, "an inbox's "+place, rand.Text()) }
	created := w.post(a.key, "/api/v1/inbox", `{"provider":"github","name":"`+mark("account", "name")+`","secret":"`+mark("nothing", "secret")+`"}`)
	a.ids["{inbox}"], a.ids["{inbox-url}"] = created["id"], w.plant(a, "account-secrets", "an inbox's URL", path.Base(created["url"]))
	w.call(caller{token: mark("nothing", "refused Authorization")}, "POST", "/in/"+a.ids["{inbox-url}"]+"?a="+mark("account-payloads", "refused query"),
		mark("account-payloads", "refused body"), "X-Tenant: "+mark("account-payloads", "refused header")).want(401)

	created = w.post(a.key, "/ingest/api/v1/source", `{"name":"Source","type":"github","config":{"secret":"`+mark("nothing", "secret as a source")+`"}}`)
	a.ids["{source}"] = created["id"]
	w.plant(a, "account-secrets", "a source's URL", path.Base(created["ingestUrl"]))
	a.ids["{forward}"] = w.post(a.key, "/ingest/api/v1/source/"+created["id"]+"/endpoint", w.endpoint(a, quietHost, "account", "account-secrets"))["id"]
}

// addQStashMessages publishes two delayed messages, and two that fail.
func (w *matrixWorld) addQStashMessages(a *tenant, host string) {
	mark := func(class, place string) string { return w.plant(a, class, "a QStash message's "+place, rand.Text()) }
	body := mark("account-payloads", "body")
	headers := []string{"Upstash-Retries: 0", "Upstash-Forward-X-Tenant: " + mark("account-secrets", "header"),
		"Upstash-Forward-Authorization: " + mark("nothing", "Authorization"),
		"Upstash-Forward-X-Redacted: " + mark("nothing", "redacted header"), "Upstash-Redact-Fields: header[X-Redacted]"}
	publish := func(more ...string) string {
		return w.call(caller{token: a.key}, "POST", "/v2/publish/https://"+host+"/"+mark("account-secrets", "path"), body, append(more, headers...)...).want(200)["messageId"].(string)
	}
	a.ids["{qstash-dead}"], a.ids["{qstash-retried}"] = publish()+"-1", publish()+"-1"
	a.ids["{qstash-later}"] = publish(inAnHour)
	a.ids["{qstash-pending}"] = publish(inAnHour, "Upstash-Callback: https://"+quietHost,
		"Upstash-Callback-Forward-X-Tenant: "+mark("account-secrets", "callback's header"),
		"Upstash-Callback-Forward-Cookie: "+mark("nothing", "callback's cookie"))
}

// addApplication creates an application whose endpoint has failed a message.
func (w *matrixWorld) addApplication(a *tenant) {
	a.ids["{uid}"] = rand.Text()
	a.ids["{app}"] = w.post(a.key, "/api/v1/app", `{"uid":"`+a.ids["{uid}"]+`","name":"`+w.plant(a, "app", "an application's name", rand.Text())+`"}`)["id"]
	app := "/api/v1/app/" + a.ids["{app}"]
	a.ids["{endpoint}"] = w.post(a.key, app+"/endpoint", w.endpoint(a, w.addReceiver(a, "payloads"), "app", "secrets"))["id"]
	a.ids["{poller}"] = w.post(a.key, app+"/endpoint", `{"polling":true}`)["id"]
	w.plant(a, "poll-token", "a poll token", w.pollToken(a))
	a.ids["{msg}"] = w.post(a.key, app+"/msg", `{"eventType":"paid","payload":{"a":"`+w.plant(a, "payloads", "a message's payload", rand.Text())+`"}}`)["id"]
	w.settle()
	attempts := w.call(caller{token: a.key}, "GET", app+"/attempt/msg/"+a.ids["{msg}"], "").want(200)
	a.ids["{attempt}"] = attempts["data"].([]any)[0].(map[string]any)["id"].(string)
	deliveries := w.call(caller{token: a.key}, "GET", "/v1/deliveries?destination=flow:"+a.ids["{endpoint}"], "").want(200)
	a.ids["{delivery}"] = idsOf(deliveries)[0]
	a.ids["{task}"] = w.post(a.key, app+"/endpoint/"+a.ids["{endpoint}"]+"/replay-missing", `{"since":"2030-03-01T00:00:00Z"}`)["id"]

	a.ids["{secured}"] = w.post(a.key, app+"/endpoint", `{"url":"https://`+quietHost+`/","disabled":true}`)["id"]
	set := func(method, setting, body string) {
		if got := w.call(caller{token: a.key}, method, app+"/endpoint/"+a.ids["{secured}"]+setting, body); !got.want2xx() {
			w.t.Fatalf("%s: %s", got.what, got.body)
		}
	}
	set("PUT", "/oauth", w.oauthClient(a, "secrets"))
	identity := cmdtest.NewAuthority(w.t).Identity("shop", time.Now().Add(time.Hour))
	w.plant(a, "nothing", "a private key", strings.Split(identity, "\n")[2])
	set("PUT", "/mtls", `{"identity":`+strconv.Quote(identity)+`}`)
	set("PUT", "/signature-secret", `{"secret":"`+w.plant(a, "nothing", "an endpoint's secret for a format", rand.Text())+`"}`)
	set("PATCH", "/transformation", `{"variables":{"a":"`+w.plant(a, "scripts", "a script's variable", rand.Text())+`"}}`)
}

// oauthClient returns the JSON of a client whose secrets no response may have.
func (w *matrixWorld) oauthClient(owner *tenant, urlClass string) string {
	mark := func(place string) string { return w.plant(owner, "nothing", "an OAuth2 client's "+place, rand.Text()) }
	return `{"token_url":"https://` + quietHost + `/` + w.plant(owner, urlClass, "a token URL's path", rand.Text()) + `","client_id":"a","client_secret":"` + mark("secret") + `","grant_type":"refresh_token","refresh_token":"` +
		mark("refresh token") + `","extra_params":{"a":"` + mark("parameter") + `"},"extra_headers":{"A":"` + mark("header") + `"}}`
}

// addReceiver returns a new host, whose responses have a marker.
func (w *matrixWorld) addReceiver(owner *tenant, class string) string {
	host := strings.ToLower(rand.Text()) + ".example.com"
	w.network.bodies.Store(host, w.plant(owner, class, "a receiver's response", rand.Text()))
	return host
}

// endpoint returns the JSON of an endpoint with markers of two classes.
func (w *matrixWorld) endpoint(owner *tenant, host, class, secretClass string) string {
	mark := func(class, place string) string { return w.plant(owner, class, "an endpoint's "+place, rand.Text()) }
	return `{"url":"https://user:` + mark(secretClass, "password") + `@` + host + `/` + mark(secretClass, "path") + `","description":"` + mark(class, "description") +
		`","secret":"whsec_` + base64.StdEncoding.EncodeToString([]byte(mark(secretClass, "secret"))) +
		`","headers":{"X-Tenant":"` + mark(secretClass, "header") + `","Authorization":"` + mark("nothing", "Authorization") + `"}}`
}

// plant records text as a marker, and returns it.
func (w *matrixWorld) plant(owner *tenant, class, place, text string) string {
	m := matrixMarker{owner: owner, class: class, place: place, spellings: []string{text}}
	for skipped := range 3 { // within longer data, base64 may begin at any of three offsets
		part := text[skipped:]
		m.spellings = append(m.spellings, base64.StdEncoding.EncodeToString([]byte(part[:len(part)/3*3])))
	}
	w.markers = append(w.markers, m)
	return text
}

// classOf returns the class of a marker from the shop's point of view.
func (w *matrixWorld) classOf(m matrixMarker) string {
	switch {
	case m.owner == w.stranger && m.class == "names":
		return "names"
	case m.owner == w.stranger:
		return "nothing"
	case m.class == "names", m.owner == w.sibling && m.class == "app":
		return "account"
	case m.owner == w.sibling && m.class != "nothing":
		return "account-" + m.class
	}
	return m.class
}

// settle waits until the attempts that have started are recorded.
func (w *matrixWorld) settle() {
	synctest.Sleep(20 * time.Millisecond)
}

// logEntries returns the number of entries that the log has written, as text.
func (w *matrixWorld) logEntries() string {
	synctest.Wait()
	var page strings.Builder
	w.server.engine.WriteMetrics(&page)
	_, rest, found := strings.Cut(page.String(), "\nharepost_log_commit_entries_sum ")
	if !found {
		w.t.Fatal("the metrics do not count the log's entries")
	}
	count, _, _ := strings.Cut(rest, "\n")
	return count
}

// A caller has the credentials of a request.
type caller struct {
	token   string
	cookie  string // if set, it is sent instead of the token
	account string // account_id under /v1
}

// call makes a request without a socket, which would stop the bubble's clock.
func (w *matrixWorld) call(c caller, method, target, body string, headers ...string) *response {
	var ctx fasthttp.RequestCtx
	ctx.Init2(&memoryConn{}, nil, false)
	req := &ctx.Request
	req.Header.SetMethod(method)
	req.SetRequestURI("http://harepost" + target)
	req.SetBodyString(body)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		req.Header.Set(name, value)
	}
	if c.account != "" {
		req.URI().SetQueryString(strings.TrimPrefix(string(req.URI().QueryString())+"&account_id="+c.account, "&"))
	}
	if c.cookie != "" {
		req.Header.Set("Cookie", c.cookie)
		req.Header.Set("X-Harepost-Console", "1")
	} else if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	w.server.serve(&ctx)
	a := &response{t: w.t, what: method + " " + target, status: ctx.Response.StatusCode(), header: http.Header{}, body: string(ctx.Response.Body())}
	for name, value := range ctx.Response.Header.All() {
		a.header.Add(string(name), string(value))
	}
	return a
}

// post makes a request that must succeed, and returns the response's fields that are strings.
func (w *matrixWorld) post(token, path, body string) map[string]string {
	w.t.Helper()
	a := w.call(caller{token: token}, "POST", path, body)
	if !a.want2xx() {
		w.t.Fatalf("%s: %d %s", a.what, a.status, a.body)
	}
	fields := map[string]string{}
	for name, value := range a.want(a.status) {
		fields[name], _ = value.(string)
	}
	return fields
}
