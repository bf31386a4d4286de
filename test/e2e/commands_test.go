package e2e

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// A user runs commands that find the server and the key in their environment.
type user struct {
	t   *testing.T
	env []string
}

func newUser(t *testing.T, url, key string) user {
	return user{t, []string{"HAREPOST_URL=" + url, "HAREPOST_API_KEY=" + key}}
}

// run runs a command, which must exit with status, and returns its output.
func (u user) run(status int, args ...string) processResult {
	u.t.Helper()
	r := runProcess(u.t, u.env, args...)
	if r.Status != status {
		u.t.Errorf("%q: status %d, want %d\n%s%s", args, r.Status, status, r.Stdout, r.Stderr)
	}
	return r
}

// prints is like run, but also checks that the output contains each of the |-separated texts.
func (u user) prints(wants string, status int, args ...string) processResult {
	u.t.Helper()
	r := u.run(status, args...)
	for want := range strings.SplitSeq(wants, "|") {
		if !strings.Contains(r.Stdout+r.Stderr, want) {
			u.t.Errorf("%q: %q is not in\n%s%s", args, want, r.Stdout, r.Stderr)
		}
	}
	return r
}

func TestCommandsCreateFirstAccount(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--admin-token", "a-long-and-secret-token", "--open-signup=false")
	admin := user{t, []string{"HAREPOST_URL=" + s.URL, "HAREPOST_ADMIN_TOKEN=a-long-and-secret-token"}}
	r := admin.run(exitOK, "accounts", "create", "My team", "--json")
	var made struct {
		APIKey        string `json:"api_key"`
		SigningSecret string `json:"signing_secret"`
		Name          string `json:"name"`
	}
	if err := json.Unmarshal([]byte(r.Stdout), &made); err != nil || made.Name != "My team" {
		t.Fatalf("%v in\n%s", err, r.Stdout)
	}
	u := newUser(t, s.URL, made.APIKey)
	u.prints("DOMAIN", exitOK, "domains", "list")
	admin.prints("hp_live_|whsec_|not shown again", exitOK, "accounts", "create", "Another")

	nobody := newUser(t, s.URL, "hp_live_00000000000000000000000000000000")
	nobody.prints("401|HAREPOST_API_KEY|keys create", exitNotAllowed, "domains", "list")
	nobody.prints("401|HAREPOST_ADMIN_TOKEN", exitNotAllowed, "accounts", "create", "Mine")
}

func TestCommandsOfOperator(t *testing.T) {
	t.Parallel()
	l := startListen(t)
	s := startServer(t, "--dev", "--admin-token", "a-long-and-secret-token", "--rate-limit", "100")
	admin := user{t, []string{"HAREPOST_URL=" + s.URL, "HAREPOST_ADMIN_TOKEN=a-long-and-secret-token"}}
	made := admin.run(exitOK, "accounts", "create", "shop", "--json")
	var shop struct {
		ID  string `json:"account_id"`
		Key string `json:"api_key"`
	}
	if err := json.Unmarshal([]byte(made.Stdout), &shop); err != nil {
		t.Fatal(err)
	}
	u := newUser(t, s.URL, shop.Key)
	admin.prints(shop.ID+"|shop|active|default|dev", exitOK, "accounts", "list")
	admin.prints(shop.ID+"|shop|created", exitOK, "accounts", "get", shop.ID)
	admin.prints("1,200", exitOK, "accounts", "set", shop.ID, "--rate-limit", "1200", "--name", "The shop")
	admin.prints("no limit|The shop", exitOK, "accounts", "set", shop.ID, "--rate-limit", "0")
	admin.prints("default", exitOK, "accounts", "set", shop.ID, "--default-rate-limit")
	admin.prints("trusted", exitOK, "accounts", "set", shop.ID, "--trusted")
	if r := admin.run(exitOK, "accounts", "set", shop.ID, "--untrusted"); strings.Contains(r.Stdout, "trusted") {
		t.Errorf("still trusted: %s", r.Stdout)
	}
	admin.prints("harepost send", exitOK, "accounts", "create", "own", "--trusted")
	admin.prints("suspended", exitOK, "accounts", "set", shop.ID, "--suspend")
	u.prints("403|suspended", exitNotAllowed, "send", l.url, "-d", "x")
	admin.prints("active", exitOK, "accounts", "set", shop.ID, "--resume")
	u.run(exitOK, "send", l.url, "-d", "x", "--wait")
	admin.prints("400", exitRefused, "accounts", "set", shop.ID, "--name", "")

	old := strings.TrimSpace(u.run(exitOK, "secret", "show").Stdout)
	rotated := strings.TrimSpace(u.prints("sign until", exitOK, "secret", "rotate", "--overlap", "1h").Stdout)
	if now := strings.TrimSpace(u.run(exitOK, "secret", "show").Stdout); rotated == old || now != rotated {
		t.Errorf("%q became %q, and %q is shown", old, rotated, now)
	}

	admin.prints("--yes", exitUsage, "accounts", "delete", shop.ID)
	u.run(exitOK, "deliveries", "list")
	admin.prints("is deleted", exitOK, "accounts", "delete", shop.ID, "--yes")
	u.run(exitNotAllowed, "deliveries", "list")
	admin.prints("404", exitNotFound, "accounts", "get", shop.ID)
	u.prints("no admin token", exitUsage, "accounts", "list")
	user{t, []string{"HAREPOST_URL=" + s.URL, "HAREPOST_ADMIN_TOKEN=another"}}.prints("401|HAREPOST_ADMIN_TOKEN", exitNotAllowed, "accounts", "list")
	l.end(t)
}

func TestRevokedKeyIsRefused(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	made := u.prints("hp_live_|not shown again", exitOK, "keys", "create")
	id, key := strings.Fields(made.Stdout)[0], strings.Fields(made.Stdout)[1]
	u.prints(id+"|LAST USED", exitOK, "keys", "list")
	newUser(t, s.URL, key).run(exitOK, "deliveries", "list")
	u.prints(id+" is revoked", exitOK, "keys", "revoke", id)
	newUser(t, s.URL, key).run(exitNotAllowed, "deliveries", "list")
	u.run(exitNotFound, "keys", "revoke", id)
}

func TestDomainIsPendingUntilRecordIsPublished(t *testing.T) {
	t.Parallel()
	names := harnesstest.NameServer(t)
	s := startServer(t, "--dev", "--dns-resolver", names.Addr())
	u := newUser(t, s.URL, s.devKey())
	r := u.run(exitOK, "domains", "add", "your-app.com", "--json")
	var added struct {
		Record struct{ Name, Value string }
	}
	if err := json.Unmarshal([]byte(r.Stdout), &added); err != nil || added.Record.Value == "" {
		t.Fatalf("%v in\n%s", err, r.Stdout)
	}
	u.prints("_harepost-challenge.your-app.com|TXT|"+added.Record.Value, exitOK, "domains", "add", "your-app.com")
	u.prints("still pending", exitTemporary, "domains", "verify", "your-app.com")
	u.prints("pending", exitOK, "domains", "list")
	u.prints("not verified", exitNotAllowed, "send", "https://your-app.com/hook", "-d", "{}")

	if err := names.SetType(added.Record.Name, "TXT", added.Record.Value); err != nil {
		t.Fatal(err)
	}
	// The server may cache the response without the record for some seconds.
	cmdtest.Eventually(t, "is verified", func() string {
		return runProcess(t, u.env, "domains", "verify", "your-app.com").Stdout
	})
	u.prints("your-app.com|verified", exitOK, "domains", "list")
	u.prints("is verified|added", exitOK, "domains", "get", "your-app.com")
	u.prints("400", exitRefused, "domains", "add", "*.your-app.com")
	u.prints("404", exitNotFound, "domains", "verify", "never-added.com")
	u.prints("is removed", exitOK, "domains", "delete", "your-app.com")
	u.prints("404", exitNotFound, "domains", "get", "your-app.com")
}

func TestSendCommand(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	secret := signingSecret(t, s)
	l := startListen(t, "--secret", secret, "--json")

	body := `{"order": "ord_1"}` + "\n"
	file := filepath.Join(t.TempDir(), "body.json")
	if err := os.WriteFile(file, []byte(body), 0o600); err != nil {
		t.Fatal(err)
	}
	r := u.prints("delivered|200|ATTEMPT", exitOK, "send", l.url+"/orders?x=1", "--data-file", file, "--sign", "--wait",
		"-H", "X-Trace: abc", "-X", "PUT", "--idempotency-key", "ord_1", "--label", "orders", "--metadata", `{"a":1}`)
	id := strings.Fields(r.Stdout)[0]

	var got struct {
		Method, URI string
		Headers     map[string][]string
		Body        []byte `json:"body_base64"`
		Harepost    string `json:"harepost_signature"`
		Standard    string `json:"standard_webhooks_signature"`
	}
	if err := json.Unmarshal([]byte(l.Stdout.String()), &got); err != nil {
		t.Fatal(err)
	}
	if got.Method != "PUT" || got.URI != "/orders?x=1" || string(got.Body) != body || got.Harepost != "valid" || got.Standard != "valid" ||
		got.Headers["X-Trace"][0] != "abc" || got.Headers["Content-Type"][0] != "application/json" {
		t.Errorf("received %+v", got)
	}

	u.prints(id+"|duplicate", exitOK, "send", l.url+"/orders?x=1", "--data-file", file, "-X", "PUT", "--idempotency-key", "ord_1")
	image := []byte("\x89PNG\r\n\x1a\n\x00\xff")
	cmdtest.WriteFile(t, file, image)
	u.prints("delivered", exitOK, "send", l.url+"/image", "--data-file", file, "--wait")
	if want := fmt.Sprintf(`"body_base64":%q`, base64.StdEncoding.EncodeToString(image)); !strings.Contains(l.Stdout.String(), want) {
		t.Errorf("%s is not in\n%s", want, l.Stdout.String())
	}
	u.prints("warning: |Authorization", exitOK, "send", l.url, "-H", "Authorization: Bearer x")
	u.prints(id+"|delivered", exitOK, "deliveries", "get", id)
	u.prints(id, exitOK, "deliveries", "list", "--label", "orders", "--status", "delivered")
	u.prints(`"attempts": [`, exitOK, "deliveries", "get", id, "--json")
	u.prints("X-Trace: abc|"+strings.TrimSpace(body), exitOK, "deliveries", "get", id, "--payload")
	u.prints("whsec_", exitOK, "secret", "show")
	u.prints("queued", exitOK, "send", l.url, "--not-before", "1h", "--expires-at", "2h", "--ignore-retry-after")
	u.prints("expires_at", exitRefused, "send", l.url, "--not-before", "2h", "--expires-at", "1h")
	u.prints("404", exitNotFound, "deliveries", "get", "hr_00000000000000000000000000")
	u.prints("400", exitRefused, "deliveries", "list", "--status", "lost")
	u.prints("400", exitRefused, "send", s.URL) // a server refuses to send to itself
	if status := l.end(t); status != exitFailed {
		t.Errorf("listen --secret exited with status %d after unsigned requests, want 1", status)
	}
}

func TestWaitReportsHowDeliveryEnded(t *testing.T) {
	t.Parallel()
	refusing := startListen(t, "--status", "422")
	failing := startListen(t, "--status", "500")
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	u.prints(`rejected|422|response to attempt 1|{"error":"refused on purpose"}`, exitUndelivered, "send", refusing.url, "--wait")
	u.prints("dead_letter|500", exitUndelivered, "send", failing.url, "--wait", "--max-attempts", "2", "--base-delay", "100ms")
	r := u.prints("is still|after 300ms", exitStillPending, "send", failing.url, "--wait", "--wait-timeout", "300ms", "--base-delay", "1m", "--jitter", "none")
	id := strings.Fields(r.Stdout)[0]
	cmdtest.Eventually(t, "retrying", func() string { return u.output("deliveries", "get", id) })
	u.prints(id+"|still retrying", exitStillPending, "deliveries", "get", id, "--wait", "--wait-timeout", "100ms")
	refusing.end(t)
	failing.end(t)
}

func TestListContinuesAtCursor(t *testing.T) {
	t.Parallel()
	l := startListen(t)
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	for range 3 {
		u.run(exitOK, "send", l.url, "-d", "x")
	}
	u.prints("TARGET", exitOK, "deliveries", "list", "--until", "1h")
	if none := u.run(exitOK, "deliveries", "list", "--until", "1h"); strings.Contains(none.Stdout, "hr_") {
		t.Errorf("want no deliveries older than an hour:\n%s", none.Stdout)
	}
	all := u.run(exitOK, "deliveries", "list", "--all", "--json", "--since", "1h")
	if lines := strings.Split(strings.TrimSpace(all.Stdout), "\n"); len(lines) != 3 || !json.Valid([]byte(lines[2])) {
		t.Errorf("--all --json:\n%s", all.Stdout)
	}
	if n := strings.Count(u.run(exitOK, "deliveries", "list", "--all").Stdout, "\n"); n != 4 {
		t.Errorf("--all printed %d lines, want a header and 3 rows", n)
	}
	first := u.prints("--cursor ", exitOK, "deliveries", "list", "--limit", "2")
	cursor := strings.Fields(first.Stderr[strings.Index(first.Stderr, "--cursor "):])[1]
	second := u.run(exitOK, "deliveries", "list", "--limit", "2", "--cursor", cursor)
	if a, b := strings.Count(first.Stdout, "hr_"), strings.Count(second.Stdout, "hr_"); a != 2 || b != 1 {
		t.Errorf("pages of %d and %d deliveries, want 2 and 1:\n%s%s", a, b, first.Stdout, second.Stdout)
	}
	l.end(t)
}

// The API returns short pages when few deliveries match.
func TestListFetchesPagesUntilEnoughMatches(t *testing.T) {
	item := func(id string) string {
		return `{"queue_id":"` + id + `","target":"https://a.example/?a&b","method":"POST","status":"queued","created_at":"2026-06-10T14:22:10Z","updated_at":"2026-06-10T14:22:10Z","attempts":0,"new":1}`
	}
	for _, path := range []string{"/v1/deliveries", "/v1/dead-letters"} {
		pages := func() map[string][]string {
			return map[string][]string{
				"GET " + path + "?label=rare&limit=3":           {`200 {"data":[],"next_cursor":"c1","warnings":["w"]}`},
				"GET " + path + "?cursor=c1&label=rare&limit=3": {`200 {"data":[` + item("hr_1") + `],"next_cursor":"c2","warnings":["w"]}`},
				"GET " + path + "?cursor=c2&label=rare&limit=2": {`200 {"data":[],"next_cursor":"c3","warnings":["w"]}`},
				"GET " + path + "?cursor=c3&label=rare&limit=2": {`200 {"data":[` + item("hr_2") + `,` + item("hr_3") + `],"next_cursor":"c4","warnings":["w"]}`},
			}
		}
		command := strings.TrimPrefix(path, "/v1/")
		for _, flags := range [][]string{nil, {"--json"}} {
			_, env := cmdtest.CannedAPI(t, pages())
			r := runProcess(t, env, append([]string{command, "list", "--label", "rare", "--limit", "3"}, flags...)...)
			if r.Status != exitOK || strings.Count(r.Stdout, "hr_") != 3 || strings.Count(r.Stderr, "warning: w") != 1 {
				t.Errorf("%s %q: status %d\n%s%s", command, flags, r.Status, r.Stdout, r.Stderr)
			}
			if flags == nil {
				if !strings.Contains(r.Stderr, "--cursor c4") {
					t.Errorf("%s: %s", command, r.Stderr)
				}
				continue
			}
			var page struct {
				Data []struct{ New int }
				Next string `json:"next_cursor"`
			}
			if err := json.Unmarshal([]byte(r.Stdout), &page); err != nil || len(page.Data) != 3 || page.Data[2].New != 1 || page.Next != "c4" || !strings.Contains(r.Stdout, "?a&b") {
				t.Errorf("%s: %v in\n%s", command, err, r.Stdout)
			}
		}
	}
}

// After an error, the command prints the results so far and the cursor to resume from.
func TestListPrintsPartialResultsOnError(t *testing.T) {
	_, env := cmdtest.CannedAPI(t, map[string][]string{
		"GET /v1/deliveries?limit=25":           {`200 {"data":[{"queue_id":"hr_1","target":"https://a.example/","method":"POST","status":"queued","created_at":"2026-06-10T14:22:10Z","updated_at":"2026-06-10T14:22:10Z","attempts":0}],"next_cursor":"c1"}`},
		"GET /v1/deliveries?cursor=c1&limit=24": {`503 {"error":"overloaded"}`},
	})
	r := runProcess(t, env, "deliveries", "list")
	if r.Status != exitTemporary || !strings.Contains(r.Stdout, "hr_1") || !strings.Contains(r.Stderr, "--cursor c1") || !strings.Contains(r.Stderr, "overloaded") {
		t.Errorf("status %d\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
}

func TestCommandNamesServerThatDoesNotRespond(t *testing.T) {
	t.Parallel()
	url := strings.TrimSuffix(cmdtest.RefusingURL(), "/")
	newUser(t, url, "hp_live_x").prints("no response from "+url, exitTemporary, "deliveries", "list")
}

func TestSendReportsRateLimit(t *testing.T) {
	t.Parallel()
	l := startListen(t)
	s := startServer(t, "--dev", "--rate-limit", "1")
	u := newUser(t, s.URL, s.devKey())
	u.run(exitOK, "send", l.url, "-d", "x")
	u.prints("429|try again in", exitTemporary, "send", l.url, "-d", "x")
	l.end(t)
}

func TestCheckOfSoundDirectory(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	s.send(s.devKey(), cmdtest.RefusingURL())
	locked := runProcess(t, nil, "check", "--data-dir", s.DataDir)
	if locked.Status != exitFailed || !strings.Contains(locked.Stderr, "a server has") {
		t.Errorf("under a running server: status %d\n%s%s", locked.Status, locked.Stdout, locked.Stderr)
	}
	s.Kill()
	for range 2 { // check must not change the directory
		r := runProcess(t, nil, "check", "--data-dir", s.DataDir, "--json")
		var report struct {
			Log    struct{ Entries int }
			State  map[string]any
			Damage []string
		}
		if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || r.Status != exitOK {
			t.Fatalf("status %d, %v:\n%s%s", r.Status, err, r.Stdout, r.Stderr)
		}
		if report.Log.Entries < 2 || len(report.Damage) != 0 || report.State == nil {
			t.Errorf("%+v", report)
		}
	}
	text := runProcess(t, []string{"HAREPOST_DATA_DIR=" + s.DataDir}, "check")
	if text.Status != exitOK || !strings.Contains(text.Stdout, "sound") {
		t.Errorf("status %d\n%s%s", text.Status, text.Stdout, text.Stderr)
	}
	if r := runProcess(t, nil, "check", "--data-dir", t.TempDir()); r.Status != exitFailed || !strings.Contains(r.Stderr, "is not a data directory") {
		t.Errorf("an empty directory: status %d\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
}

func signingSecret(t *testing.T, s *serverProcess) string {
	t.Helper()
	_, text := s.request("GET", "/v1/signing-secret", s.devKey(), "")
	var answer struct {
		Secret string `json:"signing_secret"`
	}
	if err := json.Unmarshal([]byte(text), &answer); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return answer.Secret
}
