package e2e

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// recordAt starts a receiver at a loopback address. It writes each path and body to got, and fails under /down.
func recordAt(t *testing.T, address string, got *harness.Output) (url string) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = got.Write([]byte(r.URL.Path + " " + string(body) + "\n"))
		if r.URL.Path == "/down" {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	must.NoError(t, s.Listener.Close())
	var err error
	if s.Listener, err = net.Listen("tcp", address+":0"); err != nil {
		harnesstest.Missing(t, "the loopback address %s: %v", address, err)
	}
	s.Start()
	t.Cleanup(s.Close)
	return s.URL
}

// Each ordinary mistake in a company's first tasks gets its remedy. 127.0.0.1 stands for the company's
// network, 127.0.0.2 for the internet, and 127.0.0.3 for a network that it has not opened.
func TestFirstTasksNameTheirRemedies(t *testing.T) {
	t.Parallel()
	var got harness.Output
	own, internet, closed := recordAt(t, "127.0.0.1", &got), recordAt(t, "127.0.0.2", &got), recordAt(t, "127.0.0.3", &got)
	dir := t.TempDir()
	s := startServer(t, "--admin-token", companyToken, "--data-dir", filepath.Join(dir, "data"), "--backup-to", filepath.Join(dir, "backups"),
		"--public-url", "https://hooks.example.com", "--events-url", closed, "--egress-allow", "127.0.0.1/32", "--portal-egress-allow", "127.0.0.2/32")

	env := []string{"HAREPOST_URL=" + s.URL, "HAREPOST_ADMIN_TOKEN=" + companyToken}
	run := func(line string, want ...string) string {
		t.Helper()
		r := runProcess(t, env, strings.Fields(line)...)
		for _, text := range want {
			if !strings.Contains(r.Stdout+r.Stderr, text) {
				t.Errorf("%s lacks %q: %+v", line, text, r)
			}
		}
		must.Equal(t, line+": "+r.Stderr, r.Status, 0)
		return r.Stdout
	}
	var account struct {
		Key string `json:"api_key"`
	}
	must.NoError(t, json.Unmarshal([]byte(run("accounts create shop --trusted --json")), &account))
	env = append(env, "HAREPOST_API_KEY="+account.Key)
	org := svixuser.APIAt(t, strings.TrimPrefix(s.URL, "http://"), account.Key)

	for _, name := range []string{"acme", "globex"} {
		app := org.NewApp(svixuser.Member("uid", name))
		app.As(app.CustomerToken()).NewEndpoint(internet + "/" + name)
		run("messages send " + name + ` order.paid --data {"order":1}`)
		cmdtest.Eventually(t, "/"+name+` {"order":1}`, got.String)
	}

	for line, remedy := range map[string]string{
		"inboxes create wrong --provider github --secret s3cret --forward-to " + closed: "--egress-allow 127.0.0.1/32,127.0.0.3/32",
		"endpoints create acme --trust-target " + closed:                                "--egress-allow 127.0.0.1/32,127.0.0.3/32",
		"endpoints create acme " + own:                                                  "--trust-target",
	} {
		r := runProcess(t, env, strings.Fields(line)...)
		must.Equal(t, line+" is refused with its remedy: "+r.Stderr, r.Status != 0 && strings.Contains(r.Stderr, remedy), true)
	}
	run("endpoints create acme --trust-target "+own, "approved")
	var inbox struct{ URL string }
	must.NoError(t, json.Unmarshal([]byte(run("inboxes create code --provider github --secret s3cret --json --forward-to "+own+"/github")), &inbox))
	org.At(inbox.URL).Do("POST", "", `{"ref":"main"}`, svixuser.GitHubHeaders("s3cret", "1", `{"ref":"main"}`)...).Is(200)
	cmdtest.Eventually(t, `/github {"ref":"main"}`, got.String)

	run("schedules create @daily "+own+"/report --id nightly", "15m0s")
	run("schedules run nightly --wait", "delivered")
	run("schedules set nightly --attempt-timeout 10m", "10m0s")
	org.Root().Put("/v1/schedules/often", `{"cron":"* * * * *","paused":true,"send":{"target":%q}}`, own).Is(201).Mentions(`"timeout_ms":60000`)
	r := runProcess(t, env, "schedules", "create", "*/5 * * * *", own, "--paused")
	must.Equal(t, "a timeout of one interval in "+r.Stdout, strings.Contains(r.Stdout, " 5m0s"), true)
	run("status --strict", "The backups in "+dir)

	// A send runs out of the five attempts that the policy names, and the alert has the remedy.
	const remedy = "harepost policy set --max-attempts 25"
	run("policy set --max-attempts 5")
	runProcess(t, env, "send", own+"/down", "--data", "x", "--base-delay", "100ms")
	cmdtest.Eventually(t, remedy, got.String)
	dead := org.Root().Read("/v1/dead-letters").Only().Text("queue_id")
	run("deliveries get "+dead, remedy)
	elsewhere := runProcess(t, []string{"HAREPOST_API_KEY=" + account.Key}, "status", "--url", s.URL)
	must.Equal(t, "the hint has the server in "+elsewhere.Stdout, strings.Contains(elsewhere.Stdout, "HAREPOST_URL="+s.URL+" "+remedy), true)
	run("policy set --max-attempts 25")
	must.Equal(t, "the remedy after it was applied", strings.Contains(run("status"), remedy), false)
}
