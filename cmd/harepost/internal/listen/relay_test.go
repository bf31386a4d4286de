package listen

import (
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A testServer is a complete server in the test's process, with the application "shop".
type testServer struct {
	t        *testing.T
	address  string
	flags    []string
	offset   atomic.Int64 // of its clock, in nanoseconds
	stop     func()
	org, app svixuser.Resource
}

func serve(t *testing.T, flags ...string) *testServer { return serveInThePast(t, 0, flags...) }

func serveInThePast(t *testing.T, ago time.Duration, flags ...string) *testServer {
	t.Parallel()
	s := &testServer{t: t, address: harnesstest.Address(t)}
	s.offset.Store(int64(-ago))
	s.flags = slices.Concat(svixuser.CommonFlags(t), flags,
		[]string{"--listen", s.address, "--data-dir", filepath.Join(t.TempDir(), "data"), "--admin-token", svixuser.AdminToken})
	s.start()
	api := svixuser.APIAt(t, s.address, "")
	s.org = api.As(api.Admin().Post("/v1/accounts", `{"name":"acme","trusted":true}`).Is(201).Text("api_key"))
	s.app = s.org.NewApp(`"uid":"shop"`)
	return s
}

func (s *testServer) start() {
	cmd, err := server.ParseFlags(s.flags...)
	must.NoError(s.t, err)
	cfg, err := cmd.Load(io.Discard)
	must.NoError(s.t, err)
	now := func() time.Time { return time.Now().Add(time.Duration(s.offset.Load())) }
	started := now()
	cfg.Now, cfg.Elapsed = now, func() time.Duration { return now().Sub(started) }
	srv, err := server.Open(s.t.Context(), cfg)
	must.NoError(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	ran := make(chan error, 1)
	go func() { ran <- srv.Run(ctx) }()
	s.stop = sync.OnceFunc(func() {
		cancel()
		must.NoError(s.t, errors.Join(<-ran, srv.Close()))
	})
	s.t.Cleanup(s.stop)
}

// listen starts the command with the server's URL and key.
func (s *testServer) listen(args ...string) *relayRun {
	return startRelay(s.t, append([]string{"--url", "http://" + s.address, "--api-key", s.org.Token}, args...)...)
}

// newInbox creates the inbox "in", and returns its public URL.
func (s *testServer) newInbox(provider, secret string) svixuser.Resource {
	created := request(s.org, "POST", "/inbox", fmt.Sprintf(`{"uid":"in","provider":%q,"secret":%q}`, provider, secret))
	in := s.org.Root().As("")
	in.Path = strings.TrimPrefix(created.Text("url"), "http://"+s.address)
	return in
}

// A relayRun is a `harepost listen` that reads a server.
type relayRun struct {
	t              *testing.T
	stop           func() // acts like Ctrl-C
	ended          chan struct{}
	status         int
	stdout, stderr harness.Output
}

func startRelay(t *testing.T, args ...string) *relayRun {
	ctx, cancel := context.WithCancel(cmdtest.Context(t))
	r := &relayRun{t: t, stop: cancel, ended: make(chan struct{})}
	go func() {
		defer close(r.ended)
		r.status = run(&terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: &r.stdout, Err: &r.stderr}, append([]string{"listen"}, args...))
	}()
	t.Cleanup(func() { <-r.ended })
	return r
}

func (r *relayRun) output() string { return r.stdout.String() + r.stderr.String() }

func (r *relayRun) prints(text string) *relayRun {
	r.t.Helper()
	cmdtest.Eventually(r.t, text, r.output)
	return r
}

// exits waits for the end, and checks the status and that each text was printed.
func (r *relayRun) exits(status int, texts ...string) *relayRun {
	r.t.Helper()
	<-r.ended
	if r.status != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(r.output(), text) }) {
		r.t.Fatalf("status %d, want %d and %q:\n%s", r.status, status, texts, r.output())
	}
	return r
}

// secret returns the output of --print-secret.
func (r *relayRun) secret() string {
	r.t.Helper()
	r.exits(exit.OK)
	must.Equal(r.t, "lines of output", strings.Count(r.output(), "\n"), 1)
	return strings.TrimSpace(r.stdout.String())
}

// A localServer records requests, and then calls its handler if it has one.
type localServer struct {
	*httptest.Server
	mu  sync.Mutex
	got []Request
}

func newLocal(t *testing.T, h http.HandlerFunc) *localServer {
	l := new(localServer)
	l.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		l.mu.Lock()
		l.got = append(l.got, Request{Method: r.Method, URI: r.RequestURI, Header: r.Header, Body: body})
		l.mu.Unlock()
		if h != nil {
			h(w, r)
		}
	}))
	l.Config.ErrorLog = log.New(io.Discard, "", 0)
	t.Cleanup(l.Close)
	return l
}

func startLocal(t *testing.T, h http.HandlerFunc) *localServer {
	l := newLocal(t, h)
	l.Start()
	return l
}

func (l *localServer) take() (got []Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	got, l.got = l.got, nil
	return got
}

// wantMessages checks the requests since the last call.
func (l *localServer) wantMessages(t *testing.T, messages ...svixuser.Resource) {
	t.Helper()
	var got, want []string
	for _, r := range l.take() {
		got = append(got, r.Header.Get("Svix-Id"))
	}
	for _, m := range messages {
		want = append(want, m.ID)
	}
	must.Equal(t, "the messages at the local server", got, want)
}

func wantStandardSignature(t *testing.T, secret string, r Request) {
	t.Helper()
	verifier, err := standardwebhooks.NewWebhook(secret)
	must.NoError(t, err)
	must.NoError(t, verifier.Verify(r.Body, r.Header))
	must.Equal(t, "svix-signature", r.Header.Get("Svix-Signature"), r.Header.Get("Webhook-Signature"))
}

func hexHMAC(secret, text string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}

// request makes a request that must succeed.
func request(r svixuser.Resource, method, path, body string, headers ...string) svixuser.Response {
	r.T.Helper()
	res, err := r.Try(method, path, body, headers...)
	must.NoError(r.T, err)
	return res.Require(res.Status/100 == 2, "want a success")
}

func TestRelaySignsAsStripeWhatArrivedWhileItWasStopped(t *testing.T) {
	s, local := serve(t), startLocal(t, nil)
	const stripeSecret, body = "whsec_of_stripe", "{\n  \"id\": \"evt_1\",  \"type\": \"invoice.paid\", \"n\": \"é<\"\n}\n"
	in := s.newInbox("stripe", stripeSecret)
	secret := s.listen("--inbox", "in", "--print-secret").secret()

	now := fmt.Sprint(time.Now().Unix())
	request(in, "POST", "?shop=a%20b", body, "Stripe-Signature", "t="+now+",v1="+hexHMAC(stripeSecret, now+"."+body),
		"User-Agent", "Stripe/1.0", "Content-Type", "application/json; charset=utf-8")
	r := s.listen("--inbox", "in", "--forward-to", strings.TrimPrefix(local.URL, "http://")+"/hook?a=1", "--events", "invoice", "--count", "1")
	r.exits(exit.OK, "Signing secret: "+secret, "resumes, with 1 message waiting")

	got := local.take()[0]
	must.Equal(t, "the request", []string{got.Method, got.URI, string(got.Body), got.Header.Get("User-Agent"), got.Header.Get("Content-Type")},
		[]string{"POST", "/hook?a=1&shop=a%20b", body, "Stripe/1.0", "application/json; charset=utf-8"})
	timestamp, signature, _ := strings.Cut(strings.TrimPrefix(got.Header.Get("Stripe-Signature"), "t="), ",v1=")
	must.Equal(t, "Stripe-Signature", signature, hexHMAC(secret, timestamp+"."+body))
	wantStandardSignature(t, secret, got)
	if line := r.stdout.String(); secret == stripeSecret || !regexp.MustCompile(`^[\d:.]+  invoice.paid  msg_\w+  200 OK  \d+ ms\n$`).MatchString(line) {
		t.Errorf("the secret %s, and the line %q", secret, line)
	}
}

func TestRelayPrintsPublicKeyForProviderWithPrivateKey(t *testing.T) {
	s, local := serve(t), startLocal(t, nil)
	public, private, err := ed25519.GenerateKey(nil)
	must.NoError(t, err)
	in := s.newInbox("discord", hex.EncodeToString(public))
	key := s.listen("--inbox", "in", "--print-secret").secret()
	now, body := fmt.Sprint(time.Now().Unix()), `{"type":1,"event":{"type":"ENTITLEMENT_CREATE"}}`
	request(in, "POST", "", body, "X-Signature-Timestamp", now, "X-Signature-Ed25519", hex.EncodeToString(ed25519.Sign(private, []byte(now+body))))

	token := request(s.org, "GET", "/auth/app/in/poller/listen/token", "").Text("autoConfigToken")
	startRelay(t, "--token", token, "--forward-to", local.URL, "--count", "1").exits(exit.OK, "In place of Discord's public key: "+key)
	h := local.take()[0].Header
	public, _ = hex.DecodeString(key)
	signature, _ := hex.DecodeString(h.Get("X-Signature-Ed25519"))
	must.Equal(t, "valid", ed25519.Verify(public, []byte(h.Get("X-Signature-Timestamp")+body), signature), true)
}

func TestRelayAddsNoProviderSignatureToUnverifiedRequest(t *testing.T) {
	s, local := serve(t), startLocal(t, nil)
	in := s.newInbox("none", "")
	secret := s.listen("--app", "in", "--print-secret").secret()
	request(in, "PUT", "", "\xff\x00", "Stripe-Signature", "t=1,v1=00", "Content-Type", "application/octet-stream")
	request(s.org, "PATCH", "/inbox/in", `{"provider":"stripe","secret":"whsec_of_stripe"}`)
	s.listen("--inbox", "in", "--forward-to", local.URL, "--count", "1").exits(exit.OK)
	got := local.take()[0]
	must.Equal(t, "the request", []string{got.Method, string(got.Body), got.Header.Get("Stripe-Signature")}, []string{"PUT", "\xff\x00", ""})
	wantStandardSignature(t, secret, got)
}

func TestRelayKeepsAPositionForEachConsumer(t *testing.T) {
	s, local := serve(t, "--svix-signature", "ed25519"), startLocal(t, nil)
	listen := func(consumer string, args ...string) *relayRun {
		return s.listen(append(args, "--app", "Shop", "--consumer", consumer, "--forward-to", local.URL)...)
	}
	ann, bob := listen("ann", "--print-secret"), listen("bob", "--print-secret") // they race to create the endpoint
	must.Equal(t, "the secret", ann.secret(), bob.secret())
	a, b, c := s.app.Send("order.paid"), s.app.Send("order.paid.late"), s.app.Send("order.paid")
	listen("ann", "--count", "2", "--events", "order.paid").exits(exit.OK, "3 messages waiting", "order.paid.late, which is not in --events")
	local.wantMessages(t, a, c)
	listen("bob", "--count", "2").exits(exit.OK)
	local.wantMessages(t, a, b)

	r := listen("new", "--json").prints("starts with the next message")
	listen("new").exits(exit.Conflict, "give this one its own --consumer")
	d := s.app.Send("order.paid")
	r.prints(d.ID).stop()
	var line Attempt
	must.NoError(t, json.Unmarshal([]byte(r.exits(exit.OK).stdout.String()), &line))
	must.Equal(t, "the line", line, Attempt{At: line.At, MessageID: d.ID, EventType: "order.paid", Number: 1, Status: 200, Millis: line.Millis, IsLast: true})
	local.wantMessages(t, d)

	s.app.Delete("/msg/" + c.ID + "/content").Is(204)
	listen("bob", "--count", "1").exits(exit.OK, "Skipped "+c.ID+" (order.paid), whose payload has expired")
	local.wantMessages(t, d)
	listen("bob", "--replay", c.ID).exits(exit.NotFound, "payload has expired")
}

func TestRelayNamesItsSecretWhenTheHandlerRefuses(t *testing.T) {
	s, local := serve(t), startLocal(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	secret, m := s.listen("--app", "shop", "--print-secret").secret(), s.app.Send("order.paid")
	s.listen("--app", "shop", "--forward-to", local.URL, "--replay", m.ID).exits(exit.Failed, "let it verify with "+secret)
}

func TestRelayGoesBackBeforeItsEndpoint(t *testing.T) {
	s, local := serveInThePast(t, 2*time.Hour), startLocal(t, nil)
	sendAgo := func(d time.Duration) svixuser.Resource {
		s.offset.Store(int64(-d))
		return s.app.Send("order.paid")
	}
	sendAgo(2 * time.Hour)
	a, b := sendAgo(50*time.Minute), sendAgo(40*time.Minute)
	s.listen("--app", "shop", "--print-secret").secret()
	c, d := sendAgo(40*time.Minute), sendAgo(0) // c is within commitMargin, so the list has it too
	s.listen("--app", "shop", "--forward-to", local.URL, "--since", "1h", "--count", "4").exits(exit.OK)
	local.wantMessages(t, a, b, c, d)
	s.listen("--app", "shop", "--forward-to", local.URL, "--since", "10m", "--count", "1").exits(exit.OK)
	local.wantMessages(t, d)
}

func TestRelaySkipsNothingWithSince(t *testing.T) {
	s, local := serveInThePast(t, 9*time.Hour), startLocal(t, nil)
	s.listen("--app", "shop", "--print-secret").secret()
	ofTheNight := s.app.Send("order.paid")
	s.offset.Store(0)
	s.listen("--app", "shop", "--forward-to", local.URL, "--since", "1h", "--count", "1").exits(exit.OK, "further back than --since")
	local.wantMessages(t, ofTheNight)
}

func TestRelayWaitsForAHandlerBehindAProxy(t *testing.T) {
	s := serve(t)
	var attempts atomic.Int64
	local := startLocal(t, func(w http.ResponseWriter, _ *http.Request) {
		if attempts.Add(1) <= maxAttempts {
			http.Error(w, "no live upstreams", http.StatusBadGateway)
		}
	})
	s.listen("--app", "shop", "--print-secret").secret()
	s.app.Send("order.paid", svixuser.Member("deliverAt", time.Now().Add(time.Hour).Format(time.RFC3339)))
	s.listen("--app", "shop", "--forward-to", local.URL, "--count", "1").exits(exit.OK, "no live upstreams", "Waiting for the handler behind", "consumers seek "+s.app.ID+" ep_", "is scheduled for")
}

func TestRelaySaysThatItsConsumerWasMoved(t *testing.T) {
	s, local := serve(t), startLocal(t, nil)
	r := s.listen("--app", "shop", "--consumer", "ann", "--forward-to", local.URL).prints("starts with the next message")
	r.prints(s.app.Send("order.paid").ID)
	svixuser.WaitFor(t, "the commit", func() bool {
		return request(s.app, "GET", "/polling-endpoint/listen/consumer", "").Objects("data")[0].Object["waiting"] == 0.0
	})
	request(s.app, "POST", "/poller/listen/consumer/ann/seek", `{"after":"2020-01-01T00:00:00Z"}`)
	s.app.Send("order.paid")
	r.prints("has moved the consumer ann back").stop()
}

func TestRelaySkipsFailingMessageAndReplaysIt(t *testing.T) {
	s := serve(t)
	var failing atomic.Value
	local := startLocal(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Svix-Id") == failing.Load() {
			http.Redirect(w, r, "/other", http.StatusTemporaryRedirect)
		}
	})
	s.listen("--app", "shop", "--print-secret").secret()
	bad, good := s.app.Send("order.paid"), s.app.Send("order.paid")
	failing.Store(bad.ID)
	r := s.listen("--app", "shop", "--forward-to", local.URL, "--count", "2").exits(exit.Failed, "307 Temporary Redirect", "attempt 3", "It redirects to /other")
	local.wantMessages(t, bad, bad, bad, good)

	again := strings.Fields(regexp.MustCompile(`replay it: harepost listen (.*)`).FindStringSubmatch(r.output())[1])
	again = append(again, "--api-key", s.org.Token)
	startRelay(t, again...).exits(exit.Failed, "307")
	failing.Store("")
	startRelay(t, again...).exits(exit.OK, "200 OK")
	local.wantMessages(t, bad, bad)
	request(s.app, "GET", "/polling-endpoint/listen/consumer", "").Objects("data")[0].Has(`{"waiting":0}`)
}

// A gate closes new connections until it is opened, as the port of a restarting container does.
type gate struct {
	net.Listener
	isOpen atomic.Bool
}

func (g *gate) Accept() (net.Conn, error) {
	for {
		conn, err := g.Listener.Accept()
		if err != nil || g.isOpen.Load() {
			return conn, err
		}
		conn.Close()
	}
}

func TestRelayWaitsForBothServers(t *testing.T) {
	s, local, address := serve(t), newLocal(t, nil), harnesstest.Address(t)
	r := s.listen("--app", "shop", "--forward-to", address, "--count", "2").prints("Forwarding to")
	a := s.app.Send("order.paid")
	r.prints("Waiting for " + address)
	must.Equal(t, "attempts", r.stdout.String(), "")

	ln, err := net.Listen("tcp", address)
	must.NoError(t, err)
	local.Listener.Close()
	local.Listener = ln
	local.Start()
	r.prints(a.ID)
	s.stop()
	r.prints("Waiting for the server")
	s.start()
	b := s.app.Send("order.paid")
	r.exits(exit.OK, "The server responds again")
	local.wantMessages(t, a, b)
	must.Equal(t, "lines about the local server", strings.Count(r.output(), "Waiting for "+address), 1)
}

func TestProbeSeesThroughPortThatClosesConnections(t *testing.T) {
	t.Parallel()
	local := newLocal(t, nil)
	g := &gate{Listener: local.Listener}
	local.Listener = g
	local.Start()
	f, err := newLocalForwarder(local.URL, false)
	must.NoError(t, err)
	cmdtest.Eventually(t, "closes new connections", func() string { return fmt.Sprint(f.probe(t.Context())) })
	g.isOpen.Store(true)
	must.NoError(t, f.probe(t.Context()))
	local.wantMessages(t)
}

func TestRelayReportsAndOutlastsTroubleAtTheServer(t *testing.T) {
	s, local := serve(t), startLocal(t, nil)
	s.listen("--app", "shop", "--print-secret").secret()
	a, b := s.app.Send("order.paid"), s.app.Send("order.paid")

	type canned struct {
		status     int
		body, head string
	}
	var mu sync.Mutex
	script := map[string][]canned{
		"GET": {
			{429, `{"detail":"slow\u001b[2J down"}`, "Retry-After"}, {200, "<html>Sign in", ""},
			{200, `{"data":[{"id":"msg_\u001b[2J","offset":1,"expired":true}],"missed":7}`, ""},
		},
		"POST": {{204, "", "X-Request-Id"}, {422, `{"detail":"unknown offset"}`, "X-Request-Id"}},
	}
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.address})
	forward.Transport = transport
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		next := script[r.Method]
		if len(next) == 0 || !strings.Contains(r.URL.Path, "/consumer/") {
			forward.ServeHTTP(w, r)
			return
		}
		if script[r.Method] = next[1:]; next[0].head != "" {
			w.Header().Set(next[0].head, "1")
		}
		w.WriteHeader(next[0].status)
		io.WriteString(w, next[0].body)
	}))
	defer front.Close()

	began := time.Now()
	r := startRelay(t, "--url", front.URL, "--api-key", s.org.Token, "--app", "shop", "--forward-to", local.URL, "--count", "3")
	r.exits(exit.OK, `slow\x1b[2J down`, "Missed 7 messages", `Skipped msg_\x1b[2J`, "does not have "+a.ID)
	local.wantMessages(t, a, a, b)
	if took := time.Since(began); took < time.Second || strings.Contains(r.output(), "\x1b") {
		t.Errorf("after %s, want Retry-After's second and no escape character:\n%q", took, r.output())
	}
}

func TestRelayRunsWithEachToken(t *testing.T) {
	s, local := serve(t), startLocal(t, nil)
	early := s.app.Send("order.paid")
	access := s.org.Post("/auth/app-portal-access/shop", "{}").Is(200)
	secret := startRelay(t, "--token", access.Text("url"), "--print-secret").secret()
	auto := request(s.org, "GET", "/auth/app/shop/poller/listen/token", "").Text("autoConfigToken")
	var last svixuser.Resource
	for _, flags := range [][]string{{access.Text("url")}, {access.Text("token"), "--url", "http://" + s.address}, {auto}} {
		flags = append([]string{"--forward-to", local.URL, "--token"}, flags...)
		last = s.app.Send("order.paid")
		startRelay(t, append(flags, "--count", "1")...).exits(exit.OK, secret)
		wantStandardSignature(t, secret, local.take()[0])
		startRelay(t, append(flags, "--replay", last.ID)...).exits(exit.OK)
		local.wantMessages(t, last)
	}
	startRelay(t, "--token", auto, "--forward-to", local.URL, "--replay", early.ID).exits(exit.NotFound, "its token reads nothing else")
	startRelay(t, "--token", auto, "--forward-to", local.URL, "--since", "1h", "--count", "3").exits(exit.OK, "no message from before", last.ID)
	startRelay(t, "--token", access.Text("url"), "--forward-to", local.URL, "--since", "1h", "--count", "1").exits(exit.OK, early.ID)

	viewer := s.app.CustomerToken(`"capabilities":["ViewBase"]`)
	startRelay(t, "--token", viewer, "--url", "http://"+s.address, "--print-secret").exits(exit.NotAllowed, "must be allowed")
	s.app.Delete("/endpoint/listen").Is(204)
	startRelay(t, "--token", auto, "--print-secret").exits(exit.NotAllowed, "its endpoint was deleted")
}

// startCurtTLS returns the address of a TLS server that, like Node's, only closes a plain connection.
func startCurtTLS(t *testing.T, config *tls.Config) string {
	ln, err := tls.Listen("tcp", "127.0.0.1:0", config)
	must.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			_ = conn.(*tls.Conn).Handshake()
			conn.Close()
		}
	}()
	return ln.Addr().String()
}

func TestRelayEndsWithClearErrors(t *testing.T) {
	s, local := serve(t), newLocal(t, nil)
	startRelay(t, "--url", "http://"+s.address, "--app", "shop", "--print-secret", "--api-key", "hp_live_wrong").exits(exit.NotAllowed, "HAREPOST_API_KEY")
	s.listen("--app", "shpo", "--print-secret").exits(exit.NotFound, "shpo")
	s.listen("--inbox", "shop", "--print-secret").exits(exit.NotFound, "inboxes list")
	startRelay(t, "--api-key", s.org.Token, "--app", "shop", "--print-secret", "--url", cmdtest.RefusingURL()).exits(exit.Temporary, "is a server running")
	s.org.NewApp(`"uid":"taken"`).NewEndpoint(startLocal(t, nil).URL, `"uid":"listen"`)
	s.listen("--app", "taken", "--print-secret").exits(exit.Conflict, "has a URL")

	s.listen("--app", "shop", "--print-secret").secret()
	m := s.app.Send("order.paid")
	local.StartTLS()
	s.listen("--app", "shop", "--forward-to", local.URL).exits(exit.Usage, "--skip-verify")
	s.listen("--app", "shop", "--forward-to", "https://"+startLocal(t, nil).Listener.Addr().String()).exits(exit.Usage, "does not use TLS")
	s.listen("--app", "shop", "--forward-to", startCurtTLS(t, local.TLS)).exits(exit.Usage, "begin --forward-to with https://")
	r := s.listen("--app", "shop", "--forward-to", local.URL, "--skip-verify").prints(m.ID)
	s.app.Delete("/endpoint/listen").Is(204)
	s.stop() // ends the poll that waits
	s.start()
	r.exits(exit.NotFound, "was deleted")
}

func TestRelayRefusesWrongFlags(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"--forward-to 3000":                            "--app, --inbox or --token",
		"--app a":                                      "--forward-to localhost",
		"--app= --forward-to 3000":                     "--app must not be empty",
		"--app a --inbox b --forward-to 3000":          "cannot be combined",
		"--app a --forward http://localhost:3000":      "use --forward-to",
		"--app a --forward-to 3000 --status 500":       "--status is for requests",
		"--events a":                                   "--events is for a server's messages",
		"--app a --forward-to 3000 --events a.*":       "is no event type",
		"--app a --forward-to 3000 --consumer a/b":     "--consumer",
		"--app a --forward-to 3000 --since 2999-01-01": "in the future",
		"--app a --print-secret --since 1h":            "cannot be combined",
		"--app a --forward-to 70000":                   "from 1 to 65535",
		"--app a --forward-to ftp://localhost":         "is not like",
		"--app a --forward-to u:secret@localhost":      "no user name",
		"--print-secret --token auto_v1_secret":        "cut short",
		"--print-secret --token hp_poll_secret":        "auto_v1_",
		"--print-secret --token hp_live_secret":        "HAREPOST_API_KEY",
		"--print-secret --token a.secret.c":            "neither",
	} {
		out := startRelay(t, strings.Fields(args)...).exits(exit.Usage, want).output()
		if strings.Contains(out, "_secret") || strings.Contains(out, ":secret") {
			t.Errorf("%s: the error repeats a credential: %s", args, out)
		}
	}
}

func TestForwardToCompletesItsURL(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"3000": "http://localhost:3000", ":3000": "http://localhost:3000", "3000/hook": "http://localhost:3000/hook",
		"localhost:3000/hook?to=http://a": "http://localhost:3000/hook?to=http://a", "127.0.0.1:3000": "http://127.0.0.1:3000",
		"[::1]:3000": "http://[::1]:3000", "https://shop.test/hook": "https://shop.test/hook",
	} {
		f, err := newLocalForwarder(text, false)
		must.NoError(t, err)
		must.Equal(t, text, f.to.String(), want)
	}
}
