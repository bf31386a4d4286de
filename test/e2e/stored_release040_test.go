package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// release040 holds data written by release 0.4.0; its README.md says how that ages.
const release040 = "testdata/release-0.4.0"

// Data directories, a copy and each lineage of a backup target open without loss. The first backup of
// each target is empty, so the restored data comes from the shipped log. Inboxes keep their URLs and
// secrets, consumers continue at their positions, and pending work arrives in its order.
func TestServerOpensDataOfRelease040(t *testing.T) {
	t.Parallel()
	var lineage storedLineage
	readExpected(t, release040, "lineage", &lineage)
	extract := func(t *testing.T, archive, name string) string {
		return filepath.Join(cmdtest.Extract(t, release040+"/"+archive+".tar.gz"), name)
	}
	keyFlag := func(t *testing.T) string {
		return "--encryption-key-file=" + extract(t, "encrypted", "encryption-keys")
	}
	for name, test := range map[string]func(t *testing.T){
		"after SIGTERM": func(t *testing.T) {
			open040(t, "clean", extract(t, "clean", "clean")).checkAll()
		},
		"encrypted": func(t *testing.T) {
			open040(t, "encrypted", extract(t, "encrypted", "encrypted"), keyFlag(t)).checkAll()
		},
		"after SIGKILL": func(t *testing.T) {
			open040(t, "killed", extract(t, "killed", "killed")).checkAll()
		},
		"copy": func(t *testing.T) {
			s := open040(t, "clean", extract(t, "restored", "copy"))
			s.activateCopy()
			s.checkAll()
		},
		"log of the first lineage": func(t *testing.T) {
			dir, _ := restoreStored(t, extract(t, "backup", "backups"), "--lineage", "first")
			open040(t, "clean", dir).checkAll()
		},
		"encrypted log": func(t *testing.T) {
			dir, _ := restoreStored(t, extract(t, "backup", "encrypted-backups"))
			open040(t, "encrypted", dir, keyFlag(t)).checkAll()
		},
		"log of the second lineage": func(t *testing.T) {
			target := extract(t, "backup", "backups")
			user{t, nil}.prints("sound", exitOK, "check", target)
			dir, _ := restoreStored(t, target)
			s := open040(t, "clean", dir)
			s.checkPurge(lineage, nil, http.StatusUnauthorized)
			s.checkAll()
		},
		"log until before a purge": func(t *testing.T) {
			dir, output := restoreStored(t, extract(t, "backup", "backups"), "--at", lineage.BeforePurge)
			must.Equal(t, "restore names the revocation that it undoes", strings.Contains(output, lineage.RevokedKeyID), true)
			s := open040(t, "clean", dir)
			s.checkPurge(lineage, lineage.Purged, http.StatusOK)
			s.checkAll()
		},
		"continued lineage": func(t *testing.T) {
			continueLineage(t, lineage, extract(t, "restored", "second"), extract(t, "backup", "backups"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// A storedLineage describes the second lineage of the stored target, whose log has a purge and a
// revocation.
type storedLineage struct {
	ID           string
	Restore      any      // as in /v1/stats
	BeforePurge  string   `json:"before_purge"`
	Purged       []string // ids of dead letters
	RevokedKey   string   `json:"revoked_key"`
	RevokedKeyID string   `json:"revoked_key_id"`
}

// restoreStored restores a backup target into a new directory. It also returns the command's output.
func restoreStored(t *testing.T, target string, flags ...string) (dir, output string) {
	dir = filepath.Join(t.TempDir(), "restored")
	r := user{t, nil}.run(exitOK, slices.Concat([]string{"restore"}, flags, []string{target, dir})...)
	return dir, r.Stdout + r.Stderr
}

// continueLineage opens the directory that wrote the second lineage, with its target. It then
// restores a chain whose first parts are stored, and whose last parts are new.
func continueLineage(t *testing.T, lineage storedLineage, dir, target string) {
	s := open040(t, "clean", dir, "--backup-to", target)
	s.checkPurge(lineage, nil, http.StatusUnauthorized)
	s.checkAll()
	wantUnchanged(t, "/v1/stats", lineage.Restore, fetchJSON(t, s.w, "/v1/stats", s.adminToken)["restore"])
	wantUnchanged(t, "/v1/backups", lineage.ID, fetchJSON(t, s.w, "/v1/backups", s.adminToken)["lineage"])
	sent := exchangeJSON(t, s.w, http.MethodPost, "/v1/send", s.LaterKey, `{"target":"http://ok.example.test/last"}`, http.StatusAccepted)
	s.w.server.stop()

	restored, _ := restoreStored(t, target, "--copy")
	s = open040(t, "clean", restored)
	s.checkPurge(lineage, nil, http.StatusUnauthorized)
	fetchJSON(t, s.w, fmt.Sprint("/v1/deliveries/", sent["queue_id"]), s.LaterKey)
}

// A stored040 is a server on one data directory of release 0.4.0.
type stored040 struct {
	storedWork
	internet *storedInternet

	LaterKey  string `json:"later_key"` // of the account that the second lineage changes
	PollToken string `json:"poll_token"`
	Confirmed int    // how many messages of the load the consumer "steady" has committed
	Polls     []struct {
		Path, Query, Key string
		Data             []any
	}
	ProviderRequests []struct {
		Method, Path, Body string
		Headers            map[string]string
		Status             int
		Response           string  `json:"answer"`
		Until              float64 // if not 0, the Unix time from which the status is Then
		Then               int
	} `json:"knocks"`
}

// open040 checks a directory and starts a server on it, with the expectations that are stored under name.
func open040(t *testing.T, name, dir string, flags ...string) *stored040 {
	s := &stored040{storedWork: storedWork{storedServer: newStoredServer(t, name)}, internet: startStoredInternet(t, release040)}
	var openWith []string
	readExpected(t, release040, "open_with", &openWith)
	readExpected(t, release040, "admin_token", &s.adminToken)
	readExpected(t, release040, name, s)
	if len(s.Reads) < 60 || len(s.Deliveries) < 30 || len(s.Audit) < 70 || len(s.Arrivals) < 17 || len(s.Polls) < 8 ||
		len(s.ProviderRequests) < 8 || s.killed && s.Confirmed == 0 {
		t.Fatalf("the expectations for %s are incomplete", name)
	}
	s.Ordered = slices.Collect(maps.Keys(s.Arrivals))
	if !slices.Contains(flags, "--backup-to") {
		flags = append(flags, "--backup-to", dir+"-backups")
	}
	user{t, nil}.prints("sound", exitOK, "check", dir)
	s.w = startWorld(t, slices.Concat(openWith, flags, []string{
		"--data-dir", dir, "--admin-token", s.adminToken, "--egress-proxy", s.internet.proxy,
	})...)
	until(t, "the server is ready", func() (bool, string) {
		status, body := s.send(storedRequest{Path: "/readyz"})
		return status == http.StatusOK, string(body)
	})
	return s
}

// checkAll compares the server's responses with the stored ones, and then uses the stored objects.
func (s *stored040) checkAll() {
	s.compareReads()
	listed := s.listDeliveries(url.Values{})
	must.Equal(s.t, "the deliveries", slices.Sorted(slices.Values(listed)), slices.Sorted(maps.Keys(s.Deliveries)))
	for id, stored := range s.Deliveries {
		wantUnchanged(s.t, "/v1/deliveries/"+id, stored, s.get("/v1/deliveries/"+id))
	}
	must.Equal(s.t, "the paused destinations", (&tenant{w: s.w, key: s.APIKey}).paused(s.t), s.Paused)
	must.Equal(s.t, "the requests while all is paused", s.internet.arrivals(), map[string][]arrival{})

	s.checkConsumers()
	if s.killed {
		s.checkPolledLoad()
	}
	s.checkInboxes()
	s.release(s.internet)
	s.awaitLastPending()
	s.checkArrivals(s.internet)
	s.checkBackup()
	until(s.t, "the server ships its log", func() (bool, string) {
		backups := fetchJSON(s.t, s.w, "/v1/backups", s.adminToken)
		return backups["log"] != nil && backups["error"] == nil, fmt.Sprint(backups)
	})
}

// activateCopy checks that a copy can be read and refuses sends, and then activates it.
func (s *stored040) activateCopy() {
	wantUnchanged(s.t, "/v1/stats", map[string]any{"copy": "requested"}, fetchJSON(s.t, s.w, "/v1/stats", s.adminToken)["restore"])
	for _, r := range s.Reads {
		if r.Status != http.StatusOK { // a copy may refuse such a request with 503
			continue
		}
		got, _ := s.reread(r, s.payloadAge())
		wantUnchanged(s.t, r.Path, r.Body, got)
	}
	s.call(http.MethodPost, "/v1/send", `{"target":"http://ok.example.test/"}`, http.StatusServiceUnavailable)
	s.mustSend(storedRequest{Method: http.MethodPost, Path: "/v1/activate", Key: s.adminToken})
}

// checkPurge checks the dead letters that the second lineage purges, and the key that it revokes.
func (s *stored040) checkPurge(lineage storedLineage, deadLetters []string, keyStatus int) {
	listed := fieldOfEach(fetchJSON(s.t, s.w, "/v1/dead-letters", s.LaterKey), "queue_id")
	must.Equal(s.t, "the dead letters", slices.Sorted(slices.Values(listed)), slices.Sorted(slices.Values(deadLetters)))
	exchangeJSON(s.t, s.w, http.MethodGet, "/v1/keys", lineage.RevokedKey, "", keyStatus)
}

// fieldOfEach returns a text field of each item of a page.
func fieldOfEach(page map[string]any, name string) (values []string) {
	for _, item := range page["data"].([]any) {
		values = append(values, item.(map[string]any)[name].(string))
	}
	return values
}

// checkConsumers checks that each consumer continues at its position, and that a new message comes
// after all stored ones.
func (s *stored040) checkConsumers() {
	const app = "/api/v1/app/shop-17"
	offsetOf := func(message any) float64 { return message.(map[string]any)["offset"].(float64) }
	lastOffset := 0.0
	for _, poll := range s.Polls {
		messages := fetchJSON(s.t, s.w, poll.Path+poll.Query, poll.Key)["data"].([]any)
		agePayloads(poll.Data, s.payloadAge())
		wantUnchanged(s.t, poll.Path, poll.Data, messages)
		if len(messages) == 0 {
			continue
		}
		offset := offsetOf(messages[len(messages)-1])
		commit := json.RawMessage(fmt.Sprintf(`{"offset":%.0f}`, offset))
		s.mustSend(storedRequest{Method: http.MethodPost, Path: poll.Path + "/commit", Key: poll.Key, Send: commit})
		if strings.HasPrefix(poll.Path, app+"/") {
			lastOffset = max(lastOffset, offset)
		}
	}
	s.call(http.MethodPatch, app+"/endpoint/push", `{"disabled":true}`, http.StatusOK)
	created := s.call(http.MethodPost, app+"/msg", `{"eventType":"order.paid","payload":{"total":1}}`, http.StatusAccepted)
	page := fetchJSON(s.t, s.w, s.Polls[0].Path, s.PollToken)
	must.Equal(s.t, "the page after a new message", fieldOfEach(page, "id"), []string{created["id"].(string)})
	must.Equal(s.t, "the new message has the highest offset", offsetOf(page["data"].([]any)[0]) > lastOffset, true)
}

// checkPolledLoad checks that the kill has lost no acknowledged message, and no consumer's commit.
func (s *stored040) checkPolledLoad() {
	const consumers = "/api/v1/app/load/polling-endpoint/pull/consumer/"
	all := fieldOfEach(s.get(consumers+"new?limit=1000"), "id")
	for _, id := range s.Acknowledged {
		if !slices.Contains(all, id) {
			s.t.Fatalf("message %s was acknowledged, and is not polled", id)
		}
	}
	must.Equal(s.t, "the messages after the last commit", fieldOfEach(s.get(consumers+"steady?limit=1000"), "id"), all[s.Confirmed:])
}

// checkInboxes calls the URLs that the release has issued, as providers do.
func (s *stored040) checkInboxes() {
	for _, r := range s.ProviderRequests {
		var headers []string
		for name, value := range r.Headers {
			headers = append(headers, name+": "+value)
		}
		resp, body, err := exchange(s.t.Context(), s.w.client, cmp.Or(r.Method, http.MethodPost), s.w.server.URL+r.Path, "", r.Body, headers...)
		must.NoError(s.t, err)
		if r.Until != 0 {
			switch s.ageAt(time.Unix(int64(r.Until), 0)) {
			case expiring:
				continue
			case expired:
				r.Status = r.Then
			}
		}
		if resp.StatusCode != r.Status || r.Response != "" && string(body) != r.Response {
			s.t.Errorf("%s: %d %s, want %d %s", r.Path, resp.StatusCode, body, r.Status, r.Response)
		}
	}
}

// awaitLastPending waits until only the delivery with a customer's script is pending. It stays paused,
// because the server would resolve its host without the proxy.
func (s *stored040) awaitLastPending() {
	until(s.t, "one delivery is pending", func() (bool, string) {
		var targets []string
		for _, status := range []string{"queued", "retrying"} {
			targets = append(targets, fieldOfEach(s.get("/v1/deliveries?status="+status), "target")...)
		}
		return slices.Equal(targets, []string{"http://held.example.test/theirs"}), fmt.Sprint(targets)
	})
}
