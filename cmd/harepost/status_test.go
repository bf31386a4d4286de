package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/commands"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
)

func TestStatusSaysWhoYouAreWithAnyCredential(t *testing.T) {
	s := openShop(t)
	secret := func(line string) string { return strings.Fields(s.run(line, exit.OK))[1] }
	sender, monitor := secret("keys create --name shop --scope send --expires 3d"), secret("operator-tokens create --name pager --scope read")
	jwt := strings.TrimSpace(s.run("svix token --account-id live", exit.OK))
	paused, account := s.targetURL+" of Acme-Shop is paused; 1 message waits", "live ("+s.account+")"

	s.run("status", exit.OK, account, "from HAREPOST_API_KEY", "from HAREPOST_ADMIN_TOKEN", "in all accounts", "notice   The endpoint "+paused,
		"harepost destinations resume flow:"+s.endpoint+" --account-id "+s.account)
	s.run("status --strict", exit.Failed, paused, "but --strict counts a pause")
	s.run("status --account-id live --admin-token-file "+cmdtest.TempFile(t, monitor)+" --admin-token=", exit.OK, account, "operator token pager (key_", "scope read", paused)

	t.Setenv("HAREPOST_ADMIN_TOKEN", "")
	s.run("status", exit.OK, "scope full", "1 accepted", "not checked    disk and cluster", paused, "resume flow:"+s.endpoint+"\n")
	s.run("status --api-key "+sender, exit.OK, "shop (key_", "scope send", "from --api-key", "The API key expires", "harepost keys create --scope send", "dead letters")
	s.run("status --api-key "+jwt, exit.OK, "Svix token     org_")
	s.run("status --api-key hp_live_wrong", exit.NotAllowed, "refused", "does not know this key")
	s.run("status --api-key= --admin-token "+sender, exit.NotAllowed, "admin token    refused")
	s.run("status --api-key=", exit.OK, "none: set HAREPOST_API_KEY", "These checks found")
	s.run("status --url "+cmdtest.RefusingURL(), exit.Temporary, "no response")

	s.hide("/readyz", "/healthz", "/metrics", "/v1/session") // a proxy
	var report commands.StatusReport
	must.NoError(t, json.Unmarshal([]byte(s.run("status --json --admin-token "+live.AdminToken, exit.OK, `"readiness"`, paused)), &report))
	if len(report.Credentials) != 2 || report.LastDay == nil || report.LastDay.Pending != 1 {
		t.Errorf("%+v", report)
	}
}

func TestStatusShowsOperatorEveryAccountsTroubleWithCommandsThatWork(t *testing.T) {
	s := openShop(t)
	s.run("accounts create other", exit.OK)
	s.run("send "+s.targetURL+" --ordering-key cart --max-attempts 1 --account-id other", exit.OK)
	s.run("schedules create @yearly "+s.targetURL+" --id report --max-attempts 1", exit.OK)
	s.run("schedules run report", exit.OK)
	s.run("queues create mail --account-id other", exit.OK)
	s.run("queues pause mail --account-id other", exit.OK)
	t.Setenv("HAREPOST_API_KEY", "")
	for _, cause := range []string{`blocks the ordering key "cart"`, "The schedule report is failing", "The queue mail is paused", "The account other has 1 dead letter"} {
		cmdtest.Eventually(t, cause, func() string { return s.run("status", exit.OK) })
	}
	if out := s.run("status --account-id live", exit.OK, "The schedule report"); strings.Contains(out, "cart") || strings.Contains(out, "queue mail") {
		t.Errorf("it shows another account's conditions:\n%s", out)
	}
	for _, c := range s.statusJSON("", exit.OK).Conditions {
		if c.Subject.Account != nil {
			s.run(strings.TrimPrefix(c.NextStep.Command, "harepost "), exit.OK)
		}
	}
	if out := s.run("status", exit.OK); strings.Contains(out, "is paused") {
		t.Errorf("the next steps have not resumed the endpoint and the queue:\n%s", out)
	}
}

func TestRunWarnsOfDelayedSendsBeforeItAsks(t *testing.T) {
	s := openShop(t)
	s.run("send "+s.targetURL+" --label reminder --delay 24h", exit.OK)
	s.run("deliveries run --label reminder", exit.Usage, "1 of the deliveries has not been tried and is not due yet", "This would run 1 delivery")
}

func TestEmptyReplayAdvisesARunWithItsOwnFilter(t *testing.T) {
	s := openShop(t)
	s.run("send "+s.targetURL+" --label orders --base-delay 1m --jitter none", exit.OK)
	cmdtest.Eventually(t, "retrying", func() string { return s.run("deliveries list --label orders", exit.OK) })
	const filter = "--label orders --since 2026-01-01T00:00:00Z"
	s.run("dead-letters replay --yes "+filter, exit.OK, "`harepost deliveries run --keep-retries --status retrying "+filter+"`")
}

func TestPausedPathResumesByItsListedName(t *testing.T) {
	s := openShop(t)
	const host = "https://api.example.com:443"
	for _, path := range []string{"/orders", "/"} {
		s.run("destinations pause "+host+" --path "+path, exit.OK)
		s.run("destinations pause "+host+"/", exit.OK)
		s.run("destinations resume "+host+"/", exit.OK, host+path+" stays paused")
		s.run("destinations list --state paused", exit.OK, host+path)
		s.run("destinations resume "+host+path, exit.OK)
		if out := s.run("destinations list --state paused", exit.OK); strings.Contains(out, host) {
			t.Errorf("%s is still paused:\n%s", path, out)
		}
	}
}

func TestWaitingSendPointsToItsOrder(t *testing.T) {
	s := openShop(t)
	first := s.id("send " + s.targetURL + " --ordering-key cart --delay 1h")
	const list = "deliveries list --ordering-key=cart"
	s.run("deliveries get "+s.id("send "+s.targetURL+" --ordering-key cart"), exit.OK, "harepost "+list)
	s.run(list, exit.OK, first)
}

func TestBackupIntoAFileNamedNowPointsToTheFlag(t *testing.T) {
	s := openShop(t)
	t.Chdir(t.TempDir())
	s.run("backup now", exit.OK, "use --now")
}

// A stage is a server whose conditions the test raises. HAREPOST_ADMIN_TOKEN is its only credential.
type stage struct {
	*shop
	server *live.Server
}

func openStage(t *testing.T) *stage {
	server, err := live.Start()
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, server.Close()) })
	t.Setenv("HAREPOST_URL", server.URL)
	t.Setenv("HAREPOST_API_KEY", "")
	t.Setenv("HAREPOST_ADMIN_TOKEN", live.AdminToken)
	s := &stage{&shop{t: t}, server}
	s.account = s.id("accounts get live")
	s.raise()
	return s
}

// raise replaces the conditions with one of each kind, which belongs to the stage's account if it can.
// It also replaces the node's reporter, because this machine's disk may be nearly full.
func (s *stage) raise(kinds ...*condition.Kind) {
	account, err := engine.ParseAccountID(s.account)
	must.NoError(s.t, err)
	reporter := func(isLocal bool) condition.Reporter {
		return func(survey *condition.Survey) error {
			for i, k := range kinds {
				c := condition.Condition{
					Kind: k, Subject: condition.Subject{Type: condition.OfServer, ID: strconv.Itoa(i)}, Since: time.Unix(1_750_000_000+int64(i), 0),
					Cause: fmt.Sprintf("Cause %d of %s.", i, k.Name), Command: "harepost top",
				}
				if k.Audience >= condition.Affected {
					c.Subject.Account = uint64(account)
				}
				if k.Local == isLocal {
					survey.Add(c)
				}
			}
			return nil
		}
	}
	board := s.server.Conditions()
	board.Register("node", condition.Node, reporter(true))
	board.Register("stage", condition.Accounts, reporter(false))
	s.server.AwaitViews()
}

// statusJSON is the part of "harepost status --json" that describes what is wrong.
type statusJSON struct {
	Verdict    string
	Findings   []findingJSON
	Conditions []client.Condition
	Unchecked  []string
}

type findingJSON struct{ Severity, Check, Text, Command string }

func (s *shop) statusJSON(flags string, want int) (report statusJSON) {
	s.t.Helper()
	must.NoError(s.t, json.Unmarshal([]byte(s.run("status --json "+flags, want)), &report))
	return report
}

func TestStatusShowsEveryKindRaisedAndCleared(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	s := openStage(t)
	const anonymous = "--admin-token="
	s.run("accounts create other", exit.OK)
	owner := anonymous + " --api-key " + s.server.APIKey
	for _, k := range condition.Kinds {
		t.Run(k.Name, func(t *testing.T) {
			s.t = t
			cause, total, command := "Cause 0 of "+k.Name+".", k.Title+" ("+k.Name+"): 1 in all", "harepost top"
			if k.Audience >= condition.Account {
				command += " --account-id " + s.account
			}
			status, strictStatus, findings := exit.OK, exit.Failed, []findingJSON{{"warning", k.Check, cause, command}}
			switch {
			case k.Severity == condition.Error:
				status, findings[0].Severity = exit.Failed, "error"
			case k.Severity == condition.Notice && k != condition.DestinationPaused && k != condition.QueuePaused && k != condition.AccountSuspended && k != condition.DestinationLimited:
				strictStatus, findings = exit.OK, nil
			}

			s.raise(k)
			out := s.run("status", status, fmt.Sprintf("%-8s %s\n", k.Severity, cause), "since 2025-06-1", k.Advice, command+"\n")
			if strings.Contains(out, "Nothing is wrong") || strings.Count(strings.Replace(out, k.Advice, "", 1), k.Name) != 1 {
				t.Errorf("want the condition once:\n%s", out)
			}
			s.run("status --strict --kind "+k.Name, strictStatus, cause)
			report := s.statusJSON("", status)
			if report.Verdict != string(k.Severity) || !slices.Equal(report.Findings, findings) || len(report.Conditions) != 1 || report.Conditions[0].Kind != k.Name {
				t.Errorf("--json has %+v, want the findings %+v", report, findings)
			}
			s.run("status "+anonymous, status, fmt.Sprintf("%-8s %s", k.Severity, total), k.Advice)
			s.run("status --strict "+anonymous, strictStatus)
			switch {
			case k.Audience == condition.Affected:
				s.run("status "+owner, status, "needs the operator's attention")
			case k.Audience != condition.OperatorOnly:
				s.run("status "+owner, status, cause, "harepost top\n")
			case k.Local:
				s.run("status "+owner, status, total)
			default:
				s.run("status --strict "+owner, exit.OK, "These checks found nothing wrong")
			}
			if k.Audience >= condition.Account {
				s.run("status --strict --account-id other", exit.OK, "Nothing is wrong")
			}

			s.raise()
			s.run("status --strict", exit.OK, "Nothing is wrong")
			s.run("status --strict "+anonymous, exit.OK, "These checks found nothing wrong")
			if report := s.statusJSON("", exit.OK); report.Verdict != "ok" || len(report.Findings)+len(report.Conditions)+len(report.Unchecked) > 0 {
				t.Errorf("--json has %+v after the condition has cleared", report)
			}
		})
	}
}

func TestStatusListsFiveOfAKindAndAllWithKind(t *testing.T) {
	s := openStage(t)
	s.raise(append(slices.Repeat([]*condition.Kind{condition.EndpointFailing}, 30), condition.TaskStalled)...)
	out := s.run("status", exit.Failed, "Cause 25 of", "account live", "Failing (endpoint_failing): 30 in all.", "harepost status --kind endpoint_failing\n")
	if strings.Count(out, "of endpoint_failing") != 5 || strings.Count(out, condition.EndpointFailing.Advice) != 1 || strings.Index(out, "error ") > strings.Index(out, "warning ") {
		t.Errorf("want the error, and then five warnings with one advice:\n%s", out)
	}
	s.run("status --account-id live", exit.Failed, "harepost status --kind endpoint_failing --account-id ")
	out = s.run("status --kind endpoint_failing", exit.Failed, "(task_stalled): 1 in all.")
	must.Equal(t, "the conditions listed", strings.Count(out, "Cause "), 30)
	s.run("status --kind dead_letters", exit.Failed, "no condition of the kind dead_letters")
	s.run("status --kind endpoint_faling", exit.Usage, "is not a kind of condition", "endpoint_failing")
	s.run("status --kind endpoint_faling --admin-token=", exit.Usage, "is not a kind of condition")

	s.raise(slices.Repeat([]*condition.Kind{condition.EndpointFailing}, 1001)...)
	s.run("status --kind endpoint_failing", exit.OK, "Cause 999 of", "1,001 in all; these are the newest 1,000.")
}

// cannedStatus serves responses by path, whatever the query. The key "date" sets that header.
func cannedStatus(t *testing.T, responses map[string]string) *shop {
	api := &cmdtest.CannedServer{ResponsesByRoute: map[string][]string{
		"GET /readyz":     {`200 {"status":"ready"}`},
		"GET /v1/session": {`200 {"role":"operator","scope":"full"}`},
		"GET /v1/stats":   {`200 {"pending":67,"totals":{"accepted":1000}}`},
	}}
	for route, response := range responses {
		api.ResponsesByRoute["GET "+route] = []string{response}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if date := responses["date"]; date != "" {
			w.Header().Set("Date", date)
		}
		r.URL.RawQuery = ""
		api.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	t.Setenv("HAREPOST_URL", server.URL)
	t.Setenv("HAREPOST_API_KEY", "")
	t.Setenv("HAREPOST_ADMIN_TOKEN", "t")
	return &shop{t: t}
}

func TestStatusSaysWhatAProxyWithholds(t *testing.T) {
	s := cannedStatus(t, map[string]string{"/v1/conditions": `404 {"error":"no such route"}`, "/metrics": "200 <html>"})
	out := s.run("status", exit.OK, "endpoints, destinations, dead letters", "cannot tell", "404", "Let the proxy pass", "withhold /metrics", "1,000 accepted")
	if strings.Contains(strings.ToLower(out), "nothing is wrong") || strings.Contains(out, "nothing wrong") {
		t.Errorf("it gives a verdict without the conditions:\n%s", out)
	}
	s.run("status --strict", exit.Failed)

	s = cannedStatus(t, map[string]string{"/readyz": `200 {"status":"ready","accepting_sends":false,"detail":"storage is full","outages":[{"detail":"the proxy is down"}]}`})
	s.run("status", exit.Failed, "does not accept sends: storage is full", "Deliveries wait: the proxy is down")
}

func TestStatusShowsTheKindsOfANewerServer(t *testing.T) {
	s := cannedStatus(t, map[string]string{
		"/v1/conditions": `200 {"verdict":"error","data":[{"kind":"flood","severity":"error","cause":"The cellar is wet.","next_step":{"text":"Pump it."}}],` +
			`"kinds":[{"kind":"flood","severity":"error","total":1}]}`,
		"/metrics": "200 # HELP\n" + `harepost_conditions{kind="flood",severity="error"} 2` + "\n",
	})
	s.run("status --kind flood", exit.Failed, "error    The cellar is wet.", "Pump it.")
	s.run("status --admin-token=", exit.Failed, "(flood): 2 in all")
}

func TestStatusDoesNotTakeOccasionalRefusalsForACustomers(t *testing.T) {
	s := cannedStatus(t, map[string]string{"/metrics": "200 # HELP\n" + `harepost_conditions{kind="messages_refused",severity="notice"} 1` + "\n"})
	s.run("status --admin-token=", exit.OK, "notice   Messages refused")
}

func TestStatusChecksTheClockAndTheReadinessOfItsNode(t *testing.T) {
	s := cannedStatus(t, map[string]string{
		"date":           "Tue, 10 Jun 2025 14:00:00 GMT",
		"/readyz":        `200 {"status":"ready","node":{"node_id":"n1","role":"leader","leader_id":"n1"}}`,
		"/healthz":       `200 {"version":"0.4.0","zone_rules":"2026f"}`,
		"/v1/conditions": `200 {"verdict":"ok","data":[],"kinds":[]}`,
	})
	s.run("status --strict", exit.Failed, "version 0.4.0, zone rules 2026f, node n1, leader", "behind this machine's")

	s = cannedStatus(t, map[string]string{"/readyz": `503 {"error":"not ready","detail":"no leader is known"}`, "/v1/conditions": `503 {"error":"no leader"}`})
	s.run("status", exit.Failed, "not ready: no leader is known", "could not be read: 503", "deliveries, endpoints, destinations, dead letters")

	s = cannedStatus(t, map[string]string{"/v1/session": `503 {"error":"no node leads"}`})
	if out := s.run("status --kind backup_failing", exit.Failed, "cannot check the admin token", "Only the operator's list"); strings.Contains(out, "need a valid") {
		t.Errorf("it blames the token:\n%s", out)
	}

	s = cannedStatus(t, map[string]string{"/v1/conditions": `500 {"error":"internal error"}`})
	s.run("status", exit.Failed, "error    The conditions could not be read: 500")
}

func TestStatusShowsARestoreAndTheShippedLog(t *testing.T) {
	const (
		restore = `"restore":{"restored_at":"2025-06-10T15:00:00Z","data_until":"2025-06-10T14:22:05Z"`
		backups = `"backups":{"target":"/backups","lineage":"9c01d2e37b6a5f40","log":{"whole_until":"2025-06-10T15:10:00Z"}}`
	)
	s := cannedStatus(t, map[string]string{
		"/v1/stats":      `200 {"pending":0,"totals":{},` + backups + `,` + restore + `}}`,
		"/v1/conditions": `200 {"verdict":"ok","data":[],"kinds":[]}`,
	})
	s.run("status --strict", exit.OK, "restored       2025-06-1", "with the data up to 2025-06-10T14:22:05Z\n", "continuous backup 2025-06-1")
	s.run("status --json", exit.OK, `"data_until": "2025-06-10T14:22:05Z"`, `"whole_until": "2025-06-10T15:10:00Z"`, `"lineage": "9c01d2e37b6a5f40"`)

	s = cannedStatus(t, map[string]string{
		"/readyz":   `200 {"status":"ready","accepting_sends":false,"detail":"this server is a copy: it was restored with --copy"}`,
		"/v1/stats": `200 {"pending":0,"totals":{},` + backups + `,` + restore + `,"copy":"requested"}}`,
		"/v1/conditions": `200 {"verdict":"notice","data":[{"kind":"copy","severity":"notice","cause":"The server is a copy.","next_step":{"text":"Read it."}}],` +
			`"kinds":[{"kind":"copy","severity":"notice","total":1}]}`,
	})
	out := s.run("status --strict", exit.OK, "as a copy that sends nothing", "notice   The server is a copy.")
	if strings.Contains(out, "last backup") || strings.Contains(out, "does not accept sends") {
		t.Errorf("a copy shows backups, or its refusal as a second finding:\n%s", out)
	}
	s.run("status --admin-token=", exit.OK, "notice   The server does not accept sends: this server is a copy", "harepost activate")
}
