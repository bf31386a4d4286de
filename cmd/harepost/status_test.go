package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/commands"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
)

func TestStatusSaysWhoYouAreWithAnyCredential(t *testing.T) {
	s := openShop(t)
	secret := func(line string) string { return strings.Fields(s.run(line, exit.OK))[1] }
	sender, monitor := secret("keys create --name shop --scope send --expires 3d"), secret("operator-tokens create --name pager --scope read")
	jwt := strings.TrimSpace(s.run("svix token --account-id live", exit.OK))
	paused, account := s.targetURL+" is paused; 1 delivery waits", "live ("+s.account+")"

	s.run("status", exit.OK, account, "from HAREPOST_API_KEY", "from HAREPOST_ADMIN_TOKEN", "in all accounts", "Acme-Shop: "+paused,
		"harepost destinations get flow:"+s.endpoint+" --account-id "+s.account)
	s.run("status --strict", exit.Failed, paused)
	s.run("status --account-id live --admin-token-file "+cmdtest.TempFile(t, monitor)+" --admin-token=", exit.OK, account, "operator token pager (key_", "scope read", paused)

	t.Setenv("HAREPOST_ADMIN_TOKEN", "")
	s.run("status", exit.OK, "scope full", "1 accepted", "not checked    disk and cluster", paused, "get flow:"+s.endpoint+"\n")
	s.run("status --api-key "+sender, exit.OK, "shop (key_", "scope send", "from --api-key", "the API key expires", "harepost keys create --scope send", "dead letters")
	s.run("status --api-key "+jwt, exit.OK, "Svix token     org_")
	s.run("status --api-key hp_live_wrong", exit.NotAllowed, "refused", "does not know this key")
	s.run("status --api-key= --admin-token "+sender, exit.NotAllowed, "admin token    refused")
	s.run("status --api-key=", exit.OK, "none: set HAREPOST_API_KEY", "These checks found nothing wrong")
	s.run("status --url "+cmdtest.RefusingURL(), exit.Temporary, "no response")

	s.hide("/readyz", "/healthz", "/metrics", "/v1/session", "/v1/top/") // a proxy in front of 0.2.0
	var report commands.StatusReport
	must.NoError(t, json.Unmarshal([]byte(s.run("status --json --admin-token "+live.AdminToken, exit.OK, `"readiness"`, `"endpoints"`, paused)), &report))
	if len(report.Credentials) != 2 || report.LastDay == nil || report.LastDay.Pending != 1 {
		t.Errorf("%+v", report)
	}
}

func TestStatusReportsQueuesAndSchedules(t *testing.T) {
	const old = `"2025-06-10T14:00:00Z"`
	server := httptest.NewServer(&cmdtest.CannedServer{ResponsesByRoute: map[string][]string{
		"GET /readyz":     {`200 {"status":"ready"}`},
		"GET /v1/session": {`200 {"role":"account","scope":"full","account":{"id":"acc_1"}}`},
		"GET /v1/queues":  {`200 {"data":[{"name":"running","lag":3},{"name":"mail","paused":true,"lag":7}]}`},
		"GET /v1/schedules?limit=100": {`200 {"next_cursor":"c","data":[{"id":"recovered","last_missed_at":` + old + `},` +
			`{"id":"stuck","waiting_for":"storage","next_run_at":` + old + `},{"id":"nightly","last_missed_at":"` + time.Now().Format(time.RFC3339) + `"}]}`},
	}})
	defer server.Close()
	t.Setenv("HAREPOST_URL", server.URL)
	t.Setenv("HAREPOST_API_KEY", "hp_live_key")
	out := (&shop{t: t}).run("status", exit.OK, "queue mail is paused; 7 deliveries wait", "harepost queues resume mail",
		"schedule stuck is late by", "waiting for storage", "schedule nightly has missed runs", "harepost schedules get nightly", "further schedules")
	if strings.Contains(out, "running") || strings.Contains(out, "recovered") {
		t.Errorf("it reports what is healthy:\n%s", out)
	}
}

func TestStatusListsEachTroubleWithACommand(t *testing.T) {
	const (
		since    = `"failing_since":"2025-06-10T14:02:00Z"`
		outages  = `"outages":[{"detail":"the proxy is down"}]`
		endpoint = `{"account":{"id":"acc_1"},"application":{"id":"app_1","uid":"acme","name":"Acme"},"endpoint":{"id":"ep_1","url":"https://erp.example/"},"state":"failing",` +
			since + `,"waiting":60,"cause":{"text":"503 Service Unavailable"}}`
		host = `{"account_id":"acc_1","destination":"https://a.example:443","pending":7,` + since + `,"last_error":{"code":"timeout"}}`
	)
	blip := `{"destination":"https://busy.example:443","success_ratio":0.99,"failing_since":"` + time.Now().Add(time.Hour).Format(time.RFC3339) + `"}`
	list := func(items ...string) []string { return []string{`200 {"data":[` + strings.Join(items, ",") + `]}`} }
	destinations := func(state string) string {
		return "GET /v1/destinations?sort=pending&state=" + state + "&limit=100&account_id=all"
	}
	api := &cmdtest.CannedServer{ResponsesByRoute: map[string][]string{
		"GET /readyz":     {`200 {"status":"ready","accepting_sends":false,"detail":"storage is full",` + outages + `,"node":{"node_id":"n1","role":"leader","leader_id":"n1"}}`},
		"GET /healthz":    {`200 {"version":"0.3.0","zone_rules":"2026f"}`},
		"GET /metrics":    {"200 harepost_clock_leap_seconds -7200\nharepost_state_damaged_files 1\nharepost_tls_certificate_not_after_timestamp_seconds 1.7e+09\nharepost_cluster_certificate_not_after_timestamp_seconds 9e+09\n"},
		"GET /v1/session": {`200 {"role":"operator","scope":"full"}`},
		"GET /v1/stats": {`200 {"pending":67,"totals":{"accepted":1000},` + outages + `,"disk":{"data_bytes":95,"limit_bytes":100,"free_bytes":1,"total_bytes":100},"cluster":{"node_id":"n1","version":"0.3.0","nodes":[` +
			`{"node_id":"n1","zone_rules":"2026f"},{"node_id":"n2","reachable":false,"zone_rules":"2027a"},{"node_id":"n3","reachable":true,"lag_entries":20000},{"node_id":"n4","version":"0.2.0"}]}}`},
		"GET /v1/top/failing-endpoints?limit=100": list(endpoint, `{"state":"healthy","application":{"name":"Recovered"}}`, endpoint, endpoint, endpoint, endpoint, endpoint),

		"GET /v1/certificates?limit=5": {`200 {"total":9,"data":[{"account_id":"acc_1","credential":"bank","expires_at":"2025-06-10T14:00:00Z"},` +
			`{"account_id":"acc_1","customer":{"application":{"id":"app_2","name":"Shop"},"endpoint":{"id":"ep_2","url":"https://b.example/"}},"expires_at":"2999-01-01T00:00:00Z"}]}`},

		destinations("paused"): list(), destinations("breaker"): list(host, `{"destination":"flow:ep_1"}`), destinations("failing"): list(host, blip),
		destinations("behind"):                          list(`{"account_id":"acc_1","destination":"flow:a b"}`),
		"GET /v1/dead-letters?limit=100&account_id=all": {`200 {"data":[{"updated_at":"2025-06-10T14:00:00Z"}],"next_cursor":"c"}`},
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", "Tue, 10 Jun 2025 14:00:00 GMT")
		api.ServeHTTP(w, r)
	}))
	defer server.Close()
	t.Setenv("HAREPOST_URL", server.URL)
	t.Setenv("HAREPOST_ADMIN_TOKEN", "t")
	out := (&shop{t: t}).run("status", exit.Failed, "version 0.3.0, zone rules 2026f, node n1, leader", "1,000 accepted", "does not accept sends: storage is full",
		"clock has leapt by 2.0 h", "behind this machine's", "damaged files", "certificate of the API expires", "of --max-data-bytes", "has only 1 B free",
		"error    node n2 is unreachable", "node n3 is behind by 20,000 entries", "node n4 runs version 0.2.0",
		"node n1 has the time zone rules 2026f, and another node 2027a",
		"warning  Acme: https://erp.example/ has been failing since", "503 Service Unavailable; 60 messages wait", "in all, 6 endpoints",
		"https://a.example:443 has an open breaker: timeout; 7 deliveries wait", "destinations get 'flow:a b' --account-id acc_1", "at least 1 dead letter",
		"credential bank has a certificate that expired 2025", "credentials get bank --account-id acc_1", "Shop: https://b.example/ has a certificate that expires 2999",
		"endpoints mtls show app_2 ep_2 --account-id acc_1", "in all, 9 certificates", "credentials expiring --all-accounts")
	for text, want := range map[string]int{"the proxy is down": 1, "endpoints get acme ep_1": 5, "a.example:443 ": 2, "flow:ep_1": 0, "Recovered": 0, "busy.example": 0, "of the cluster": 0, "has the time zone rules": 1} {
		if got := strings.Count(out, text); got != want {
			t.Errorf("%q appears %d times, want %d:\n%s", text, got, want, out)
		}
	}
	parser := kong.Must(new(cli), cmdline.Options(&terminal.Shell{})...)
	for line := range strings.Lines(out) {
		if command, ok := strings.CutPrefix(strings.TrimSpace(line), "harepost "); ok && !strings.HasSuffix(command, "--help") {
			if _, err := parser.Parse(scriptWord.FindAllString(command, -1)); err != nil {
				t.Errorf("the suggested command %q: %v", command, err)
			}
		}
	}

	api.ResponsesByRoute["GET /readyz"] = []string{`503 {"error":"not ready","detail":"no leader is known"}`}
	api.ResponsesByRoute["GET /v1/stats"] = []string{`503 {"error":"no leader"}`}
	(&shop{t: t}).run("status", exit.Failed, "not ready: no leader is known", "could not be read: 503", "not checked    deliveries, endpoints, destinations, dead letters")
}
