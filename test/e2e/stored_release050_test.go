package e2e

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// release050 holds data written by release 0.5.0; its README.md says how that ages.
const release050 = "testdata/release-0.5.0"

// Encrypted data directories and their backups open without loss, and every compressed payload has
// its bytes. The servers of a takeover keep their roles.
func TestServerOpensDataOfRelease050(t *testing.T) {
	t.Parallel()
	var beforeBackup string
	readExpected(t, release050, "before_backup", &beforeBackup)
	for name, test := range map[string]func(t *testing.T){
		"after SIGTERM": func(t *testing.T) { open050(t, "clean", extract050(t, "clean", "clean")).checkAll() },
		"after SIGKILL": func(t *testing.T) { open050(t, "killed", extract050(t, "killed", "killed")).checkAll() },
		"whole target": func(t *testing.T) {
			target := extract050(t, "backup", "backups")
			user{t, nil}.prints("sound", exitOK, "check", target)
			dir, _ := restoreStored(t, target)
			open050(t, "clean", dir).checkAll()
		},
		"shipped log alone": func(t *testing.T) {
			dir, _ := restoreStored(t, extract050(t, "backup", "backups"), "--at", beforeBackup)
			open050(t, "clean", dir).untilBackup().checkAll()
		},
		"backup file": func(t *testing.T) {
			dir, _ := restoreStored(t, slices.Max(glob(t, extract050(t, "backup", "backups")+"/store-*/*.tar")))
			open050(t, "clean", dir).untilBackup().checkAll()
		},
		"restore before its first start": func(t *testing.T) {
			target := extract050(t, "takeover", "takeover-backups")
			for _, heartbeats := range glob(t, target+"/*/alive") { // or the server would wait for its original
				must.NoError(t, os.RemoveAll(heartbeats))
			}
			s := open050(t, "takeover", extract050(t, "takeover", "unstarted"), "--backup-to", target)
			s.untilBackup().checkActivation("original_ahead")
		},
		"restore whose original is ahead": func(t *testing.T) {
			open050(t, "takeover", extract050(t, "takeover", "ahead")).untilBackup().checkActivation("original_ahead")
		},
		"replaced original": func(t *testing.T) {
			open050(t, "takeover", extract050(t, "takeover", "replaced")).checkActivation("")
		},
		"original beside its successor": returnBesideSuccessor,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// returnBesideSuccessor checks that the stored record of a takeover keeps the original from delivering.
func returnBesideSuccessor(t *testing.T) {
	target := extract050(t, "takeover", "takeover-backups")
	stored := glob(t, target+"/*/alive/*")
	successor := open050(t, "takeover", extract050(t, "takeover", "successor"), "--backup-to", target)
	until(t, "the successor writes a heartbeat", func() (bool, string) {
		isNew := func(name string) bool { return !slices.Contains(stored, name) }
		return slices.ContainsFunc(glob(t, target+"/*/alive/*"), isNew), successor.w.server.logs()
	})
	wantUnchanged(t, "/v1/backups", successor.Lineage, fetchJSON(t, successor.w, "/v1/backups", successor.adminToken)["lineage"])

	original := open050(t, "takeover", extract050(t, "takeover", "original"), "--backup-to", target)
	original.checkIsHeld()
	original.checkPayloads()
	successor.checkAll()
}

func extract050(t *testing.T, archive, name string) string {
	return filepath.Join(cmdtest.Extract(t, release050+"/"+archive+".tar.gz"), name)
}

// A stored050 is a server on one data directory of release 0.5.0.
type stored050 struct {
	storedServer
	adminToken string
	internet   *storedInternet
	bodies     string // the directory with the bytes of each payload

	Sends, Messages []storedWebhook
	Lineage         string
	Load            *struct { // the sends that the kill has interrupted
		storedWebhook
		Acknowledged []string
	}
}

// A storedWebhook is a send or a message.
type storedWebhook struct {
	ID          string
	Body        string // the name of a file in bodies.tar.gz
	URL         string // of a message: only if it is pending
	Status      string // of a send
	App, Query  string // of a message
	Headers     map[string]string
	AfterBackup bool `json:"after_backup"`
}

// open050 checks a directory and starts a server on it, with the expectations that are stored under name.
func open050(t *testing.T, name, dir string, flags ...string) *stored050 {
	s := &stored050{
		storedServer: newStoredServer(t, name),
		internet:     startStoredInternet(t, release040), // its certificate is not used here
		bodies:       extract050(t, "bodies", "bodies"),
	}
	var openWith []string
	readExpected(t, release050, "open_with", &openWith)
	readExpected(t, release050, "admin_token", &s.adminToken)
	readExpected(t, release050, name, s)
	if len(s.Sends) < 2 || name != "takeover" && len(s.Messages) < 15 || s.killed && s.Load == nil {
		t.Fatalf("the expectations for %s are incomplete", name)
	}
	openWith[slices.Index(openWith, "encryption-keys")] = extract050(t, "clean", "encryption-keys")
	user{t, nil}.prints("sound", exitOK, "check", dir)
	s.w = startWorld(t, slices.Concat(openWith, flags, []string{
		"--data-dir", dir, "--admin-token", s.adminToken, "--egress-proxy", s.internet.proxy,
	})...)
	must.NoError(t, s.w.server.Ready(cmdtest.Context(t)))
	if s.Load != nil {
		s.expectLoad()
	}
	return s
}

// expectLoad adds the stored sends of the load to the expectations. The acknowledged ones must be among them.
func (s *stored050) expectLoad() {
	var stored []string
	for _, id := range s.listDeliveries(url.Values{}) {
		if s.get("/v1/deliveries/" + id)["target"] == s.Load.URL {
			stored = append(stored, id)
			s.Sends = append(s.Sends, storedWebhook{ID: id, URL: s.Load.URL, Body: s.Load.Body, Status: "queued"})
		}
	}
	for _, id := range s.Load.Acknowledged {
		must.Equal(s.t, "the acknowledged "+id+" is stored", slices.Contains(stored, id), true)
	}
}

// untilBackup drops the expectations for what was accepted after the last backup.
func (s *stored050) untilBackup() *stored050 {
	isLater := func(w storedWebhook) bool { return w.AfterBackup }
	s.Sends, s.Messages = slices.DeleteFunc(s.Sends, isLater), slices.DeleteFunc(s.Messages, isLater)
	return s
}

func (s *stored050) checkAll() {
	s.checkPayloads()
	s.checkDeliveries()
}

// checkIsHeld checks that the server waits for its operator.
func (s *stored050) checkIsHeld() {
	until(s.t, "the server reports copy_held", func() (bool, string) {
		kinds := fieldOfEach(fetchJSON(s.t, s.w, "/v1/conditions", s.adminToken), "kind")
		return slices.Contains(kinds, "copy_held"), fmt.Sprint(kinds)
	})
	s.call(http.MethodPost, "/v1/send", `{"target":"http://ok.example.test/"}`, http.StatusServiceUnavailable)
}

// checkActivation checks that the server is held, for the reason if one is given, and delivers once it is activated.
func (s *stored050) checkActivation(reason string) {
	s.checkIsHeld()
	if reason != "" {
		wantUnchanged(s.t, "/v1/stats", map[string]any{"copy": reason}, fetchJSON(s.t, s.w, "/v1/stats", s.adminToken)["restore"])
	}
	s.checkPayloads()
	s.mustSend(storedRequest{Method: http.MethodPost, Path: "/v1/activate", Key: s.adminToken})
	s.checkDeliveries()
}

func (s *stored050) wantBody(w storedWebhook, got []byte) {
	s.t.Helper()
	want, err := os.ReadFile(filepath.Join(s.bodies, w.Body))
	must.NoError(s.t, err)
	if !bytes.Equal(got, want) {
		s.t.Errorf("the %d bytes of %s differ from the %d of %s", len(got), w.ID, len(want), w.Body)
	}
}

func (s *stored050) decodeBase64(text any) []byte {
	decoded, err := base64.StdEncoding.DecodeString(text.(string))
	must.NoError(s.t, err)
	return decoded
}

// checkPayloads reads every payload through the API.
func (s *stored050) checkPayloads() {
	for _, send := range s.Sends {
		path := "/v1/deliveries/" + send.ID + "?include=payload"
		got := s.get(path)
		wantUnchanged(s.t, path, map[string]any{"target": send.URL, "status": send.Status}, got)
		if text, _ := got["body"].(string); got["body_encoding"] == "base64" {
			s.wantBody(send, s.decodeBase64(text))
		} else {
			s.wantBody(send, []byte(text))
		}
	}
	var polled []string
	for _, m := range s.Messages {
		path := "/api/v1/app/" + m.App + "/msg/" + m.ID
		switch s.payloadAge() {
		case live:
			request := s.get(path + "/request")
			s.wantBody(m, s.decodeBase64(request["bodyBase64"]))
			wantUnchanged(s.t, path, m.Query, request["query"])
		case expired:
			wantUnchanged(s.t, path, map[string]any{"expired": true}, s.get(path)["payload"])
		}
		if m.App == "done" {
			polled = append(polled, m.ID)
		}
	}
	if len(polled) > 0 {
		must.Equal(s.t, "the polled messages", fieldOfEach(s.get("/api/v1/app/done/polling-endpoint/pull/consumer/new"), "id"), polled)
	}
	must.Equal(s.t, "the requests while all is paused", s.internet.arrivals(), map[string][]arrival{})
}

// checkDeliveries releases the pending work and replays the dead letters. Each must arrive once, with its bytes.
func (s *stored050) checkDeliveries() {
	for _, name := range s.Paused {
		s.mustSend(storedRequest{Method: http.MethodPost, Path: "/v1/destinations/" + name + "/resume"})
	}
	wanted := map[string][]storedWebhook{} // by URL
	for _, w := range slices.Concat(s.Sends, s.Messages) {
		if w.Status == "dead_letter" {
			s.mustSend(storedRequest{Method: http.MethodPost, Path: "/v1/deliveries/" + w.ID + "/replay"})
		}
		if w.URL != "" && w.Status != "delivered" {
			wanted[w.URL] = append(wanted[w.URL], w)
		}
	}
	until(s.t, "no delivery is pending", func() (bool, string) {
		pending := slices.Concat(s.listDeliveries(url.Values{"status": {"queued"}}), s.listDeliveries(url.Values{"status": {"retrying"}}))
		return len(pending) == 0, fmt.Sprint(pending)
	})
	arrived := s.internet.arrivals()
	must.Equal(s.t, "the number of URLs with requests", len(arrived), len(wanted))
	for target, webhooks := range wanted {
		must.Equal(s.t, "the number of requests to "+target, len(arrived[target]), len(webhooks))
		for i, w := range webhooks {
			if w.App != "" { // the sends to one URL are alike, but messages are not
				i = slices.IndexFunc(arrived[target], func(a arrival) bool { return a.header.Get("Webhook-Id") == w.ID })
				must.Equal(s.t, w.ID+" has arrived", i >= 0, true)
			}
			s.wantBody(w, arrived[target][i].body)
			for name, value := range w.Headers {
				must.Equal(s.t, name+" of "+w.ID, arrived[target][i].header.Get(name), value)
			}
		}
	}
}
