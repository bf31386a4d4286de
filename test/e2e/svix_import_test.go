package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/cmdtest"
)

// An importSummary is the part of the import's --json output that the tests read.
type importSummary struct {
	Finished        bool
	EventTypes      importCounts `json:"event_types"`
	Apps, Endpoints importCounts
	Problems        []struct{ Kind string }
}

type importCounts struct{ Copied, Kept, Failed int }

// An importRun imports from one source into a development server.
type importRun struct {
	user
	args []string
}

func newImportRun(t *testing.T, sourceURL, token string) importRun {
	_, u := startDevUser(t)
	return importRun{u, []string{"import", "svix", "--url", sourceURL, "--token", token}}
}

func (r importRun) with(flags ...string) []string {
	return harness.Override(slices.Concat(r.args, flags))
}

// check runs the import. It compares the endpoints' counts, as {copied kept failed}, and the kinds
// of the problems.
func (r importRun) check(status int, want string, flags ...string) (s importSummary) {
	r.t.Helper()
	out := r.run(status, r.with(append(flags, "--json")...)...).Stdout
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		r.t.Fatalf("%v in %s", err, out)
	}
	got := fmt.Sprint(s.Endpoints)
	for _, p := range s.Problems {
		got += " " + p.Kind
	}
	if got != want {
		r.t.Errorf("%q: got %s, want %s in\n%s", flags, got, want, out)
	}
	return s
}

func TestSvixImportCopiesAnotherServer(t *testing.T) {
	t.Parallel()
	s, source := startDevUser(t)
	l := startListen(t, "--count", "1", "--secret", mockSecret)
	source.run(exitOK, "event-types", "create", "paid", "--description", "Paid", "--deprecated", "--feature-flag", "beta", "--schema", `{"title":"<a>","maximum":9007199254740993}`)
	source.run(exitOK, "apps", "create", "Shop", "--uid", "shop", "--metadata", `{"a":"b"}`)
	source.run(exitOK, "endpoints", "create", "shop", strings.Replace(l.url, "//", "//me:pw@", 1), "--uid", "erp", "--secret", mockSecret,
		"--event-type", "paid", "--channel", "eu", "--rate", "7", "--description", "ERP", "--metadata", `{"c":"d"}`, "-H", "x-REGION: eu")
	source.run(exitOK, "endpoints", "create", "shop", l.url, "--uid", "old", "--disabled")
	source.run(exitOK, "event-types", "delete", "paid")
	r := newImportRun(t, s.URL+"/api/v1/", windowsFile(t, s.devKey()+"\n"))
	notCopied := regexp.MustCompile(`"updatedAt".*|,\s*"oldKeyExpiresAt".*|\s*"approved": true,`) // no API shows a replaced secret, and --trust-urls approves
	compare := func() {
		t.Helper()
		for _, command := range []string{"event-types get paid", "apps list --json", "endpoints list shop --json", "endpoints secret shop erp", "endpoints headers shop erp"} {
			read := func(u user) string {
				return notCopied.ReplaceAllString(u.output(strings.Fields(command)...), "")
			}
			if got, want := read(r.user), read(source); got != want {
				t.Errorf("%s: got\n%s\nwant\n%s", command, got, want)
			}
		}
	}
	r.check(exitOK, "{2 0 0}", "--dry-run")
	r.omits("shop", "apps", "list")
	r.check(exitOK, "{2 0 0}", "--trust-urls")
	compare()
	r.run(exitOK, "messages", "send", "shop", "paid", "--channel", "eu", "-d", "{}")
	cmdtest.Eventually(t, "webhook-signature valid", l.Stdout.String)
	if status := l.wait(t); status != exitOK {
		t.Errorf("the receiver exited with status %d: %s", status, l.Stderr.String())
	}

	source.run(exitOK, "apps", "update", "shop", "--name", "Store")
	source.run(exitOK, "event-types", "update", "paid", "--no-archived")
	source.run(exitOK, "endpoints", "rotate-secret", "shop", "erp")
	source.run(exitOK, "endpoints", "headers", "shop", "erp", "--remove", "x-REGION")
	r.check(exitOK, "{0 2 0}")
	r.omits("Store", "apps", "list")
	r.check(exitOK, "{2 0 0}", "--overwrite", "--trust-urls")
	compare()
	source.run(exitOK, "endpoints", "delete", "shop", "old", "--yes")
	r.check(exitFailed, "{0 1 0} not_in_source")
}

func TestSvixImportKeepsAWildcardThatTestMessagesFollow(t *testing.T) {
	t.Parallel()
	s, source := startDevUser(t)
	source.run(exitOK, "event-types", "create", "order.paid", "--schema", `{"examples":[{"n":1}]}`)
	source.run(exitOK, "event-types", "create", "orders.paid")
	source.run(exitOK, "apps", "create", "Shop", "--uid", "shop")
	source.run(exitOK, "endpoints", "create", "shop", cmdtest.RefusingURL(), "--uid", "erp", "--event-type", "order.*")
	r := newImportRun(t, s.URL, s.devKey())
	r.check(exitOK, "{1 0 0}", "--trust-urls")
	r.prints("order.*", exitOK, "endpoints", "get", "shop", "erp")
	r.run(exitOK, "endpoints", "test", "shop", "erp", "order.paid")
	r.prints("does not subscribe to orders.paid", exitConflict, "endpoints", "test", "shop", "erp", "orders.paid")
}

func TestSvixImportNeverLosesHiddenValuesSilently(t *testing.T) {
	t.Parallel()
	s, source := startDevUser(t)
	key := fanout.NewSecret(true)
	source.run(exitOK, "apps", "create", "Shop", "--uid", "shop")
	source.run(exitOK, "endpoints", "create", "shop", cmdtest.RefusingURL(), "--uid", "erp", "-H", "X-Api-Key: 1")
	id, _, _ := strings.Cut(source.output("endpoints", "create", "shop", cmdtest.RefusingURL(), "--uid", "crm", "--secret", key, "-H", "Authorization: 2"), " ")
	secrets := func(key string) string {
		return windowsFile(t, fmt.Sprintf(`{%q:{"secret":%q,"headers":{"authorization":"2"}}}`, id, key))[1:]
	}
	r := newImportRun(t, s.URL, s.devKey())

	const problems = " hidden_header disabled hidden_header hidden_key disabled"
	r.check(exitFailed, "{2 0 0}"+problems)
	r.omits("enabled", "endpoints", "list", "shop")
	newKey := r.prints("whpk_", exitOK, "endpoints", "secret", "shop", "crm").Stdout
	r.check(exitFailed, "{0 2 0}"+problems) // the first run might have been killed
	r.prints(id+" -H 'Authorization: VALUE'|does not belong", exitFailed, r.with("--overwrite", "--secrets", secrets(fanout.NewSecret(true)))...)
	r.prints(newKey, exitOK, "endpoints", "secret", "shop", "crm")

	r.run(exitOK, "endpoints", "headers", "shop", "erp", "-H", "x-api-key: 1")
	r.check(exitFailed, "{1 1 0} disabled", "--secrets", secrets(key))
	r.prints(fanout.PublicSecret(key), exitOK, "endpoints", "secret", "shop", "crm")
	r.run(exitOK, "endpoints", "enable", "shop", "erp")
	r.check(exitOK, "{0 2 0}", "--overwrite")

	source.run(exitOK, "endpoints", "update", "shop", "erp", "--target", cmdtest.RefusingURL()+"/new")
	r.check(exitFailed, "{0 2 0} not_replaced", "--overwrite")
	r.prints("(hidden)", exitOK, "endpoints", "headers", "shop", "erp")
	r.omits("disabled", "endpoints", "list", "shop")
}

const mockSecret = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="

func mockID(prefix string, n int) string {
	return fmt.Sprintf("%s_371bcYp4X4mq1XUsH5MbXDG%04d", prefix, n)
}

// startMockSvix serves applications with one endpoint each, in pages of three, with old field names
// and an empty 404 for unknown routes. intercept reports whether it has handled a request.
func startMockSvix(t *testing.T, apps int, intercept func(w http.ResponseWriter, r *http.Request) bool) string {
	mux := http.NewServeMux()
	respond := func(path string, body func(r *http.Request) string) {
		mux.HandleFunc("GET /api/v1"+path, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, body(r)) })
	}
	respond("/event-type", func(*http.Request) string { return `{"data":[],"iterator":null,"done":true}` })
	respond("/app", func(r *http.Request) string {
		n, _ := strconv.Atoi(r.FormValue("iterator"))
		var rows []string
		for ; n < apps && len(rows) < 3; n++ {
			rows = append(rows, fmt.Sprintf(`{"id":%q,"uid":"shop-%d","name":"Shop","rateLimit":3,"metadata":{},"createdAt":"2025-12-18T16:00:04.123456Z"}`, mockID("app", n), n))
		}
		return fmt.Sprintf(`{"data":[%s],"iterator":"%d","done":%t}`, strings.Join(rows, ","), n, n == apps)
	})
	target := cmdtest.RefusingURL()
	respond("/app/{app}/endpoint", func(r *http.Request) string {
		id := strings.Replace(r.PathValue("app"), "app", "ep", 1)
		return fmt.Sprintf(`{"data":[{"id":%q,"uid":null,"url":%q,"filterTypes":["expunged"],"channels":[],"rateLimit":9,"version":1}],"iterator":%[1]q,"done":true}`, id, target)
	})
	respond("/app/{app}/endpoint/{ep}/secret", func(*http.Request) string { return `{"key":"` + mockSecret + `"}` })
	respond("/app/{app}/endpoint/{ep}/headers", func(*http.Request) string { return `{"headers":{},"sensitive":[]}` })
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method != http.MethodGet:
			t.Errorf("the import wrote to the source: %s %s", r.Method, r.URL)
		case r.Header.Get("Authorization") != "Bearer token":
			w.WriteHeader(http.StatusUnauthorized)
		case !intercept(w, r):
			mux.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestSvixImportRetriesEachRequest(t *testing.T) {
	t.Parallel()
	var seen sync.Map
	var failures atomic.Int32
	r := newImportRun(t, startMockSvix(t, 7, func(w http.ResponseWriter, r *http.Request) bool {
		_, again := seen.LoadOrStore(r.URL.String(), true)
		if !again {
			status := []int{200, 429, 500, 502}[failures.Add(1)%4]
			if status == 200 {
				w.Header().Set("Content-Length", "100") // the connection ends inside the body
			}
			w.WriteHeader(status)
		}
		return !again
	}), "token")
	if s := r.check(exitOK, "{7 0 0}"); s.EventTypes.Copied != 1 || s.Apps.Copied != 7 || !s.Finished {
		t.Errorf("got %+v", s)
	}
	r.prints("enabled|expunged|9/s", exitOK, "endpoints", "get", mockID("app", 6), mockID("ep", 6))
	r.prints("archived", exitOK, "event-types", "get", "expunged")
}

func TestSvixImportContinuesAfterProblemsWithSingleObjects(t *testing.T) {
	t.Parallel()
	r := newImportRun(t, startMockSvix(t, 8, func(w http.ResponseWriter, r *http.Request) bool {
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/event-type"):
			io.WriteString(w, `{"data":[{"name":"paid","featureFlags":["a","b"]}],"done":true}`)
		case strings.HasSuffix(path, "1/endpoint"), strings.HasSuffix(path, "2/headers"):
			w.WriteHeader(http.StatusNotFound)
		case strings.HasSuffix(path, "3/secret"):
			w.WriteHeader(http.StatusInternalServerError)
		case strings.HasSuffix(path, "4/secret"):
			io.WriteString(w, `{}`) // must not lead to a generated secret
		case strings.HasSuffix(path, "5/mtls-config"):
			io.WriteString(w, `{"enabled":true}`)
		default:
			return false
		}
		return true
	}), "token")
	r.run(exitOK, "apps", "create", "Taken", "--uid", "shop-0")
	const problems = " refused refused unreadable unreadable unreadable refused mtls disabled"
	r.check(exitFailed, "{3 0 4}"+problems, "--retries", "0", "--dry-run")
	r.omits("shop-5", "apps", "list")
	r.check(exitFailed, "{3 0 4}"+problems, "--retries", "0")
	r.check(exitFailed, "{0 3 4}"+problems, "--retries", "0")
	r.prints("disabled", exitOK, "endpoints", "list", "shop-5")
	r.prints("a,b", exitOK, "event-types", "get", "paid")
}

// cloudRoutes makes a mock respond to paths that end in a key with its value: JSON, or a status.
func cloudRoutes(routes map[string]string) func(http.ResponseWriter, *http.Request) bool {
	return func(w http.ResponseWriter, r *http.Request) bool {
		for end, response := range routes {
			if !strings.HasSuffix(r.URL.Path, end) {
				continue
			}
			if status, err := strconv.Atoi(response); err == nil {
				w.WriteHeader(status)
			} else {
				io.WriteString(w, response)
			}
			return true
		}
		return false
	}
}

func TestSvixImportReportsAllThatItDoesNotCopy(t *testing.T) {
	t.Parallel()
	page := func(objects string) string { return `{"data":[` + objects + `],"done":true}` }
	r := newImportRun(t, startMockSvix(t, 5, cloudRoutes(map[string]string{
		"0/oauth":       `{"grantType":"clientCredentials","clientId":"a"}`,
		"1/mtls":        `{}`,
		"2/ca":          `{"cert":"-----BEGIN CERTIFICATE-----"}`,
		"3/oauth":       `{"enabled":false}`,
		"3/mtls-config": `{"enabled":false,"config":null}`,
		"3/mtls":        `{}`,
		"3/ca":          `{"cert":null}`,
		"3/destination": page(`{"id":"sink_1","type":"fifoEndpoint","uid":"erp"},{"id":"sink_2","type":"pollingEndpoint"}`),
		"4/integration": page(`{"id":"integ_1","name":"Zapier"}`),
		"v1/connector":  page(`{"id":"trtmpl_1","name":"Chat"}`),
		"v1/stream":     page(`{"id":"strm_1"}`),

		"operational-webhook/endpoint": page(`{"id":"ep_1","url":"https://127.0.0.1:9/ops"}`),
	})), "token")
	const problems = " oauth disabled mtls disabled server_ca disabled destination destination integration"
	r.check(exitFailed, "{5 0 0} connector stream operational_endpoint"+problems)
	for i, status := range []string{"disabled", "disabled", "disabled", "enabled", "enabled"} {
		r.prints(status, exitOK, "endpoints", "list", fmt.Sprint("shop-", i))
	}
	r.prints("the organization|sink_1, fifoEndpoint, erp|sink_2, pollingEndpoint|OAuth client", exitFailed, r.with()...)
}

func TestSvixImportSaysWhatItCouldNotLookFor(t *testing.T) {
	t.Parallel()
	routes := map[string]string{"/oauth": "403", "/mtls": "403", "/destination": "401", "/settings": `{"enableEndpointMtlsConfig":false}`}
	r := newImportRun(t, startMockSvix(t, 3, cloudRoutes(routes)), "token")
	r.prints("show any destination|show an endpoint's OAuth client", exitFailed, r.with("--dry-run")...)
	r.check(exitFailed, "{3 0 0} unchecked unchecked")
}

func TestSvixImportDryRunFindsWhatWouldBeRefused(t *testing.T) {
	t.Parallel()
	var endpoints []string
	valid := cmdtest.RefusingURL()
	for i, url := range []string{"ftp://127.0.0.1/", valid, valid, valid} {
		endpoints = append(endpoints, fmt.Sprintf(`{"id":%q,"url":%q}`, mockID("ep", 10+i), url))
	}
	source := startMockSvix(t, 1, cloudRoutes(map[string]string{
		"0/endpoint":  `{"data":[` + strings.Join(endpoints, ",") + `],"done":true}`,
		"/event-type": `{"data":[{"name":"good"},{"name":"bad","schemas":{"1":{"type":7}}}],"done":true}`,
	}))
	_, u := startDevUser(t, "--endpoints-per-app", "2")
	r := importRun{u, []string{"import", "svix", "--url", source, "--token", "token"}}
	dry := r.prints("event type bad|ep_371bcYp4X4mq1XUsH5MbXDG0010|at most 2 endpoints", exitFailed, r.with("--dry-run")...)
	r.omits("shop", "apps", "list")
	r.omits("good", "event-types", "list")
	if real := r.run(exitFailed, r.with()...); real.Stdout != dry.Stdout {
		t.Errorf("the dry run printed\n%s\nand the import\n%s", dry.Stdout, real.Stdout)
	}
}

func TestSvixImportNamesTheServerThatFails(t *testing.T) {
	t.Parallel()
	r := newImportRun(t, startMockSvix(t, 4, func(w http.ResponseWriter, r *http.Request) bool {
		down := strings.HasSuffix(r.URL.Path, "2/endpoint")
		if down {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return down
	}), "token")
	r.prints("source|--token", exitNotAllowed, r.with("--token", "wrong")...)
	r.prints("destination|--to-api-key", exitNotAllowed, r.with("--to-api-key", "wrong")...)
	r.prints("destination|--to-url", exitTemporary, r.with("--to-url", cmdtest.RefusingURL(), "--retries", "0")...)
	if r.check(exitTemporary, "{2 0 0}", "--retries", "1", "--concurrency", "1").Finished {
		t.Error("a stopped import is reported as finished")
	}
}

func TestSvixImportResumesAfterKill(t *testing.T) {
	t.Parallel()
	// After six endpoints, all four workers hang between an application and its endpoint.
	var reads atomic.Int32
	r := newImportRun(t, startMockSvix(t, 20, func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/secret") {
			if n := reads.Add(1); n > 6 && n <= 10 {
				<-r.Context().Done()
			}
		}
		return false
	}), "token")
	p := startProcess(t, r.env, nil, r.with("--concurrency", "4", "--timeout", "10m")...)
	cmdtest.Eventually(t, "10", func() string { return fmt.Sprint(reads.Load()) })
	p.Kill()
	if s := r.check(exitOK, "{14 6 0}"); s.Apps.Kept != 10 || reads.Load() != 10+14 {
		t.Errorf("%d secrets were read for %+v", reads.Load(), s)
	}
}
