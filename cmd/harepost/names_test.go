package main

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/resolve"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
)

// A shop is a server with one customer, behind a proxy that records the requests.
type shop struct {
	t                                          *testing.T
	server                                     *live.Server
	account, app, endpoint, message, targetURL string

	mu       sync.Mutex
	requests []string
	hidden   []string // beginnings of paths that get a 404, as behind a proxy
}

// ignoreDisk removes the reporter of a server's node, because this machine's disk may be nearly full.
func ignoreDisk(server *live.Server) {
	server.Conditions().Register("node", condition.Node, func(*condition.Survey) error { return nil })
}

// openShop starts the server, and points the commands at it.
func openShop(t *testing.T) *shop {
	server, err := live.Start()
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, server.Close()) })
	ignoreDisk(server)
	address, err := url.Parse(server.URL)
	must.NoError(t, err)
	s := &shop{t: t, server: server, targetURL: cmdtest.RefusingURL() + "hook"}
	forward, connections := httputil.NewSingleHostReverseProxy(address), &http.Transport{}
	forward.Transport = connections
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		s.requests = append(s.requests, r.Method+" "+r.URL.Path)
		if slices.ContainsFunc(s.hidden, func(p string) bool { return strings.HasPrefix(r.URL.Path, p) }) {
			r.URL.Path = "/v1/unknown"
		}
		s.mu.Unlock()
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { proxy.Close(); connections.CloseIdleConnections() })
	t.Setenv("HAREPOST_URL", proxy.URL)
	t.Setenv("HAREPOST_API_KEY", server.APIKey)
	t.Setenv("HAREPOST_ADMIN_TOKEN", live.AdminToken)
	s.account = s.id("accounts get live")
	s.app = s.id("apps create Acme-Shop --uid acme")
	s.endpoint = s.id("endpoints create acme " + s.targetURL + " --uid erp")
	s.run("destinations pause "+s.endpoint, exit.OK) // no attempt changes what the tests see
	s.run("event-types create order.paid", exit.OK)
	s.message = s.id("messages send acme order.paid -d {} --event-id ord_1")
	return s
}

// run runs a command line, checks its status and the texts in its output, and returns its standard output.
func (s *shop) run(line string, want int, texts ...string) string {
	s.t.Helper()
	var args []string
	for _, word := range scriptWord.FindAllString(line, -1) {
		args = append(args, strings.Trim(word, "'"))
	}
	status, stdout, stderr := runHere(s.t, args...)
	if status != want || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(stdout+stderr, text) }) {
		s.t.Errorf("%s: status %d, want %d and %q in\n%s%s", line, status, want, texts, stdout, stderr)
	}
	return stdout
}

// id returns the first word that a successful command prints.
func (s *shop) id(line string) string {
	s.t.Helper()
	id, _, _ := strings.Cut(s.run(line, exit.OK), " ")
	return id
}

// takeRequests returns the requests since the last call.
func (s *shop) takeRequests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	requests := s.requests
	s.requests = nil
	return requests
}

func (s *shop) hide(paths ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hidden = paths
}

// callsServer reports whether a command has the flags of a client.
func callsServer(command *kong.Node) bool {
	return slices.ContainsFunc(command.Flags, func(f *kong.Flag) bool { return f.Name == "admin-token-file" }) && command.Name != "serve"
}

func TestEveryIDOfACommandIsResolved(t *testing.T) {
	t.Parallel()
	notResolved := []string{
		"target", "file", "text", "cron", "messages send --batch", // not an object
		"sources refused name", "sources retry name", "sources purge name", // it has only a name, for which they suggest the nearest
		"accounts create name", "apps create name", "domains add domain", "queues create name", "messages send event-type", "--event-id", "--uid", "schedules create --id", "credentials set name", // a new one
		"inboxes create name",                                  // likewise
		"consumers seek consumer", "consumers delete consumer", // they read the list anyway, and suggest the nearest
		"servers move app", "servers move --account-id", // it finds the account on both servers, and moves no customer by a guess
		"listen --token", "listen --replay", // a credential; a message of an application that the token may name
		"--client-id", "--jwt-key-id", // of a token server
		"cluster remove id", "cluster transfer id", "svix token org", "--actor", "--object", "--schedule-id", // the server takes its only name
	}
	mentionsID := regexp.MustCompile(`\b(ids?|uid|app|APP|ENDPOINT|ACCOUNT)\b`)
	for _, command := range commandModel(t).Model.Leaves(true) {
		if !callsServer(command) {
			continue
		}
		path := strings.TrimPrefix(regexp.MustCompile(` \(.*\)`).ReplaceAllString(command.FullPath(), ""), "harepost ")
		check := func(name string, v *kong.Value) {
			if !resolve.IsKind(v.Tag.Get("names")) && !slices.Contains(notResolved, name) && !slices.Contains(notResolved, path+" "+name) {
				t.Errorf("%s %s: give it a names tag of package resolve, or list it here with the reason", path, name)
			}
		}
		for _, argument := range command.Positional {
			check(argument.Name, argument)
		}
		for _, f := range command.Flags {
			if !f.IsBool() && f.Name != "admin-token" && mentionsID.MatchString(f.Name+" "+f.PlaceHolder+" "+f.Help) || f.Tag.Has("names") {
				check("--"+f.Name, f.Value)
			}
		}
	}
}

// Each command gets names for all of its objects, and a mistyped one for the last.
func TestEveryCommandSuggestsTheNearestName(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	s := openShop(t)
	s.run("keys create --name deploy", exit.OK)
	s.run("operator-tokens create --name nightly --scope read", exit.OK)
	s.run("queues create mail", exit.OK)
	s.run("inboxes create payments --provider stripe", exit.OK)
	s.run("domains add example.com", exit.OK)
	s.run("credentials set bank --origin https://127.0.0.1:9 --ca "+cmdtest.TempFile(t, string(cmdtest.NewAuthority(t).PEM)), exit.OK)
	s.run("schedules create @yearly "+s.targetURL+" --id report --paused", exit.OK)
	names := map[string]string{
		"account": "live", "key": "deploy", "operator-token": "nightly", "application": "Acme-Shop", "endpoint": s.targetURL,
		"message": "ord_1", "event-type": "order.paid", "domain": "example.com", "queue": "mail", "credential": "bank", "schedule": "report", "target": s.targetURL,
		"inbox": "payments", "consumer": "worker",
	}
	hasNoList := []string{"message", "delivery", "job"}
	needed := map[string]string{"yes": "--yes", "since": "--since=1h", "data": "--data={}", "suspend": "--suspend", "metadata": "--metadata={}", "group": "--group=a", "cron": "--cron=@daily", "provider": "--provider=github"}
	required := map[string]string{"parallelism": "2", "filter": "{}", "secret": "-", "to-url": cmdtest.RefusingURL()}
	for _, command := range commandModel(t).Model.Leaves(true) {
		var args []string
		last, kind := -1, ""
		for i, argument := range command.Positional {
			if args = append(args, names[cmp.Or(argument.Tag.Get("names"), argument.Name)]); argument.Tag.Has("names") {
				last, kind = i, argument.Tag.Get("names")
			}
		}
		if last < 0 || kind == "destination" || kind == "event-type" && command.Name == "create" {
			continue
		}
		want := `did you mean "` + args[last] + `"`
		if args[last] += "x"; slices.Contains(hasNoList, kind) {
			want = `"` + args[last] + `"; `
		}
		for _, f := range command.Flags {
			if flag := needed[f.Name]; flag != "" && kind != "delivery" {
				args = append(args, flag)
			} else if f.Required {
				args = append(args, "--"+f.Name+"="+required[f.Name])
			} else if f.Name == "never-expires" { // something to change
				args = append(args, "--never-expires")
			}
		}
		for n := command; n.Parent != nil; n = n.Parent {
			args = slices.Insert(args, 0, n.Name)
		}
		s.run(strings.Join(args, " "), exit.NotFound, want)
	}
}

func TestIDOrUIDCostsNoFurtherRequest(t *testing.T) {
	s := openShop(t)
	for _, line := range []string{
		"accounts get " + s.account, "apps get acme", "apps get " + s.app + " --account-id " + s.account,
		"endpoints secret acme erp", "endpoints secret acme " + s.endpoint, "messages attempts acme ord_1 --endpoint erp",
	} {
		s.takeRequests()
		s.run(line, exit.OK)
		if requests := s.takeRequests(); len(requests) != 1 {
			t.Errorf("%s: %q", line, requests)
		}
	}
}

func TestNamesSelectOnlyASingleExactMatch(t *testing.T) {
	s := openShop(t)
	s.run("apps portal Acme-Shop", exit.OK, "/portal")
	s.run("endpoints get Acme-Shop "+s.targetURL, exit.OK, s.endpoint)
	s.run("messages send Acme-Shop order.paid -d @"+cmdtest.TempFile(t, `{"a":1}`)+" --event-id ord_2", exit.OK)
	s.run("messages get acme ord_2", exit.OK, `"a":`)
	s.run("apps get "+s.id("apps create 'A/B Ltd'"), exit.OK)
	s.run("apps delete 'A/B Ltd' --yes", exit.OK, "is deleted")

	s.run("apps create acme --uid other", exit.OK)
	s.run("apps get acme", exit.OK, s.app) // a uid precedes a name
	twin := s.id("apps create Acme-Shop")
	s.takeRequests()
	s.run("apps delete Acme-Shop --yes", exit.NotFound, `more than one application matches "Acme-Shop"`, s.app, "uid acme", twin)
	s.run("apps delete Acme-S --yes", exit.NotFound, `no application has the id, uid or name "Acme-S"; did you mean "Acme-Shop"?`)
	s.run("apps delete ACME --yes", exit.NotFound, `did you mean`)
	s.run("apps delete "+s.endpoint+" --yes", exit.NotFound, "it is the id of an endpoint; run: harepost endpoints get "+s.endpoint)
	s.run("apps delete 'no such' --yes", exit.NotFound, "harepost find 'no such'")
	if requests := s.takeRequests(); slices.ContainsFunc(requests, func(r string) bool { return !strings.HasPrefix(r, "GET ") }) {
		t.Errorf("a change without a single match: %q", requests)
	}

	key := s.id("keys create --name deploy")
	s.run("keys revoke deploy", exit.OK, key+" is revoked")
}

func TestOperatorActsOnAnAccountByName(t *testing.T) {
	s := openShop(t)
	s.run("accounts create other", exit.OK)
	s.run("apps get acme --account-id other", exit.NotFound, "harepost find acme --account-id other")
	s.run("apps get acme --account-id=", exit.Usage, "must not be empty")

	t.Setenv("HAREPOST_ACCOUNT_ID", "other")
	s.run("apps get acme", exit.OK, s.app) // the API key precedes the variable,
	if list := s.run("audit list", exit.OK); strings.Contains(list, s.app) {
		t.Errorf("audit list ignores HAREPOST_ACCOUNT_ID:\n%s", list) // except where 0.2.0 reads it
	}

	t.Setenv("HAREPOST_API_KEY", "")
	t.Setenv("HAREPOST_ACCOUNT_ID", "live")
	s.run("endpoints list Acme-Shop", exit.OK, s.endpoint)
	s.run("messages send Acme-Shop order.paid -d {}", exit.OK, " --account-id "+s.account)
	s.run("deliveries list", exit.OK, s.targetURL)
	s.run("keys list", exit.OK, "hp_live_")

	t.Setenv("HAREPOST_ACCOUNT_ID", "")
	s.run("apps list", exit.Usage, "--account-id NAME")
}

func TestIDOfAnotherKindLeadsOn(t *testing.T) {
	s := openShop(t)
	delivery := s.id("deliveries get " + s.message)
	s.run("deliveries get ord_1", exit.OK, delivery)
	for _, ids := range []string{"acme " + delivery, delivery, "--json " + s.message} {
		s.run("messages get "+ids, exit.OK, s.message)
	}
	s.run("endpoints get "+s.endpoint, exit.OK, s.targetURL)
	s.run("messages resend "+s.message+" erp", exit.OK, "is queued")
	s.run("messages get "+s.id("send "+s.targetURL+" --delay 1h"), exit.NotFound, "it is the id of a delivery; run: harepost deliveries get hr_")
	s.run("destinations get "+s.endpoint, exit.OK, "flow:"+s.endpoint)
	s.run("accounts get "+s.message, exit.NotFound, "run: harepost messages get "+s.message)

	var task struct {
		ID   string
		Data struct{ JobID string }
	}
	must.NoError(t, json.Unmarshal([]byte(s.run("endpoints recover acme erp --since 1h --json", exit.OK)), &task))
	s.run("jobs get "+task.ID, exit.OK, task.Data.JobID)

	s.run("endpoints create acme "+s.targetURL+"/second", exit.OK)
	s.run("deliveries cancel "+s.id("messages send acme order.paid -d {}"), exit.NotFound, "more than one delivery", s.targetURL+"/second")
	s.run("deliveries cancel nonsense "+delivery, exit.NotFound, `no delivery has the id, message id or event id "nonsense"`, delivery+"  canceled")

	s.run("messages get "+s.message+" --api-key hp_live_wrong", exit.Usage, "give the application before the id")
}

func TestSendWarnsOfAMessageThatIsProbablyWrong(t *testing.T) {
	s := openShop(t)
	s.run("endpoints update acme erp --event-type order.paid", exit.OK)
	if _, _, stderr := runHere(t, "messages", "send", "acme", "order.paid", "-d", "{}"); strings.Contains(stderr, "warning") {
		t.Errorf("a correct message: %s", stderr)
	}
	const unmatched = "warning: the message is stored, but no endpoint subscribes to it: harepost endpoints list acme"
	if out := s.run("messages send acme order.payd -d {} --json", exit.OK, `order.payd is unknown`, `did you mean "order.paid"?`, unmatched); !json.Valid([]byte(out)) {
		t.Errorf("--json printed %s", out)
	}
	s.run("messages send acme shipped -d {}", exit.OK, "harepost event-types create shipped")
	s.run("event-types delete order.paid", exit.OK)
	s.run("messages send acme order.paid -d {}", exit.OK, "warning: the event type order.paid is archived", "order.paid --no-archived")
	s.run("event-types update order.paid --no-archived", exit.OK)
	s.run("endpoints disable acme erp", exit.OK)
	s.run("messages send acme order.paid -d {}", exit.OK, "every endpoint that subscribes to it is disabled")
}

func TestMistakesGetAdvice(t *testing.T) {
	s := openShop(t)
	s.run("messages send acme order.paid -d <order/>", exit.Usage, "add --raw")
	s.run("serve --config "+cmdtest.TempFile(t, "data_dri = x"), exit.Usage, `did you mean "data-dir"?`)

	t.Setenv("HAREPOST_API_KEY", strings.TrimSpace(s.run("svix token --account-id live", exit.OK)))
	s.run("apps get Acme-Shop", exit.OK, s.app)
	s.run("deliveries list", exit.NotAllowed, "this is a Svix token")

	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<html><body>404</body></html>", http.StatusNotFound)
	}))
	defer page.Close()
	if status, _, stderr := runHere(t, "health", "--url", page.URL); status != exit.Failed || strings.Contains(stderr, "<html>") || !strings.Contains(stderr, "does not pass /readyz") {
		t.Errorf("health behind a proxy: status %d, %s", status, stderr)
	}
}

func TestFilterThatCanMatchNothingWarns(t *testing.T) {
	s := openShop(t)
	s.run("apps create Shop --uid store", exit.OK)
	const period = " --since 2027-01-04 --until 2027-01-04"
	for _, line := range []string{"deliveries list", "dead-letters list --all", "dead-letters replay --yes", "deliveries cancel --dry-run", "audit list", "messages list store"} {
		s.run(line+period, exit.OK, "warning: the period is empty")
	}
	s.run("dead-letters purge --target shop.example.com --yes", exit.OK, "begin it with https://")
	if _, _, stderr := runHere(t, "messages", "list", "store", "--since", "2027-01-04", "--until", "2027-01-05"); strings.Contains(stderr, "warning") {
		t.Errorf("a whole day: %s", stderr)
	}
}
