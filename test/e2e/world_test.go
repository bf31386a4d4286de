package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/api/apitest"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/svixuser"
)

const worldAdminToken = "admin-token-of-the-tests"

// A world is a server process with its environment on loopback: a name server, a certificate
// authority, and the targets started by [world.inbox] and [world.target].
type world struct {
	t      testing.TB
	names  *harness.NameServer
	ca     *cmdtest.Authority
	server *serverProcess
	client *http.Client
}

// startWorld starts the server. Flags are added to those for the name server and the
// authority.
func startWorld(t testing.TB, flags ...string) *world {
	t.Helper()
	w := &world{t: t, names: harnesstest.NameServer(t), ca: cmdtest.NewAuthority(t)}
	flags = append([]string{
		"--admin-token", worldAdminToken,
		"--egress-ca", cmdtest.TempFile(t, string(w.ca.PEM)),
		"--dns-resolver", w.names.Addr(),
	}, flags...)
	if !slices.Contains(flags, "--egress-allow") {
		flags = append(flags, "--egress-allow", "127.0.0.0/8")
	}
	if !slices.Contains(flags, "--restrict-endpoints") {
		flags = append(flags, svixuser.OwnEndpoints)
	}
	w.client, w.server = newAPIClient(t), startServer(t, flags...)
	return w
}

// setDNS replaces name's records of one type, such as "A" or "TXT".
func (w *world) setDNS(name, rrtype string, values ...string) {
	w.t.Helper()
	if err := w.names.SetType(name, rrtype, values...); err != nil {
		w.t.Fatal(err)
	}
}

// newAPIClient returns a client with connections of its own, which are closed with the test.
func newAPIClient(t testing.TB) *http.Client {
	transport := &http.Transport{MaxIdleConnsPerHost: 64}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: cmdtest.Timeout}
}

// A reply is a response of the API.
type reply struct {
	t      testing.TB
	what   string
	status int
	header http.Header
	body   []byte
}

// call makes one API request. headers are "Name: value".
func (w *world) call(t testing.TB, method, path, key, body string, headers ...string) reply {
	t.Helper()
	r, err := w.try(t, method, path, key, body, headers...)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	return r
}

// try is like call but returns an error, for a server that may not be running.
func (w *world) try(t testing.TB, method, path, key, body string, headers ...string) (reply, error) {
	resp, text, err := exchange(t.Context(), w.client, method, w.server.URL+path, key, body, append([]string{jsonContent}, headers...)...)
	if err != nil {
		return reply{}, err
	}
	checkDocumented(t, method, path, resp, text)
	return reply{t, method + " " + path, resp.StatusCode, resp.Header, text}, nil
}

// Headers for exchange.
const (
	jsonContent  = "Content-Type: application/json"
	linesContent = "Content-Type: application/x-ndjson"
)

// closingClient keeps no connection, which would outlive the test or a restart of the server.
var closingClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// exchange makes one request and reads its response. key may be empty; headers are "Name: value".
// If only the body cannot be read, it returns the response with the error.
func exchange(ctx context.Context, client *http.Client, method, url, key, body string, headers ...string) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	if key != "" {
		req.Header.Set("Authorization", "Bearer "+key)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp, text, err
}

var theDocument = sync.OnceValues(func() (*apitest.Checker, error) { return apitest.New(api.OpenAPI()) })

// checkDocumented checks a response against the OpenAPI document.
func checkDocumented(t testing.TB, method, path string, resp *http.Response, body []byte) {
	t.Helper()
	c, err := theDocument()
	if err != nil {
		t.Fatal(err)
	}
	header := resp.Header.Clone()
	header.Del(repeatedHeader) // the server has not sent it
	if err := c.Check(method, path, resp.StatusCode, header, body); err != nil {
		t.Error(err)
	}
}

// want checks the status, and that the body is one JSON object, which it returns.
func (r reply) want(status int) map[string]any {
	r.t.Helper()
	if r.status != status {
		r.t.Fatalf("%s: %d %s; want %d", r.what, r.status, r.body, status)
	}
	if got := r.header.Get("Content-Type"); got != "application/json" {
		r.t.Errorf("%s: Content-Type %q", r.what, got)
	}
	var object map[string]any
	if err := strictJSON(r.body, &object); err != nil {
		r.t.Fatalf("%s: %v in %s", r.what, err, r.body)
	}
	return object
}

// refused checks an error response's status and fields, and that it contains the given words.
func (r reply) refused(status int, words ...string) map[string]any {
	r.t.Helper()
	object := r.want(status)
	if text, _ := object["error"].(string); text == "" {
		r.t.Errorf("%s: no error in %s", r.what, r.body)
	}
	if detail, has := object["detail"]; has {
		if text, _ := detail.(string); text == "" {
			r.t.Errorf("%s: detail is %v", r.what, detail)
		}
	}
	for _, word := range words {
		if !bytes.Contains(r.body, []byte(word)) {
			r.t.Errorf("%s: %s; want %q in it", r.what, r.body, word)
		}
	}
	return object
}

// strictJSON decodes one JSON value and rejects trailing data.
func strictJSON(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	if err := d.Decode(into); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("more text follows the value")
	}
	return nil
}

// wantKeys checks that an object has exactly these members.
func wantKeys(t testing.TB, what string, object map[string]any, keys ...string) {
	t.Helper()
	got := slices.Sorted(maps.Keys(object))
	slices.Sort(keys)
	if !slices.Equal(got, keys) {
		t.Errorf("%s has the members %q, want %q", what, got, keys)
	}
}

// A tenant is an account with its first key.
type tenant struct {
	w      *world
	key    string
	secret string // whsec_...
}

// tenant creates an account.
func (w *world) tenant(t testing.TB, name string) *tenant {
	t.Helper()
	made := w.call(t, "POST", "/v1/accounts", worldAdminToken, `{"name":"`+name+`"}`).want(http.StatusCreated)
	return &tenant{w, made["api_key"].(string), made["signing_secret"].(string)}
}

// verified adds a domain to the account, publishes its challenge and verifies it.
func (c *tenant) verified(t testing.TB, domain string) *tenant {
	t.Helper()
	added := c.call(t, "POST", "/v1/domains", `{"domain":"`+domain+`"}`).want(http.StatusCreated)
	record := added["record"].(map[string]any)
	c.w.setDNS(record["name"].(string), "TXT", record["value"].(string))
	c.call(t, "POST", "/v1/domains/verify", `{"domain":"`+domain+`"}`).want(http.StatusOK)
	return c
}

func (c *tenant) call(t testing.TB, method, path, body string, headers ...string) reply {
	t.Helper()
	return c.w.call(t, method, path, c.key, body, headers...)
}

// post queues a delivery to target; fields are further members of the send, as JSON. The
// response must be a 202.
func (c *tenant) post(t testing.TB, target, fields string, headers ...string) map[string]any {
	t.Helper()
	return c.call(t, "POST", "/v1/send", sendBody(target, fields), headers...).want(http.StatusAccepted)
}

func sendBody(target, fields string) string {
	if fields != "" {
		fields = "," + fields
	}
	return `{"target":"` + target + `"` + fields + `}`
}

// queue is like post but returns only the id.
func (c *tenant) queue(t testing.TB, target, fields string) string {
	t.Helper()
	return c.post(t, target, fields)["queue_id"].(string)
}

// A history is the response to GET /v1/deliveries/ID.
type history struct {
	QueueID       string          `json:"queue_id"`
	Target        string          `json:"target"`
	Method        string          `json:"method"`
	Status        string          `json:"status"`
	LastStatus    *int            `json:"last_status"`
	CreatedAt     time.Time       `json:"created_at"`
	Attempts      []attemptRecord `json:"attempts"`
	Metadata      json.RawMessage `json:"metadata"`
	Labels        []string        `json:"labels"`
	MaxAttempts   int             `json:"max_attempts"`
	NextAttemptAt *time.Time      `json:"next_attempt_at"`
	BodyBytes     int             `json:"body_bytes"`

	text string // the whole body
}

type attemptRecord struct {
	Attempt       int        `json:"attempt"`
	Outcome       string     `json:"outcome"`
	HTTPStatus    *int       `json:"http_status"`
	LatencyMillis int        `json:"latency_ms"`
	Error         *string    `json:"error"`
	CreatedAt     time.Time  `json:"created_at"`
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	RemoteIP      *string    `json:"remote_ip"`
}

// lookup reads a delivery.
func (c *tenant) lookup(t testing.TB, id string) history {
	t.Helper()
	r := c.call(t, "GET", "/v1/deliveries/"+id, "")
	r.want(http.StatusOK)
	h := history{text: string(r.body)}
	if err := json.Unmarshal(r.body, &h); err != nil {
		t.Fatalf("%s: %v in %s", r.what, err, r.body)
	}
	return h
}

// lookupWhen reads a delivery until a condition holds.
func (c *tenant) lookupWhen(t testing.TB, id, what string, is func(history) bool) (h history) {
	t.Helper()
	until(t, "delivery "+id+" is "+what, func() (bool, string) {
		h = c.lookup(t, id)
		return is(h), h.text
	})
	return h
}

// final waits until a delivery has ended, and returns it.
func (c *tenant) final(t testing.TB, id string) history {
	t.Helper()
	return c.lookupWhen(t, id, "final", func(h history) bool {
		return h.Status != "queued" && h.Status != "retrying"
	})
}

// attempted waits until n attempts are recorded, and returns the delivery.
func (c *tenant) attempted(t testing.TB, id string, n int) history {
	t.Helper()
	return c.lookupWhen(t, id, "attempted", func(h history) bool { return len(h.Attempts) >= n })
}

// until waits until condition returns true. Its text describes the current state, for the
// error message.
func until(t testing.TB, what string, condition func() (bool, string)) {
	t.Helper()
	var text string
	if harness.Poll(cmdtest.Context(t), 10*time.Millisecond, func() (ok bool, _ error) {
		ok, text = condition()
		return ok, nil
	}) != nil {
		t.Fatalf("timed out after %s waiting until %s\n%s", cmdtest.Timeout, what, text)
	}
}

// race runs n calls of f concurrently, and returns when all have ended.
func race(n int, f func(i int)) {
	var all sync.WaitGroup
	start := make(chan struct{})
	for i := range n {
		all.Go(func() {
			<-start
			f(i)
		})
	}
	close(start)
	all.Wait()
}
