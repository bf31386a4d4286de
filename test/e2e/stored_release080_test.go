package e2e

import (
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// The addresses of the stored deliveries and of the stored operator events.
const (
	targetAddress080 = "127.0.0.1:18808"
	eventsAddress080 = "127.0.0.1:18809"
)

// Data directories open with their withdrawn attempts, tried addresses and canceled operator events.
// After the flows are resumed, no withdrawn attempt is made, and no canceled event is sent.
func TestServerOpensDataOfRelease080(t *testing.T) { checkDataLike080(t, "testdata/release-0.8.0") }

// Release 0.9.0 wrote the same kinds of deliveries, into log files whose headers have their sizes.
func TestServerOpensDataOfRelease090(t *testing.T) { checkDataLike080(t, "testdata/release-0.9.0") }

func TestServerOpensDataOfRelease0100(t *testing.T) { checkDataLike080(t, "testdata/release-0.10.0") }

// checkDataLike080 opens the directories of a folder, whose README.md describes the deliveries.
func checkDataLike080(t *testing.T, folder string) {
	t.Parallel()
	startFixedReceiver(t, targetAddress080, http.StatusInternalServerError)
	events := startFixedReceiver(t, eventsAddress080, http.StatusOK)
	for _, name := range []string{"clean", "killed"} {
		t.Run(name, func(t *testing.T) { // not parallel, because the servers share the receivers
			events.reset()
			root := cmdtest.Extract(t, folder+"/data.tar.gz")
			dir := filepath.Join(root, name)
			user{t, nil}.prints("sound", exitOK, "check", dir)
			s := open080(t, folder, name, dir, filepath.Join(root, "keys"))
			s.checkReads()
			s.checkRetries()
			s.checkEvents(events)
		})
	}
}

// A stored080 is a server on one data directory of a release from 0.8.0 to 0.10.0.
type stored080 struct {
	storedServer
	events []map[string]any
	flows  map[string]deliveriesByKind // by flow key
}

// deliveriesByKind has the release's response for each kind of delivery.
type deliveriesByKind map[string]map[string]any

// open080 starts a server on dir.
func open080(t *testing.T, folder, name, dir, keyFile string) *stored080 {
	s := &stored080{storedServer: newStoredServer(t, name)}
	readExpected(t, folder, "key", &s.APIKey)
	readExpected(t, folder, "events", &s.events)
	readExpected(t, folder, "parts", &s.flows)
	must.Equal(t, "the stored deliveries of both flows, and the events", []int{len(s.flows["state"]), len(s.flows["log"]), len(s.events)}, []int{11, 11, 3})

	s.startWithEvents(dir, keyFile, eventsAddress080, "--breaker-failures", "0") // every attempt of a flow fails
	s.w.setDNS("two.example.test", "A", "127.0.0.1")
	return s
}

// checkReads compares each delivery with the response of the release.
func (s *stored080) checkReads() {
	for _, deliveries := range s.flows {
		for _, stored := range deliveries {
			s.wantDelivery(stored["queue_id"].(string), s.APIKey, stored)
		}
	}
}

// checkRetries resumes the flows, and lets their sends fail until they are dead letters. Each send
// must get its three planned attempts, and a manual attempt only if that was not withdrawn.
func (s *stored080) checkRetries() {
	withdrawn, kept := []bool{false, false, false}, []bool{false, true, false, false}
	sends := []struct {
		kind       string
		wantManual []bool
	}{
		{"tried-two", withdrawn},
		{"overdue", withdrawn},
		{"by-job", withdrawn},
		{"delayed", withdrawn},
		{"in-queue", withdrawn},
		{"head", withdrawn},
		{"behind", withdrawn}, // it waits for the end of head
		{"second", kept},
		{"again", kept},
	}
	for flow, deliveries := range s.flows {
		s.resume("flow:"+flow, s.APIKey)
		for _, send := range sends {
			id := deliveries[send.kind]["queue_id"].(string)
			must.Equal(s.t, "which attempts of "+flow+"/"+send.kind+" are manual", s.exhaust(id), send.wantManual)
		}
	}
}

// checkEvents checks that the operator events, which have all ended, are unchanged and not sent again.
func (s *stored080) checkEvents(receiver *fixedReceiver) {
	for _, stored := range s.events {
		id := stored["queue_id"].(string)
		s.wantDelivery(id, worldAdminToken, stored)
		must.Equal(s.t, "the ended event "+id+" was sent", slices.Contains(receiver.received(), stored["body"].(string)), false)
	}
}
