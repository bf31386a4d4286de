package e2e

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/client/webhook"
)

// release020 holds data written by release 0.2.0; its README.md says how that ages.
const release020 = "testdata/release-0.2.0"

// Data directories and a backup with fan-out open without loss. The server responds like the release
// that wrote them, also after a restart. Waiting messages arrive with the stored secret and headers,
// and old ones can be resent.
func TestServerOpensDataOfRelease020(t *testing.T) {
	t.Parallel()
	forEachStored(t, release020, func(t *testing.T, name, dir string, flags ...string) {
		s := &storedFanOut{t: t, now: time.Now(), killed: name == "killed"}
		readExpected(t, release020, name, s)
		if len(s.Reads) < 80 || len(s.Deliveries) == 0 || len(s.Held.Messages) == 0 || len(s.Timeless) == 0 || s.killed && len(s.Acknowledged) == 0 {
			t.Fatalf("the expectations for %s are incomplete", name)
		}
		address, requests := startStoredTarget(t)
		s.w = startWorld(t, slices.Concat(storedFlags(t, address), flags, []string{"--data-dir", dir})...)
		s.compare()
		s.w.server.stop()
		s.w.server.start()
		s.compare()
		s.use("http://"+address+storedPort+"/", requests)
		s.w.server.stop()
	})
}

// storedFlags returns the flags to open the data with. The server may reach only the test's receiver
// and name server, not the ports of the run that wrote the data.
func storedFlags(t *testing.T, receiver string) (flags []string) {
	var adminToken string
	readExpected(t, release020, "open_with", &flags)
	readExpected(t, release020, "admin_token", &adminToken)
	flags[slices.Index(flags, "--egress-allow")+1] = receiver + "/32"
	i := slices.Index(flags, "--dns-resolver")
	return append(slices.Delete(flags, i, i+2), "--admin-token", adminToken)
}

// A storedFanOut is a server on one data directory, with the contents that expected.json describes.
type storedFanOut struct {
	t      *testing.T
	w      *world
	now    time.Time
	killed bool

	APIKey        string `json:"api_key"`
	PortalToken   string `json:"portal_token"`
	PayloadsUntil int64  `json:"payloads_until"` // in Unix seconds
	Paused        []string
	Reads         []storedRead
	Deliveries    map[string]any    // by id
	Acknowledged  []string          // ids of messages under load
	Timeless      map[string]string // payloads by id, of the messages that are dated 2056

	// Held is a paused endpoint with waiting messages.
	Held struct {
		ID, Secret string
		Headers    map[string]string
		Messages   map[string]string // payloads by id
	}
}

// A storedRead is a GET request with the response of the release that wrote the data.
type storedRead struct {
	Path     string
	Key      string // "": the account's API key
	Status   int
	Body     map[string]any
	Timeless bool
}

// An age says whether something with a limited life has expired.
type age int

const (
	live     age = iota
	expiring     // it may expire during the test, so either result is right
	expired
)

func (s *storedFanOut) ageAt(end time.Time) age {
	const margin = 15 * time.Minute
	switch {
	case s.now.Before(end.Add(-margin)):
		return live
	case s.now.Before(end.Add(margin)):
		return expiring
	}
	return expired
}

// payloadAge returns the age of the ordinary payloads, or of the timeless ones.
func (s *storedFanOut) payloadAge(timeless bool) age {
	if !timeless {
		return s.ageAt(time.Unix(s.PayloadsUntil, 0))
	}
	read := s.Reads[slices.IndexFunc(s.Reads, func(r storedRead) bool { return r.Timeless })]
	created, err := time.Parse(time.RFC3339, read.Body["timestamp"].(string))
	if err != nil {
		s.t.Fatal(err)
	}
	return s.ageAt(created.Add(90 * 24 * time.Hour))
}

// tokenAge returns the age of a JWT. Other keys do not expire.
func (s *storedFanOut) tokenAge(token string) age {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return live
	}
	var claims struct{ Exp int64 }
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err == nil {
		err = json.Unmarshal(text, &claims)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return s.ageAt(time.Unix(claims.Exp, 0))
}

// call makes a request with the account's API key.
func (s *storedFanOut) call(method, path, body string, status int) map[string]any {
	s.t.Helper()
	return exchangeJSON(s.t, s.w, method, path, s.APIKey, body, status)
}

func (s *storedFanOut) get(path string) map[string]any {
	s.t.Helper()
	return s.call(http.MethodGet, path, "", http.StatusOK)
}

// compare fails the test if the server's responses differ from the stored data.
func (s *storedFanOut) compare() {
	for _, r := range s.Reads {
		s.compareRead(r)
	}
	s.compareRead(storedRead{Path: "/api/v1/app/shop-17/endpoint", Key: s.PortalToken, Status: http.StatusOK})
	s.compareDeliveries()
	s.compareWaiting()
	for _, id := range s.Acknowledged {
		s.wantPending("/api/v1/app/load/msg/" + id)
		path := "/v1/deliveries?label=" + id
		wantUnchanged(s.t, path, []any{map[string]any{"status": "queued"}}, s.get(path)["data"])
	}
	if paused := (&tenant{w: s.w, key: s.APIKey}).paused(s.t); !slices.Equal(paused, s.Paused) {
		s.t.Fatalf("paused destinations %q, want %q", paused, s.Paused)
	}
	s.call(http.MethodPost, "/api/v1/app/shop-17/msg", `{"eventType":"order.paid","eventId":"order-0","payload":{}}`, http.StatusConflict)
}

// compareWaiting checks that the messages of the paused endpoint are listed as pending.
func (s *storedFanOut) compareWaiting() {
	const path = "/api/v1/app/waiting/endpoint/held/msg?status=1&limit=250&before="
	var listed []string
	// A page covers 90 days, so ask for those before the payloads expire.
	for _, item := range s.get(path + time.Unix(s.PayloadsUntil, 0).Add(-time.Hour).UTC().Format(time.RFC3339))["data"].([]any) {
		listed = append(listed, item.(map[string]any)["id"].(string))
	}
	queued := s.get("/v1/deliveries?status=queued&destination=flow:" + s.Held.ID)["data"].([]any)
	for id := range s.Held.Messages {
		if !slices.Contains(listed, id) || len(listed) != len(queued) {
			s.t.Fatalf("the pending messages are %q, want %d, among them %s", listed, len(queued), id)
		}
		s.wantPending("/api/v1/app/waiting/msg/" + id)
	}
}

// wantPending checks that a message waits at its first endpoint, which is paused.
func (s *storedFanOut) wantPending(message string) {
	path := message + "/endpoint?limit=1"
	wantUnchanged(s.t, path, []any{map[string]any{"statusText": "pending", "waitingFor": "paused"}}, s.get(path)["data"])
}

func (s *storedFanOut) compareRead(r storedRead) {
	if r.Key == "" {
		r.Key = s.APIKey
	}
	switch s.tokenAge(r.Key) {
	case expiring:
		return
	case expired:
		r.Status = http.StatusUnauthorized
	}
	got := exchangeJSON(s.t, s.w, http.MethodGet, r.Path, r.Key, "", r.Status)
	if r.Status == http.StatusOK {
		agePayloads(r.Body, s.payloadAge(r.Timeless))
		wantUnchanged(s.t, r.Path, r.Body, withoutWaiting(r, got))
	}
}

// agePayloads changes the payloads in a stored response to what the server must return by now.
func agePayloads(stored any, a age) {
	switch stored := stored.(type) {
	case []any:
		for _, item := range stored {
			agePayloads(item, a)
		}
	case map[string]any:
		agePayloads(stored["data"], a)
		switch payload, _ := stored["payload"].(map[string]any); {
		case len(payload) == 0: // not a message, or one without content
		case a == expiring:
			delete(stored, "payload")
		case a == expired:
			stored["payload"] = map[string]any{"expired": true}
		}
	}
}

var progressList = regexp.MustCompile(`/endpoint/[^/]+/msg$|/msg/[^/]+/endpoint$`)

// withoutWaiting removes from a response the messages that wait for their first attempt. Release
// 0.2.0 does not show them, so compareWaiting checks them instead.
func withoutWaiting(stored storedRead, got map[string]any) map[string]any {
	path, _, _ := strings.Cut(stored.Path, "?")
	if strings.HasSuffix(path, "/stats") {
		for _, name := range []string{"pending", "sending"} {
			if count, ok := got[name].(float64); ok {
				got[name] = min(count, stored.Body[name].(float64))
			}
		}
	}
	if items, ok := got["data"].([]any); ok && progressList.MatchString(path) {
		field := func(item any, name string) any { return item.(map[string]any)[name] }
		kept := slices.DeleteFunc(items, func(item any) bool {
			known := slices.ContainsFunc(stored.Body["data"].([]any), func(old any) bool { return field(old, "id") == field(item, "id") })
			const success = 0.0
			return !known && field(item, "status") != success
		})
		if len(kept) < len(items) { // the iterators may then differ too
			got = maps.Clone(stored.Body)
			got["data"] = kept
		}
	}
	return got
}

func (s *storedFanOut) compareDeliveries() {
	listed := (&tenant{w: s.w, key: s.APIKey}).list(s.t, url.Values{"limit": {"100"}}, nothingBetween)
	// After the kill there are also the deliveries of the load, and any whose 202 was lost.
	if want := len(s.Deliveries) + len(s.Acknowledged); len(listed) < want || !s.killed && len(listed) > want {
		s.t.Fatalf("%d deliveries are listed, not the %d that are stored", len(listed), want)
	}
	for id, stored := range s.Deliveries {
		if !slices.Contains(listed, id) {
			s.t.Fatalf("delivery %s is not listed", id)
		}
		path := "/v1/deliveries/" + id + "?include=payload"
		got := s.get(path)
		got["attempts"] = float64(len(got["attempts"].([]any)))
		wantUnchanged(s.t, path, stored, got)
	}
}

// use points two stored endpoints at the receiver. It resumes one, sends it a new message, and resends
// old messages to the other.
func (s *storedFanOut) use(receiver string, requests *sync.Map) {
	const app = "/api/v1/app/"
	for _, endpoint := range []string{"waiting/endpoint/held", "timeless/endpoint/ok"} {
		s.call(http.MethodPatch, app+endpoint, fmt.Sprintf(`{"url":%q}`, receiver), http.StatusOK)
	}
	arrival := func(id, payload string) inboxRequest {
		until(s.t, "message "+id+" arrives", func() (bool, string) {
			_, arrived := requests.Load(id)
			return arrived, s.w.server.logs()
		})
		value, _ := requests.Load(id)
		got := value.(inboxRequest)
		if string(got.body) != payload {
			s.t.Errorf("message %s arrived with the body %.200q, want %.200q", id, got.body, payload)
		}
		return got
	}

	s.call(http.MethodPost, "/v1/destinations/flow:"+s.Held.ID+"/resume", "", http.StatusOK)
	created := s.call(http.MethodPost, app+"waiting/msg", `{"eventType":"order.paid","payload":{}}`, http.StatusAccepted)
	held := map[string]string{created["id"].(string): "{}"}
	if s.payloadAge(false) == live {
		maps.Copy(held, s.Held.Messages)
	}
	for id, payload := range held {
		got := arrival(id, payload)
		signatures := strings.Fields(got.header.Get("Webhook-Signature"))
		if err := webhook.VerifyStandard(got.header, got.body, []string{s.Held.Secret}, time.Minute, time.Now()); err != nil || len(signatures) != 1 {
			s.t.Errorf("message %s has the signatures %q, want one by the stored secret: %v", id, signatures, err)
		}
		for name, value := range s.Held.Headers {
			if got.header.Get(name) != value {
				s.t.Errorf("message %s has the header %s: %q, want %q", id, name, got.header.Get(name), value)
			}
		}
	}

	if s.payloadAge(true) != live {
		return
	}
	for id, payload := range s.Timeless {
		s.call(http.MethodPost, app+"timeless/msg/"+id+"/endpoint/ok/resend", "", http.StatusAccepted)
		arrival(id, payload)
	}
}
