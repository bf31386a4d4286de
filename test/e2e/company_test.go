package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

const companyToken = "the-admin-token-of-the-company"

// A company has a server without --dev. Its pager is on an address that deliveries may not reach.
type company struct {
	*serverProcess
	t        *testing.T
	key      string
	receiver string // responds with 500 under /dead
	pager    string

	mu     sync.Mutex
	events []string
}

func startCompany(t *testing.T) *company {
	c := &company{t: t}
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/dead") {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(receiver.Close)
	pager := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.events = append(c.events, string(body))
	}))
	must.NoError(t, pager.Listener.Close())
	var err error
	if pager.Listener, err = net.Listen("tcp", "127.0.0.2:0"); err != nil {
		harnesstest.Missing(t, "a second loopback address: %v", err)
	}
	pager.Start()
	t.Cleanup(pager.Close)
	c.receiver, c.pager = receiver.URL, pager.URL
	c.serverProcess = startServer(t, "--data-dir", filepath.Join(t.TempDir(), "data"), "--admin-token", companyToken, "--trusted-accounts",
		"--egress-allow", "127.0.0.1/32", "--portal-egress-allow", "127.0.0.1/32", "--restrict-endpoints",
		"--allow-http-targets", "--events-url", pager.URL, "--svix-retry-schedule", "1ms")
	c.key = companyToken
	c.key = c.post("/v1/accounts", `{"name":"Shop"}`)["api_key"].(string)
	return c
}

func (c *company) post(path, body string, args ...any) (response map[string]any) {
	resp, text, err := exchange(c.t.Context(), closingClient, "POST", c.URL+path, c.key, fmt.Sprintf(body, args...))
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &response)
	}
	if err != nil || resp.StatusCode >= 300 {
		c.t.Errorf("POST %s: %v %s", path, err, text)
	}
	return response
}

func (c *company) run(args ...string) processResult {
	return runProcess(c.t, []string{"HAREPOST_URL=" + c.URL, "HAREPOST_ADMIN_TOKEN=" + companyToken}, args...)
}

func (c *company) get(path, key string) string {
	_, text := c.request("GET", path, key, "")
	return text
}

func (c *company) receivedEvents() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Join(c.events, "\n")
}

// wantAlerts checks which of the shipped rules fire, if the server's metrics stay as they are for five hours.
func (c *company) wantAlerts(names ...string) {
	c.t.Helper()
	type object = map[string]any
	inputs, firing := []object{}, []object{}
	for line := range strings.Lines(c.get("/metrics", "")) {
		i := strings.LastIndexByte(line, ' ')
		if !strings.HasPrefix(line, "harepost_") || strings.Contains(line, "_bucket") {
			continue
		}
		name, labels, _ := strings.Cut(strings.TrimSuffix(line[:i], "}"), "{")
		inputs = append(inputs, object{"series": name + `{job="harepost",instance="n1",` + labels + "}", "values": strings.TrimSpace(line[i:]) + "+0x61"})
	}
	for _, name := range names {
		firing = append(firing, object{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
	}
	rules, err := filepath.Abs("../../deploy/prometheus/rules.yml")
	must.NoError(c.t, err)
	query := object{"expr": `group by (alertname) (ALERTS{alertstate="firing"})`, "eval_time": "5h", "exp_samples": firing}
	text, err := json.Marshal(object{
		"rule_files": []string{rules}, "evaluation_interval": "5m",
		"tests": []object{{"interval": "5m", "input_series": inputs, "promql_expr_test": []object{query}}},
	})
	must.NoError(c.t, err)
	if out, err := exec.CommandContext(c.t.Context(), "promtool", "test", "rules", cmdtest.TempFile(c.t, string(text))).CombinedOutput(); err != nil {
		c.t.Errorf("promtool: %v\n%s", err, out)
	}
}

// addCustomers gives each customer an endpoint and a message. Every twentieth endpoint is dead.
func (c *company) addCustomers(n int) {
	const workers = 8
	var adding sync.WaitGroup
	for first := range workers {
		adding.Go(func() {
			for i := first; i < n; i += workers {
				app, path := fmt.Sprint("/api/v1/app/customer-", i), "/alive"
				if i%20 == 0 {
					path = "/dead"
				}
				c.post("/api/v1/app", `{"name":"Customer %d","uid":"customer-%[1]d"}`, i)
				c.post(app+"/endpoint", `{"url":%q}`, c.receiver+path)
				c.post(app+"/msg", `{"eventType":"order.paid","payload":{}}`)
			}
		})
	}
	adding.Wait()
}

// Customers' trouble neither changes the company's verdict nor hides the company's own trouble.
func TestCompanyIsGreenWithDeadCustomersAndSeesItsOwnTrouble(t *testing.T) {
	t.Parallel()
	harnesstest.Need(t, "promtool")
	c := startCompany(t)
	c.addCustomers(1000)
	cmdtest.Eventually(t, `kind="endpoint_failing",severity="notice"} 50`, func() string { return c.get("/metrics", "") })
	cmdtest.Eventually(t, "have 50 dead letters", func() string { return c.get("/v1/conditions", c.key) })
	if r := c.run("status", "--strict"); r.Status != 0 || !strings.Contains(r.Stdout, "Customers have 51 conditions") || strings.Count(r.Stdout, "\n") > 20 {
		t.Errorf("status --strict: %+v", r)
	}
	must.Equal(t, "failing endpoints", strings.Count(c.run("endpoints", "failing", "--all", "--json").Stdout, `"state":"failing"`), 50)
	var page struct {
		Next string `json:"next_cursor"`
	}
	const pages = "/v1/top/failing-endpoints?all=true&limit=30&cursor="
	must.NoError(t, json.Unmarshal([]byte(c.get(pages, c.key)), &page))
	must.Equal(t, "endpoints on the second page", strings.Count(c.get(pages+page.Next, c.key), `"state":"failing"`), 20)
	c.wantAlerts()
	if status, text := c.request("POST", "/v1/send", companyToken, sendBody(c.pager, "")); status < 400 {
		t.Errorf("a send to the pager's address got %d %s", status, text)
	}

	var alerts []string
	for _, step := range []struct {
		kind, cause, alert string
		begin              func()
	}{
		{"dead_letters", "The account Shop has 1 dead letter", "HarepostFailuresRemain", func() {
			c.post("/v1/send", `{"target":%q,"body":"x","delivery":{"max_attempts":1}}`, c.receiver+"/dead/send")
		}},
		{"endpoint_failing", "/dead/handler", "HarepostEndpointFailing", func() {
			inbox := c.post("/api/v1/inbox", `{"uid":"code","provider":"none"}`)
			c.post("/api/v1/app/code/endpoint", `{"url":%q}`, c.receiver+"/dead/handler")
			c.post("/in/"+filepath.Base(inbox["url"].(string)), "{}")
		}},
		{"schedule_failing", "The schedule nightly is failing", "HarepostSchedulesFailing", func() {
			c.run("schedules", "create", "@yearly", c.receiver+"/dead/job", "--id", "nightly", "--max-attempts", "1", "--account-id", "Shop")
			c.run("schedules", "run", "nightly", "--account-id", "Shop")
		}},
	} {
		// After a success, one failed send does not make its destination failing.
		id := c.post("/v1/send", `{"target":%q,"body":"x"}`, c.receiver)["queue_id"].(string)
		cmdtest.Eventually(t, `"status":"delivered"`, func() string { return c.get("/v1/deliveries/"+id, c.key) })
		step.begin()
		cmdtest.Eventually(t, step.cause, c.receivedEvents)
		var overview struct {
			Data []struct{ Kind, Owner string }
		}
		must.NoError(t, json.Unmarshal([]byte(c.get("/v1/conditions", c.key)), &overview))
		must.Equal(t, "the first of the overview", overview.Data[0].Kind+" "+overview.Data[0].Owner, step.kind+" company")
		r := c.run("status", "--strict")
		// All three have one receiver, so they share the first entry.
		if entries := regexp.MustCompile(`(?m)^(warning|notice) `).Split(r.Stdout, -1); r.Status != 1 || len(entries) < 2 || !strings.Contains(entries[1], step.cause) {
			t.Errorf("status does not begin with %q: %+v", step.cause, r)
		}
		alerts = append(alerts, step.alert)
		c.wantAlerts(alerts...)
	}
	if events := c.receivedEvents(); strings.Contains(events, "customer-") {
		t.Errorf("customers have caused events within their first hour:\n%s", events)
	}
}
