package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// release070 holds data written by release 0.7.0; its README.md says how that ages.
const release070 = "testdata/release-0.7.0"

// The addresses of the stored deliveries and of the stored operator events.
const (
	targetAddress070 = "127.0.0.1:18707"
	eventsAddress070 = "127.0.0.1:18708"
)

// Data directories and their backup target open with their manual attempts. After the destinations
// are resumed, the operator events arrive in order, and no manual attempt uses up a retry.
func TestServerOpensDataOfRelease070(t *testing.T) {
	t.Parallel()
	target := startFixedReceiver(t, targetAddress070, http.StatusInternalServerError)
	events := startFixedReceiver(t, eventsAddress070, http.StatusOK)
	for _, name := range []string{"clean", "killed", "backups"} {
		t.Run(name, func(t *testing.T) { // not parallel, because the servers share the receivers
			target.reset()
			events.reset()
			root := cmdtest.Extract(t, release070+"/data.tar.gz")
			dir := filepath.Join(root, name)
			user{t, nil}.prints("sound", exitOK, "check", dir)
			if name == "backups" {
				dir, _ = restoreStored(t, dir, "--copy")
			}
			s := open070(t, name, dir, filepath.Join(root, "keys"))
			s.checkReads()
			if name == "backups" {
				return // a copy delivers nothing
			}
			s.checkJob()
			s.checkEventOrder(events)
			s.checkRetries()
			for _, body := range target.received() {
				must.Equal(t, "a send has passed its failed head: "+body, strings.Contains(body, "behind"), false)
				must.Equal(t, "an unsubscribed message was sent: "+body, strings.Contains(body, "unsubscribed"), false)
			}
		})
	}
}

// A stored070 is a server on one data directory of release 0.7.0.
type stored070 struct {
	storedServer
	jobID  string
	events []map[string]any // oldest first
	parts  map[string]struct {
		IDs   map[string]string // of deliveries, by kind
		Flows []string
	}
}

// open070 starts a server on dir, with the flags that the release had.
func open070(t *testing.T, name, dir, keyFile string) *stored070 {
	s := &stored070{storedServer: newStoredServer(t, name)}
	readExpected(t, release070, "key", &s.APIKey)
	readExpected(t, release070, "payloads_expire", &s.PayloadsUntil)
	readExpected(t, release070, "reads", &s.Deliveries)
	readExpected(t, release070, "job", &s.jobID)
	readExpected(t, release070, "events", &s.events)
	readExpected(t, release070, "parts", &s.parts)
	must.Equal(t, "the stored deliveries, events and parts", []int{len(s.Deliveries), len(s.events), len(s.parts)}, []int{22, 3, 2})

	s.w = startWorld(t, "--data-dir", dir, "--encryption-key-file", keyFile, "--events-url", "http://"+eventsAddress070+"/events",
		"--svix-retry-schedule", "10h,10h", "--svix-disable-after", "0s",
		"--retention-finished", "876000h", "--retention-dead", "876000h", "--retention-messages", "876000h")
	must.NoError(t, s.w.server.Ready(cmdtest.Context(t)))
	return s
}

// checkReads compares each delivery and each operator event with the response of the release.
func (s *stored070) checkReads() {
	for id, stored := range s.Deliveries {
		if stored["message_id"] != nil && s.payloadAge() != live {
			if stored["status"] == "delivered" {
				stored = map[string]any{"attempts": stored["attempts"]}
			} else {
				stored = map[string]any{"queue_id": id}
			}
		}
		s.wantDelivery(id, s.APIKey, stored)
	}
	for _, stored := range s.events {
		s.wantDelivery(stored["queue_id"].(string), worldAdminToken, stored)
	}
}

func (s *stored070) wantDelivery(id, key string, stored map[string]any) {
	s.t.Helper()
	delete(stored, "waiting_for") // it depends on the date
	delete(stored, "held_by")
	path := "/v1/deliveries/" + id + "?include=payload"
	wantUnchanged(s.t, path, stored, fetchJSON(s.t, s.w, path, key))
}

// checkJob checks that the job that was running at the kill reaches all its deliveries.
func (s *stored070) checkJob() {
	path := "/v1/jobs/" + s.jobID
	var job map[string]any
	until(s.t, "the job is done", func() (bool, string) {
		job = s.get(path)
		return job["status"] == "done", fmt.Sprint(job)
	})
	wantUnchanged(s.t, path, map[string]any{"keep_retries": true}, job["change"])
	must.Equal(s.t, "the deliveries that the job has changed or skipped", job["done"].(float64)+job["skipped"].(float64), 8)
}

// checkEventOrder resumes the operator events, which must arrive in their stored order.
func (s *stored070) checkEventOrder(receiver *fixedReceiver) {
	s.resume("http://"+eventsAddress070, worldAdminToken)
	s.runNow(s.events[0]["queue_id"].(string), worldAdminToken)
	var arrived []int // indexes of s.events; the server also sends new events
	until(s.t, "the operator events have arrived", func() (bool, string) {
		arrived = nil
		for _, body := range receiver.received() {
			if i := slices.IndexFunc(s.events, func(event map[string]any) bool { return event["body"] == body }); i >= 0 {
				arrived = append(arrived, i)
			}
		}
		return len(arrived) >= len(s.events), fmt.Sprint(arrived)
	})
	must.Equal(s.t, "the order of the operator events", arrived, []int{0, 1, 2})
}

// checkRetries resumes the flows, and lets their deliveries fail until they are dead letters.
// Each delivery must get its three planned attempts beside the manual one.
func (s *stored070) checkRetries() {
	first, second := []bool{true, false, false, false}, []bool{false, true, false, false}
	wantManual := map[string][]bool{"refused": second, "head": second, "due": second, "delayed": first, "in-queue": first}
	if s.payloadAge() == live {
		wantManual["message-failed"], wantManual["message-due"] = second, second
	}
	for name, part := range s.parts {
		for _, flow := range part.Flows {
			s.resume(flow, s.APIKey)
		}
		for kind, want := range wantManual {
			must.Equal(s.t, "which attempts of "+name+"/"+kind+" are manual", s.exhaust(part.IDs[kind]), want)
		}
	}
}

// exhaust runs a delivery until it is a dead letter, and returns whether each attempt was manual.
func (s *stored070) exhaust(id string) (manual []bool) {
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

func (s *stored070) resume(destination, key string) {
	s.mustSend(storedRequest{Method: http.MethodPost, Path: "/v1/destinations/" + url.PathEscape(destination) + "/resume", Key: key})
}

// runNow brings a delivery's next attempt forward. It ignores a refusal, because the delivery may
// be in flight or have ended.
func (s *stored070) runNow(id, key string) {
	s.send(storedRequest{Method: http.MethodPost, Path: "/v1/deliveries/" + id + "/run", Key: key})
}

// A fixedReceiver records the bodies of the requests to an address that stored data names.
type fixedReceiver struct {
	mu     sync.Mutex
	bodies []string
}

// startFixedReceiver responds with status at address until the test ends. It waits for the
// address, which a concurrent run of the test may have.
func startFixedReceiver(t *testing.T, address string, status int) *fixedReceiver {
	var listener net.Listener
	var listenErr error
	if harness.Poll(cmdtest.Context(t), 100*time.Millisecond, func() (bool, error) {
		listener, listenErr = net.Listen("tcp", address)
		return listenErr == nil, nil
	}) != nil {
		harnesstest.Missing(t, "free the address %s, which the stored deliveries name: %v", address, listenErr)
	}
	r := &fixedReceiver{}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		r.mu.Lock()
		r.bodies = append(r.bodies, string(body))
		r.mu.Unlock()
		w.WriteHeader(status)
	}))
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	t.Cleanup(server.Close)
	return r
}

func (r *fixedReceiver) received() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.bodies)
}

func (r *fixedReceiver) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bodies = nil
}
