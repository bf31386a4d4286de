package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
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

// open070 starts a server on dir.
func open070(t *testing.T, name, dir, keyFile string) *stored070 {
	s := &stored070{storedServer: newStoredServer(t, name)}
	readExpected(t, release070, "key", &s.APIKey)
	readExpected(t, release070, "payloads_expire", &s.PayloadsUntil)
	readExpected(t, release070, "reads", &s.Deliveries)
	readExpected(t, release070, "job", &s.jobID)
	readExpected(t, release070, "events", &s.events)
	readExpected(t, release070, "parts", &s.parts)
	must.Equal(t, "the stored deliveries, events and parts", []int{len(s.Deliveries), len(s.events), len(s.parts)}, []int{22, 3, 2})

	s.startWithEvents(dir, keyFile, eventsAddress070)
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
