package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// format1 holds data written by the first release; see its README.md.
const format1 = "testdata/format-1"

// Data directories and a backup in log format 1 open without loss. The server responds like the
// release that wrote them, also after a restart, and the stored deliveries can be canceled, retried
// and replayed.
func TestServerOpensDataOfFormat1(t *testing.T) {
	t.Parallel()
	forEachStored(t, format1, openStored)
}

// forEachStored extracts each data directory in a release's folder, and restores its backup. It runs
// `harepost check` on each result, and calls open with the name of its expectations and its flags.
func forEachStored(t *testing.T, folder string, open func(t *testing.T, name, dir string, flags ...string)) {
	checkAndOpen := func(t *testing.T, name, dir string, flags ...string) {
		user{t, nil}.prints("sound", exitOK, "check", dir)
		open(t, name, dir, flags...)
	}
	t.Run("after SIGTERM", func(t *testing.T) {
		t.Parallel()
		dir := cmdtest.Extract(t, folder+"/clean.tar.gz")
		checkAndOpen(t, "clean", filepath.Join(dir, "clean"))
	})
	t.Run("encrypted", func(t *testing.T) {
		t.Parallel()
		dir := cmdtest.Extract(t, folder+"/encrypted.tar.gz")
		checkAndOpen(t, "encrypted", filepath.Join(dir, "encrypted"), "--encryption-key-file", filepath.Join(dir, "encryption-keys"))
	})
	t.Run("after SIGKILL", func(t *testing.T) {
		t.Parallel()
		dir := cmdtest.Extract(t, folder+"/killed.tar.gz")
		checkAndOpen(t, "killed", filepath.Join(dir, "killed"))
	})
	t.Run("restored backup", func(t *testing.T) {
		t.Parallel()
		dir := cmdtest.Extract(t, folder+"/backup.tar.gz")
		file, restored := filepath.Join(dir, "backup.tar"), filepath.Join(dir, "restored")
		if _, err := os.Stat(file); err != nil {
			file = filepath.Join(dir, "backups") // scheduled ones
		}
		operator := user{t, nil}
		operator.prints("sound", exitOK, "check", file)
		operator.prints("as of log index", exitOK, "restore", file, restored)
		checkAndOpen(t, "clean", restored)
	})
}

// openStored starts a server on dir and checks it against the expectations stored under name.
func openStored(t *testing.T, name, dir string, flags ...string) {
	t.Helper()
	stored := readStored(t, name)
	// Without the retention flags finished deliveries are dropped after some days.
	w := startWorld(t, append(flags, "--data-dir", dir, "--allow-http-targets",
		"--retention-finished", "876000h", "--retention-dead", "876000h")...)
	stored.compare(t, w)
	w.server.stop()
	// No target resolved until now, so no attempt could deliver anything.
	address, requests := startStoredTarget(t)
	for _, host := range []string{"hooks.shop.example.test", "slow.shop.example.test"} {
		w.setDNS(host, "A", address)
	}
	w.server.start()
	stored.compare(t, w)
	stored.accounts[0].use(t, w, requests)
}

// storedData describes the expected contents of a data directory.
type storedData struct {
	accounts  []storedAccount
	responses []storedResponse
}

type storedAccount struct {
	APIKey        string `json:"api_key"`
	SigningSecret string `json:"signing_secret"`
	Paused        []string
	Deliveries    []struct{ ID, Status, Target string }
	Acknowledged  []struct{ ID string } // sends under load
}

// A storedResponse is a GET response recorded from the release that wrote the data.
type storedResponse struct {
	Data     string // name of the directory
	Key      string // "": the admin token
	Path     string
	Response any
}

// readExpected decodes one member of a folder's expected.json.gz.
func readExpected(t *testing.T, folder, name string, into any) {
	t.Helper()
	var expected map[string]json.RawMessage
	must.NoError(t, json.NewDecoder(cmdtest.Gunzip(t, filepath.Join(folder, "expected.json.gz"))).Decode(&expected))
	if err := json.Unmarshal(expected[name], into); err != nil {
		t.Fatalf("%s in %s: %v", name, folder, err)
	}
}

func readStored(t *testing.T, name string) (s storedData) {
	t.Helper()
	var directory struct{ Accounts []storedAccount }
	readExpected(t, format1, name, &directory)
	s.accounts = directory.Accounts
	for d := json.NewDecoder(cmdtest.Gunzip(t, format1+"/responses.jsonl.gz")); ; {
		var r storedResponse
		if err := d.Decode(&r); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if r.Data == name {
			s.responses = append(s.responses, r)
		}
	}
	if len(s.accounts) != 2 || len(s.responses) < 100 {
		t.Fatalf("found %d accounts and %d responses for %s", len(s.accounts), len(s.responses), name)
	}
	return s
}

// compare fails the test if the server's responses differ from the stored data.
func (s storedData) compare(t *testing.T, w *world) {
	t.Helper()
	for _, a := range s.accounts {
		c := &tenant{w: w, key: a.APIKey}
		var want []string
		for _, d := range a.Deliveries {
			want = append(want, d.ID)
		}
		for _, d := range a.Acknowledged {
			want = append(want, d.ID)
		}
		got := c.list(t, url.Values{"limit": {"100"}}, nothingBetween)
		slices.Sort(want)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("%d deliveries are listed, not the %d that are stored", len(got), len(want))
		}
		if paused := c.paused(t); !slices.Equal(paused, a.Paused) {
			t.Fatalf("paused destinations %q, want %q", paused, a.Paused)
		}
	}
	for _, r := range s.responses {
		key := r.Key
		if key == "" {
			key = worldAdminToken
		}
		wantUnchanged(t, r.Path, r.Response, fetchJSON(t, w, r.Path, key))
	}
}

// wantUnchanged fails the test if the response to a GET differs from the stored one.
func wantUnchanged(t *testing.T, path string, stored, got any) {
	t.Helper()
	if changes := changed("", stored, got); len(changes) > 0 {
		t.Fatalf("GET %s differs from the release that wrote the data: %q", path, changes)
	}
}

// fetchJSON makes a GET request that must succeed.
func fetchJSON(t *testing.T, w *world, path, key string) map[string]any {
	t.Helper()
	return exchangeJSON(t, w, http.MethodGet, path, key, "", http.StatusOK)
}

// exchangeJSON makes a request that must get the status. Unlike world.call it skips the check against
// the OpenAPI document, which lacks /api/v1 and would dominate the test's run time.
func exchangeJSON(t *testing.T, w *world, method, path, key, body string, status int) (response map[string]any) {
	t.Helper()
	resp, text, err := exchange(t.Context(), w.client, method, w.server.URL+path, key, body, jsonContent)
	must.NoError(t, err)
	if err := strictJSON(text, &response); err != nil || resp.StatusCode != status {
		t.Fatalf("%s %s: %s, want %d: %v\n%s\n%s", method, path, resp.Status, status, err, text, w.server.logs())
	}
	return response
}

// paused returns the names of the paused destinations, sorted.
func (c *tenant) paused(t *testing.T) (names []string) {
	t.Helper()
	for _, d := range c.call(t, http.MethodGet, "/v1/destinations?limit=100", "").want(http.StatusOK)["data"].([]any) {
		if d := d.(map[string]any); d["paused"].(bool) {
			names = append(names, d["destination"].(string))
		}
	}
	slices.Sort(names)
	return names
}

// changed returns where got differs from want. Members that only got has are new
// fields, which later releases may add.
func changed(at string, want, got any) (changes []string) {
	switch want := want.(type) {
	case map[string]any:
		if got, ok := got.(map[string]any); ok {
			for _, name := range slices.Sorted(maps.Keys(want)) {
				changes = append(changes, changed(at+"."+name, want[name], got[name])...)
			}
			return changes
		}
	case []any:
		if got, ok := got.([]any); ok && len(got) == len(want) {
			for i := range want {
				changes = append(changes, changed(fmt.Sprintf("%s[%d]", at, i), want[i], got[i])...)
			}
			return changes
		}
	}
	if !reflect.DeepEqual(got, want) {
		changes = append(changes, fmt.Sprintf("%s is %v, was %v", at, got, want))
	}
	return changes
}

// use cancels one stored delivery, replays another and lets a third be retried. It checks the
// requests that the targets receive.
func (a storedAccount) use(t *testing.T, w *world, requests *sync.Map) {
	t.Helper()
	c := &tenant{w: w, key: a.APIKey}
	first := func(status string) (id string, target *url.URL) {
		t.Helper()
		for _, d := range a.Deliveries {
			if d.Status == status {
				u, err := url.Parse(d.Target)
				if err != nil {
					t.Fatal(err)
				}
				return d.ID, u
			}
		}
		t.Fatalf("no delivery is %s", status)
		return "", nil
	}

	id, _ := first("queued")
	c.call(t, http.MethodPost, "/v1/deliveries/"+id+"/cancel", "").want(http.StatusOK)
	if h := c.lookup(t, id); h.Status != "canceled" {
		t.Errorf("after its cancellation: %s", h.text)
	}

	// Its payload and its signature come from the stored record.
	id, target := first("delivered")
	attempts := len(c.lookup(t, id).Attempts)
	c.call(t, http.MethodPost, "/v1/deliveries/"+id+"/replay", "").want(http.StatusAccepted)
	c.attempted(t, id, attempts+1)
	if got, ok := requests.Load(target.RequestURI()); !ok {
		t.Errorf("the replay did not arrive: %s", c.lookup(t, id).text)
	} else if l := got.(inboxRequest); !bytes.Contains(l.body, []byte(`"event"`)) {
		t.Errorf("the replay has the body %q", l.body)
	} else if err := webhook.Verify(l.header, l.body, []string{a.SigningSecret}, time.Minute, time.Now()); err != nil {
		t.Errorf("the replay's signature: %v in %v", err, l.header)
	}

	// The next delay also comes from the stored record: a minute, doubled once.
	id, target = first("retrying")
	c.call(t, http.MethodPost, "/v1/destinations/"+url.PathEscape(target.Scheme+"://"+target.Host)+"/resume", "").want(http.StatusOK)
	h := c.attempted(t, id, 2)
	last := h.Attempts[1]
	if last.NextAttemptAt == nil || last.NextAttemptAt.Sub(last.CreatedAt).Round(10*time.Second) != 2*time.Minute {
		t.Errorf("the next retry is not due in two minutes: %s", h.text)
	}
}

// storedPort is the port of the targets in the data of log format 1.
const storedPort = ":18080"

// startStoredTarget starts a receiver on storedPort, at its own loopback address. It
// fails requests to /dead/ and records every request by URI and by Webhook-Id.
func startStoredTarget(t *testing.T) (address string, requests *sync.Map) {
	t.Helper()
	requests = new(sync.Map)
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		requests.Store(r.RequestURI, inboxRequest{header: r.Header, body: body})
		requests.Store(r.Header.Get("Webhook-Id"), inboxRequest{header: r.Header, body: body})
		if strings.HasPrefix(r.RequestURI, "/dead/") {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	srv.Listener.Close()
	address = fmt.Sprintf("127.%d.%d.%d", 1+rand.N(254), rand.N(256), 1+rand.N(254)) // unseeded: concurrent runs need other addresses
	srv.Listener = listenLoopback(t, address+storedPort)
	srv.Start()
	t.Cleanup(srv.Close)
	return address, requests
}
