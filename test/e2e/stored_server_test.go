package e2e

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// A storedServer is a server on one data directory of release 0.2.0 or later, with the contents
// that expected.json.gz describes for all of these.
type storedServer struct {
	t      *testing.T
	w      *world
	now    time.Time
	killed bool

	APIKey        string `json:"api_key"`
	PortalToken   string `json:"portal_token"`
	PayloadsUntil int64  `json:"payloads_until"` // in Unix seconds
	Paused        []string
	Reads         []storedRequest
	Deliveries    map[string]map[string]any // by id
	Acknowledged  []string                  // ids of messages under load
}

// A storedRequest is a request, with the response of the release that wrote the data.
type storedRequest struct {
	Method   string // "": GET
	Path     string
	Key      string // "": the account's API key
	Send     json.RawMessage
	Status   int
	Body     any
	Timeless bool // see storedFanOut
}

// newStoredServer returns the part of the expectations that is not in expected.json.gz.
func newStoredServer(t *testing.T, name string) storedServer {
	return storedServer{t: t, now: time.Now(), killed: name == "killed"}
}

// startWithEvents starts the server on dir, with the flags that wrote the data of 0.7.0 to 0.10.0.
func (s *storedServer) startWithEvents(dir, keyFile, eventsAddress string, flags ...string) {
	flags = append(flags, "--data-dir", dir, "--encryption-key-file", keyFile, "--events-url", "http://"+eventsAddress+"/events",
		"--svix-retry-schedule", "10h,10h", "--svix-disable-after", "0s",
		"--retention-finished", "876000h", "--retention-dead", "876000h", "--retention-messages", "876000h")
	s.w = startWorld(s.t, flags...)
	must.NoError(s.t, s.w.server.Ready(cmdtest.Context(s.t)))
}

// An age says whether something with a limited life has expired.
type age int

const (
	live     age = iota
	expiring     // it may expire during the test, so either result is right
	expired
)

func (s *storedServer) ageAt(end time.Time) age {
	const margin = 15 * time.Minute
	switch {
	case s.now.Before(end.Add(-margin)):
		return live
	case s.now.Before(end.Add(margin)):
		return expiring
	}
	return expired
}

func (s *storedServer) payloadAge() age { return s.ageAt(time.Unix(s.PayloadsUntil, 0)) }

// tokenAge returns the age of a JWT. Other keys do not expire.
func (s *storedServer) tokenAge(token string) age {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return live
	}
	var claims struct{ Exp int64 }
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	must.NoError(s.t, err)
	must.NoError(s.t, json.Unmarshal(text, &claims))
	return s.ageAt(time.Unix(claims.Exp, 0))
}

// call makes a request with the account's API key.
func (s *storedServer) call(method, path, body string, status int) map[string]any {
	s.t.Helper()
	return exchangeJSON(s.t, s.w, method, path, s.APIKey, body, status)
}

func (s *storedServer) get(path string) map[string]any {
	s.t.Helper()
	return s.call(http.MethodGet, path, "", http.StatusOK)
}

// send makes a stored request.
func (s *storedServer) send(r storedRequest) (status int, body []byte) {
	s.t.Helper()
	resp, body, err := exchange(s.t.Context(), s.w.client, cmp.Or(r.Method, http.MethodGet), s.w.server.URL+r.Path, cmp.Or(r.Key, s.APIKey), string(r.Send), jsonContent)
	must.NoError(s.t, err)
	return resp.StatusCode, body
}

// mustSend makes a request that must succeed.
func (s *storedServer) mustSend(r storedRequest) {
	s.t.Helper()
	if status, body := s.send(r); status >= 300 {
		s.t.Fatalf("%s %s: %d %s", r.Method, r.Path, status, body)
	}
}

// reread repeats a stored request, and checks its status. If that is 200, it returns the body, and
// ages the payloads in r.Body.
func (s *storedServer) reread(r storedRequest, payloads age) (got any, ok bool) {
	s.t.Helper()
	switch s.tokenAge(r.Key) {
	case expiring:
		return nil, false
	case expired:
		r.Status = http.StatusUnauthorized
	}
	status, body := s.send(r)
	if err := strictJSON(body, &got); err != nil || status != r.Status {
		s.t.Fatalf("%s: %d, want %d: %v\n%s\n%s", r.Path, status, r.Status, err, body, s.w.server.logs())
	}
	if strings.HasPrefix(r.Path, "/api/v1/") {
		agePayloads(r.Body, payloads)
	}
	if status == http.StatusOK && (strings.HasSuffix(r.Path, "/oauth") || strings.HasSuffix(r.Path, "/mtls")) {
		got = got.(map[string]any)["config"] // releases before 0.12.0 returned only this part
	}
	return got, status == http.StatusOK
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
		if a != live {
			delete(stored, "request") // what a script has made of the payload
		}
		switch payload, _ := stored["payload"].(map[string]any); {
		case len(payload) == 0: // not a message, or one without content
		case a == expiring:
			delete(stored, "payload")
		case a == expired:
			stored["payload"] = map[string]any{"expired": true}
		}
	}
}

// compareAccount checks what the stored requests do not show.
func (s *storedServer) compareAccount() {
	s.reread(storedRequest{Path: "/api/v1/app/shop-17/endpoint", Key: s.PortalToken, Status: http.StatusOK}, live)
	for _, id := range s.Acknowledged {
		s.wantPending("/api/v1/app/load/msg/" + id)
		path := "/v1/deliveries?label=" + id
		wantUnchanged(s.t, path, []any{map[string]any{"status": "queued"}}, s.get(path)["data"])
	}
	must.Equal(s.t, "the paused destinations", (&tenant{w: s.w, key: s.APIKey}).paused(s.t), s.Paused)
	s.call(http.MethodPost, "/api/v1/app/shop-17/msg", `{"eventType":"order.paid","eventId":"order-0","payload":{}}`, http.StatusConflict)
}

// wantPending checks that a message waits at its first endpoint, which is paused.
func (s *storedServer) wantPending(message string) {
	path := message + "/endpoint?limit=1"
	wantUnchanged(s.t, path, []any{map[string]any{"statusText": "pending", "waitingFor": "paused"}}, s.get(path)["data"])
}

// listDeliveries returns the ids of the account's deliveries that pass a filter.
func (s *storedServer) listDeliveries(filter url.Values) []string {
	filter.Set("limit", "100")
	return (&tenant{w: s.w, key: s.APIKey}).list(s.t, filter, nothingBetween)
}

// compareDeliveries checks that the listed deliveries are the stored ones, and reads each.
func (s *storedServer) compareDeliveries(listed []string) {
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
		if _, counted := stored["attempts"].(float64); counted { // by release 0.2.0
			got["attempts"] = float64(len(got["attempts"].([]any)))
		}
		wantUnchanged(s.t, path, stored, got)
	}
}

// wantDelivery compares a delivery with the response of the release.
func (s *storedServer) wantDelivery(id, key string, stored map[string]any) {
	s.t.Helper()
	delete(stored, "waiting_for") // it depends on the date
	delete(stored, "held_by")
	path := "/v1/deliveries/" + id + "?include=payload"
	wantUnchanged(s.t, path, stored, fetchJSON(s.t, s.w, path, key))
}

// exhaust runs a delivery until it is a dead letter, and returns whether each attempt was manual.
func (s *storedServer) exhaust(id string) (manual []bool) {
	var delivery map[string]any
	until(s.t, id+" is a dead letter", func() (bool, string) {
		s.runNow(id, s.APIKey)
		delivery = s.get("/v1/deliveries/" + id)
		return delivery["status"] == "dead_letter", fmt.Sprint(delivery)
	})
	for _, attempt := range delivery["attempts"].([]any) {
		manual = append(manual, attempt.(map[string]any)["manual"] == true)
	}
	return manual
}

func (s *storedServer) resume(destination, key string) {
	s.mustSend(storedRequest{Method: http.MethodPost, Path: "/v1/destinations/" + url.PathEscape(destination) + "/resume", Key: key})
}

// runNow brings a delivery's next attempt forward. It ignores a refusal, because the delivery may
// be in flight or have ended.
func (s *storedServer) runNow(id, key string) {
	s.send(storedRequest{Method: http.MethodPost, Path: "/v1/deliveries/" + id + "/run", Key: key})
}
