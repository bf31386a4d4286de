package main

import (
	"crypto/sha1"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A twin is a shop with a second server, which has an account "live" of its own.
type twin struct {
	*shop
	second   *live.Server
	url      string // of a proxy to the second server, which fails the test for a DELETE
	there    string // the flag for that proxy
	writes   atomic.Int64
	refusing atomic.Value // the part of a path whose writes get 503
}

func openTwin(t *testing.T) *twin {
	second, err := live.Start()
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, second.Close()) })
	ignoreDisk(second)
	w := &twin{shop: openShop(t), second: second}
	t.Setenv("HAREPOST_API_KEY", "")
	address, err := url.Parse(second.URL)
	must.NoError(t, err)
	forward, connections := httputil.NewSingleHostReverseProxy(address), &http.Transport{}
	forward.Transport = connections
	t.Cleanup(connections.CloseIdleConnections)
	w.url = serveAt(t, http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			t.Errorf("DELETE %s", r.URL)
		}
		if r.Method != http.MethodGet {
			w.writes.Add(1)
			if part, _ := w.refusing.Load().(string); part != "" && strings.Contains(r.URL.Path, part) {
				rw.WriteHeader(http.StatusServiceUnavailable)
				return
			}
		}
		forward.ServeHTTP(rw, r)
	}))
	w.there = " --url " + w.url
	return w
}

// sync runs "servers sync", and checks that it prints no secret and only reads the first server.
func (w *twin) sync(flags string, want int, texts ...string) string {
	w.t.Helper()
	w.takeRequests()
	out := w.run("servers sync --to-url "+w.url+" "+flags, want, texts...)
	for _, secret := range []string{"whsec_", "hp_live_", "hunter2", "PRIVATE KEY"} {
		if strings.Contains(out, secret) {
			w.t.Errorf("%s: the output has %s:\n%s", flags, secret, out)
		}
	}
	for _, r := range w.takeRequests() {
		if !strings.HasPrefix(r, "GET ") {
			w.t.Errorf("%s: the first server got %s", flags, r)
		}
	}
	return out
}

// same checks that a command prints the same on both servers.
func (w *twin) same(line string) {
	w.t.Helper()
	must.Equal(w.t, line, w.run(line+w.there, exit.OK), w.run(line, exit.OK))
}

// "servers sync" prints no secret.
func TestSyncCopiesSettingsAfterShowingThem(t *testing.T) {
	w := openTwin(t)
	w.run("accounts create erp --trusted", exit.OK)
	w.run("accounts set live --trusted --rate-limit 600", exit.OK)
	for _, account := range []string{" --account-id erp", " --account-id live"} {
		w.run("policy set --max-attempts 15 --retry-on 409"+account, exit.OK)
		w.run(`event-types create sold --description Sold --schema {"type":"object"}`+account, exit.OK)
		w.run("event-types create old"+account, exit.OK)
		w.run("event-types delete old"+account, exit.OK)
		w.run("signature-format set --preset github"+account, exit.OK)
	}
	w.run("accounts set erp --suspend", exit.OK)
	differences := []string{"false -> true", "default -> 600 a minute", "signing secret", "max_attempts 25 -> 15", "event type old", "signature format", "suspension"}
	w.sync("--dry-run", exit.OK, differences...)
	w.sync("", exit.Usage, append(differences, "--yes")...)
	must.Equal(t, "writes without --yes", w.writes.Load(), 0)

	w.sync("erp --yes", exit.OK, "Made 8 of 8 changes")
	w.sync("--yes --json", exit.OK, `"done": true`, `"account": "live"`)
	w.writes.Store(0)
	w.sync("", exit.OK, w.url+" has the settings of")
	must.Equal(t, "writes without a difference", w.writes.Load(), 0)
	for _, account := range []string{" --account-id erp", " --account-id live"} {
		w.same("secret show" + account)
		w.same("policy show" + account)
		w.run("event-types get sold --json"+account+w.there, exit.OK, `"Sold"`, `"object"`)
		w.run("event-types get old --json"+account+w.there, exit.OK, `"archived": true`)
		w.run("signature-format get"+account+w.there, exit.OK, "X-Hub-Signature-256")
	}
	w.run("accounts get erp"+w.there, exit.OK, "suspended", "trusted")
	w.run("accounts get live"+w.there, exit.OK, "active", "trusted", "600")

	w.run("secret set --account-id live --secret @"+cmdtest.TempFile(t, w.second.Secret+"\n"), exit.OK, "is set")
	w.run("event-types update sold --description Gone --account-id live", exit.OK)
	w.sync("--yes", exit.OK, `description "Sold" -> "Gone"`, "Made 2 of 2")
	w.run("secret show --account-id live"+w.there, exit.OK, w.second.Secret)
}

func TestSyncCopiesOperationalEndpoints(t *testing.T) {
	w := openTwin(t)
	const path = "/operational-webhook/endpoint"
	at := func(url, key string) svixuser.Resource {
		return svixuser.APIAt(t, strings.TrimPrefix(url, "http://"), key)
	}
	first, second := at(w.server.URL, w.server.APIKey), at(w.second.URL, w.second.APIKey)
	first.Post(path, `{"url":"http://127.0.0.1:9999/hunter2","uid":"ops","filterTypes":["endpoint.disabled"]}`).Is(201)
	first.Put(path+"/ops/headers", `{"headers":{"X-Team":"ops"}}`).Is(204)
	w.sync("--yes", exit.OK, "operational webhook to 127.0.0.1:9999")
	first.Post(path+"/ops/secret/rotate", `{}`).Is(204)
	first.Put(path+"/ops", `{"url":"http://127.0.0.1:9999/hunter2","uid":"ops","description":"Pager"}`).Is(200)
	w.sync("--yes", exit.OK, "secret differs", `description "" -> "Pager"`)
	w.sync("--to-url "+w.url, exit.OK, "has the settings of")
	w.sync("--to-url "+w.url+"/other", exit.Usage, "--to-url: it takes one value")
	second.Read(path+"/ops/secret").Has(`{"key":%q}`, first.Read(path+"/ops/secret").Text("key"))
	second.Read(path + "/ops/headers").Has(`{"headers":{"X-Team":"ops"}}`)
	first.Put(path+"/ops/headers", `{"headers":{"Authorization":"hunter2"}}`).Is(204)
	w.sync("--yes", exit.Failed, "manual", "the API hides some of its headers")
}

// "servers sync" deletes nothing.
func TestSyncKeepsWhatOnlyTheSecondServerHas(t *testing.T) {
	w := openTwin(t)
	for _, line := range []string{"accounts create extra", "accounts set live --trusted"} {
		w.run(line+w.there, exit.OK)
	}
	for _, line := range []string{"event-types create own", "signature-format set --preset stripe", "policy set --max-attempts 9"} {
		w.run(line+" --account-id live"+w.there, exit.OK)
	}
	w.run("accounts create org_shop", exit.OK)
	for range 2 {
		must.NoError(t, w.server.AddAccount("double"))
	}
	w.sync("--yes", exit.Failed, "only on "+w.url, "event type own", "max_attempts 9 -> 25", "--untrusted"+w.there, `2 accounts with the name "double"`, "organization's", "3 differences need")
	if list := w.run("accounts list"+w.there, exit.OK, "extra"); strings.Count(list, "acc_") != 2 {
		t.Errorf("the accounts:\n%s", list)
	}
	w.run("accounts get live"+w.there, exit.OK, "trusted")
	w.run("event-types get own --account-id live"+w.there, exit.OK)
	w.run("signature-format get --account-id live"+w.there, exit.OK, "Stripe-Signature")
	w.run("policy show --json --account-id live"+w.there, exit.OK, `"attempts_source": "server"`)

	w.sync("--to-admin-token @"+cmdtest.TempFile(t, "another-token-of-a-test"), exit.NotAllowed, w.url, "HAREPOST_TO_ADMIN_TOKEN")
	w.sync("nobody", exit.NotFound, "nobody")
	w.sync(w.there, exit.Usage, "are both")
}

// "servers sync" names a new account only when the account has its settings.
func TestSyncNamesANewAccountLastAndResumes(t *testing.T) {
	w := openTwin(t)
	w.run("accounts create erp --trusted", exit.OK)
	w.run("event-types create sold --account-id erp", exit.OK)
	w.refusing.Store("/event-type/")
	w.sync("erp --yes", exit.Temporary, "Not made: erp, event type sold", "Made 2 of 4")
	w.run("accounts get erp"+w.there, exit.NotFound)
	w.refusing.Store("")
	w.run("signature-format set --account-id erp --preset github --secret @"+cmdtest.TempFile(t, "hunter2"), exit.OK)
	w.sync("--yes", exit.Failed, "add signature_secret", "while it differs")
	w.run("accounts get erp"+w.there, exit.NotFound)
	w.sync("--yes --secrets "+cmdtest.TempFile(t, `{"erp": {"signature_secret": "hunter2"}}`), exit.OK)
	if list := w.run("accounts list"+w.there, exit.OK, "erp"); strings.Count(list, "acc_") != 2 {
		t.Errorf("the accounts:\n%s", list)
	}
	w.same("secret show --account-id erp")
}

func TestSyncTakesHiddenValuesFromAFile(t *testing.T) {
	w, receiver, authority := openTwin(t), startGuardedReceiver(t), cmdtest.NewAuthority(t)
	identity, hunter2 := authority.Identity("shop", time.Now().Add(time.Hour)), cmdtest.TempFile(t, "hunter2")
	w.run("accounts set live --trusted", exit.OK)
	w.run("credentials set erp --account-id live --origin "+receiver+oauthFlags(receiver)+" --client-secret @"+hunter2, exit.OK)
	w.run("credentials set bank --account-id live --origin https://"+cmdtest.RefusingAddr().String()+" --cert "+cmdtest.TempFile(t, identity), exit.OK)
	w.run("signature-format set --account-id live --preset github --secret @"+hunter2, exit.OK)
	w.sync("--yes", exit.Failed, "add signature_secret", "add oauth.client_secret, oauth.extra_headers.X-Tenant", "add mtls.identity", "3 differences need")
	w.run("signature-format get --account-id live"+w.there, exit.NotFound)

	file := func(clientSecret, identity string) string {
		return "--yes --secrets " + cmdtest.TempFile(t, fmt.Sprintf(`{"live": {"signature_secret": "hunter2", "credentials": {
			"erp": {"oauth": {"client_secret": %q, "extra_headers": {"x-tenant": "7"}}}, "bank": {"mtls": {"identity": %q}}}}}`, clientSecret, identity))
	}
	w.sync(file("wrong", authority.Identity("other", time.Now().Add(time.Hour))), exit.Failed, "the original's certificates", "1 difference needs")
	w.run("signature-format get --account-id live"+w.there, exit.OK, "the format's own")
	send := "send " + receiver + "/hook --credential erp --wait --max-attempts 1 --account-id live" + w.there
	w.sync(file("hunter2", identity), exit.OK, "credential bank", "Made 1 of 1")
	w.run(send, exit.Undelivered, "oauth_failure")
	w.sync(file("hunter2", identity)+" --overwrite", exit.OK, "the values of --secrets")
	w.run(send, exit.OK)

	for text, want := range map[string]string{
		`{"lve": {}}`: `no account with the name "lve"`, `{"live": {"credentials": {"crm": {}}}}`: `no credential "crm"`, `{"live": {"secret": "hunter2"}}`: "the format is",
	} {
		w.sync("--secrets "+cmdtest.TempFile(t, text), exit.Usage, want)
	}
}

func TestSyncKeepsTheSettingsOfAssertions(t *testing.T) {
	w, origin := openTwin(t), "https://"+cmdtest.RefusingAddr().String()
	cert, key, _ := cmdtest.NewAuthority(t).Pair()
	w.run("accounts set live --trusted", exit.OK)
	set := " --account-id live --origin " + origin + " --token-url " + origin + " --client-id shop"
	signing := "credentials set entra" + set + " --jwt-key " + cmdtest.TempFile(t, string(key))
	w.run(signing+" --jwt-algorithm PS256", exit.Refused, "must be ES256", "(see --jwt-algorithm)")
	w.run(signing+" --jwt-x5t 12", exit.Refused, "(see --jwt-x5t)")
	w.run(signing+" --jwt-cert "+cmdtest.TempFile(t, string(key)), exit.Refused, "(see --jwt-cert)")
	leaf, _ := pem.Decode(cert)
	shown := []string{"ES256, valid for 60 s", "the-issuer", "k1", fmt.Sprintf("%X", sha1.Sum(leaf.Bytes))}
	w.run(signing+" --jwt-key-id k1 --jwt-expiry 1m --jwt-audience the-issuer --jwt-cert "+cmdtest.TempFile(t, string(cert)), exit.OK, shown...)
	w.run("credentials set bank"+set+" --auth-method tls_client_auth --cert "+cmdtest.TempFile(t, string(cert)+string(key)), exit.OK, "tls_client_auth")

	w.sync("--yes", exit.Failed, "add oauth.jwt_params.secret_base64", "add mtls.identity")
	withIdentity := func(text string) string {
		return "--yes --secrets " + cmdtest.TempFile(t, fmt.Sprintf(`{"live": {"credentials": {"entra": {"oauth": {"jwt_params": {"secret_base64": %q}}},
			"bank": {"mtls": {"identity": %q}}}}}`, key, text))
	}
	w.sync(withIdentity(strings.ReplaceAll(string(cert)+string(key), "\n", " ")), exit.Failed, "mtls.identity as valid PEM", "line ends")
	w.sync(withIdentity(string(cert)+string(key)), exit.OK)
	w.run("credentials get entra --account-id live"+w.there, exit.OK, shown...)
	w.run("credentials get bank --account-id live"+w.there, exit.OK, "tls_client_auth")
	w.sync("", exit.OK)
}

// No name server is asked: the first server's domains are canned, and the second only stores the domain.
func TestSyncAddsADomainAndPrintsItsRecord(t *testing.T) {
	w := openTwin(t)
	first, err := url.Parse(os.Getenv("HAREPOST_URL"))
	must.NoError(t, err)
	forward, connections := httputil.NewSingleHostReverseProxy(first), &http.Transport{}
	forward.Transport = connections
	t.Cleanup(connections.CloseIdleConnections)
	t.Setenv("HAREPOST_URL", serveAt(t, http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/domains" {
			forward.ServeHTTP(rw, r)
			return
		}
		fmt.Fprint(rw, `{"data":[{"domain":"example.com","status":"verified","verified_at":"2026-06-10T14:22:10Z"}]}`)
	})))
	id := w.id("accounts get live" + w.there)
	for range 2 {
		w.sync("--yes", exit.Failed, "publish the TXT record", "harepost-verify=", "harepost domains verify example.com --account-id "+id+w.there)
	}
}

func TestStatusOfSeveralServersHasTheWorstOfEach(t *testing.T) {
	w, down := openTwin(t), cmdtest.RefusingURL()
	first := os.Getenv("HAREPOST_URL")
	alone := w.run("status --json", exit.OK)
	t.Setenv("HAREPOST_SERVERS", first+","+w.url)
	w.run("status --account-id live", exit.OK, "server         "+first, "server         "+w.url, "VERDICT", "HAREPOST_URL="+first+" harepost destinations resume")
	w.run("status --strict", exit.Failed) // the first has a pause
	w.run("status --servers "+down+","+w.url, exit.Temporary, "error: no response from "+down, "see --servers", "server         "+w.url)
	w.run("status --servers "+first+","+w.url+"=@"+cmdtest.TempFile(t, "another-token-of-a-test"), exit.NotAllowed)
	w.run("status --servers "+w.url+"=@"+cmdtest.TempFile(t, w.second.APIKey), exit.OK, "API key")
	since := regexp.MustCompile(`"(since|data_bytes|free_bytes)": .*`) // a pause begins when the leader first sees it
	must.Equal(t, "with --url", since.ReplaceAllString(w.run("status --json --url "+first, exit.OK), ""), since.ReplaceAllString(alone, ""))

	var all struct {
		Verdict string
		Servers []struct {
			URL, Error string
			ExitStatus int `json:"exit_status"`
			Result     *struct{ Verdict string }
		}
	}
	must.NoError(t, json.Unmarshal([]byte(w.run("status --json --servers "+first+" --servers "+down, exit.Temporary)), &all))
	if s := all.Servers; all.Verdict != "error" || len(s) != 2 || s[0].URL != first || s[0].Result.Verdict != "notice" || s[1].ExitStatus != exit.Temporary || s[1].Error == "" || s[1].Result != nil {
		t.Errorf("%+v", all)
	}
	for flags, want := range map[string]string{
		"--servers " + first + w.there: "cannot be combined", "--servers " + first + "," + first: "twice", "--servers part-1": `--servers "part-1" is not a URL`, "--servers=": "must not be empty",
	} {
		w.run("status "+flags, exit.Usage, want)
	}
}

func TestFindOnSeveralServersTellsAMissFromAFailure(t *testing.T) {
	w, down := openTwin(t), cmdtest.RefusingURL()
	first := os.Getenv("HAREPOST_URL")
	w.run("apps create acme-east --account-id live"+w.there, exit.OK)
	t.Setenv("HAREPOST_SERVERS", w.url+","+first)
	rows := strings.Split(w.run("find acme --kind application --account-id live", exit.OK), "\n")
	if len(rows) != 4 || !strings.HasPrefix(rows[0], "SERVER") || !strings.HasPrefix(rows[1], first) || !strings.HasPrefix(rows[2], w.url) {
		t.Errorf("the exact match is not first: %q", rows)
	}
	w.run("find ord_1 --app Acme-Shop --account-id live", exit.OK, w.message)
	w.run("find ord_1 --json", exit.OK, w.message, `"exit_status": 8`, `"exit_status": 0`)
	w.run("find ord_2", exit.NotFound, "On "+first, "On "+w.url, "Searched:")
	w.run("find ord_1 --servers "+down+","+first, exit.OK, w.message, "Not searched: no response from "+down)
	w.run("find ord_2 --servers "+down+","+first, exit.Temporary, "not every server was searched")
	w.run("find ord_1 --cursor c", exit.Usage, "one server")
	w.run("find ord_1 --app acme", exit.Usage, "--app needs one account")
}

func TestMoveApprovesOnlyWhatWasApproved(t *testing.T) {
	w := openTwin(t)
	const account = " --account-id live"
	w.run("endpoints create acme http://127.0.0.1:9999/a --uid crm"+account, exit.OK)
	w.run("endpoints update acme crm --target http://127.0.0.1:9999/a --trust-target"+account, exit.OK)
	w.run("servers move acme --to-url "+w.url+account, exit.OK)
	w.run("endpoints get acme crm --json"+account+w.there, exit.OK, `"approved": true`)
	if out := w.run("endpoints get acme "+w.endpoint+" --json"+account+w.there, exit.OK, `"restricted": false`); strings.Contains(out, "approved") {
		t.Errorf("the move has approved %s", out)
	}
}
