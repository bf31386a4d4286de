package e2e

import (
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
		s := &storedFanOut{storedServer: newStoredServer(t, name)}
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

// A storedFanOut is a server on one data directory of release 0.2.0.
type storedFanOut struct {
	storedServer
	Timeless map[string]string // payloads by id, of the messages that are dated 2056

	// Held is a paused endpoint with waiting messages.
	Held struct {
		ID, Secret string
		Headers    map[string]string
		Messages   map[string]string // payloads by id
	}
}

// timelessAge returns the age of the payloads in Timeless.
func (s *storedFanOut) timelessAge() age {
	read := s.Reads[slices.IndexFunc(s.Reads, func(r storedRequest) bool { return r.Timeless })]
	created, err := time.Parse(time.RFC3339, read.Body.(map[string]any)["timestamp"].(string))
	if err != nil {
		s.t.Fatal(err)
	}
	return s.ageAt(created.Add(90 * 24 * time.Hour))
}

// compare fails the test if the server's responses differ from the stored data.
func (s *storedFanOut) compare() {
	for _, r := range s.Reads {
		payloads := s.payloadAge()
		if r.Timeless {
			payloads = s.timelessAge()
		}
		if got, ok := s.reread(r, payloads); ok {
			wantUnchanged(s.t, r.Path, r.Body, withoutWaiting(r.Path, r.Body.(map[string]any), got.(map[string]any)))
		}
	}
	s.compareDeliveries(s.listDeliveries(url.Values{}))
	s.compareWaiting()
	s.compareAccount()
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

var progressList = regexp.MustCompile(`/endpoint/[^/]+/msg$|/msg/[^/]+/endpoint$`)

// withoutWaiting removes from a response the messages that wait for their first attempt. Release
// 0.2.0 does not show them, so compareWaiting checks them instead.
func withoutWaiting(path string, stored, got map[string]any) map[string]any {
	path, _, _ = strings.Cut(path, "?")
	if strings.HasSuffix(path, "/stats") {
		for _, name := range []string{"pending", "sending"} {
			if count, ok := got[name].(float64); ok {
				got[name] = min(count, stored[name].(float64))
			}
		}
	}
	if items, ok := got["data"].([]any); ok && progressList.MatchString(path) {
		field := func(item any, name string) any { return item.(map[string]any)[name] }
		kept := slices.DeleteFunc(items, func(item any) bool {
			known := slices.ContainsFunc(stored["data"].([]any), func(old any) bool { return field(old, "id") == field(item, "id") })
			const success = 0.0
			return !known && field(item, "status") != success
		})
		if len(kept) < len(items) { // the iterators may then differ too
			got = maps.Clone(stored)
			got["data"] = kept
		}
	}
	return got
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
	if s.payloadAge() == live {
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

	if s.timelessAge() != live {
		return
	}
	for id, payload := range s.Timeless {
		s.call(http.MethodPost, app+"timeless/msg/"+id+"/endpoint/ok/resend", "", http.StatusAccepted)
		arrival(id, payload)
	}
}
