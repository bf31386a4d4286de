package e2e

import (
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestDemoShowsEverythingAndCleansUp(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	r := runProcess(t, []string{"TMPDIR=" + tmp}, "demo", "--once")
	if r.Status != exitOK {
		t.Fatalf("status %d:\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
	if r.Stderr != "" {
		t.Errorf("unexpected output on stderr:\n%s", r.Stderr)
	}
	for _, want := range []string{
		"X-Harepost-Signature valid, webhook-signature valid",
		"on the third attempt",
		"422", "503", "500",
		"All deliveries ended as expected",
	} {
		if !strings.Contains(r.Stdout, want) {
			t.Errorf("%q is not in\n%s", want, r.Stdout)
		}
	}
	for _, line := range []string{
		`(?m)^ +hr_\w+ +dead_letter +500 +3 .*/broken$`,
		`(?m)^ +hr_\w+ +rejected +422 +1 .*/refusing$`,
		`(?m)^ +3 +\d+ ms +delivered +200$`,
		`(?m)/replay\n.*\n +4 .* delivered +200$`,
		` serve --dev --data-dir ./data\s*$`,
	} {
		if !regexp.MustCompile(line).MatchString(r.Stdout) {
			t.Errorf("no line matches %s in\n%s", line, r.Stdout)
		}
	}
	if strings.Contains(r.Stdout, "\x1b") {
		t.Error("there are colours without a terminal")
	}
	checkEmpty(t, tmp)
}

func checkEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestDemoRunsUntilInterrupt(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	demo := startProcess(t, []string{"TMPDIR=" + tmp}, nil, "demo")
	cmdtest.Eventually(t, "Ctrl-C stops", demo.Stdout.String)

	list := regexp.MustCompile(`curl -sS (http\S+/v1/deliveries) -H 'Authorization: (Bearer \S+)'`).FindStringSubmatch(demo.Stdout.String())
	if list == nil {
		t.Fatalf("no curl line in\n%s", demo.Stdout.String())
	}
	resp, text, err := exchange(t.Context(), closingClient, http.MethodGet, list[1], "", "", "Authorization: "+list[2])
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("the printed curl line: %v, %v", resp, err)
	}
	checkDocumented(t, http.MethodGet, "/v1/deliveries", resp, text)
	checkDemoLinks(t, demo.Stdout.String())

	if err := demo.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := demo.Wait(cmdtest.Context(t)); err != nil {
		t.Fatal(err)
	}
	if status := demo.ExitCode(); status != exitOK || demo.Stderr.String() != "" {
		t.Errorf("exit status %d, stderr %q", status, demo.Stderr.String())
	}
	checkEmpty(t, tmp)
}

// checkDemoLinks checks that the printed links and keys work, and lead to varied data.
func checkDemoLinks(t *testing.T, output string) {
	printed := regexp.MustCompile(`(?s)(http\S+)/console\n.*the key +(\S+).*operator +(\S+).*/console/portal#key=(\S+)`).FindStringSubmatch(output)
	if printed == nil {
		t.Fatalf("no links in\n%s", output)
	}
	base, key, adminToken, portalToken := printed[1], printed[2], printed[3], printed[4]
	shows := func(path, token, want string) {
		t.Helper()
		cmdtest.Eventually(t, want, func() string {
			resp, body, err := exchange(t.Context(), closingClient, http.MethodGet, base+path, token, "")
			if resp == nil { // an incomplete body is requested again
				t.Fatal(err)
			}
			return string(body)
		})
	}
	shows("/console", "", "<html")
	shows("/v1/session", adminToken, "operator")
	shows("/api/v1/app/acme/endpoint", portalToken, "Accounting")
	shows("/api/v1/app/acme/msg", portalToken, "invoice.paid")
	shows("/v1/deliveries?status=retrying&limit=100", key, "/warehouse")
	for _, service := range []string{"/crm", "/mailer", "/analytics", "/search"} {
		shows("/v1/dead-letters?limit=100", key, service)
	}

	// The handler responds with 200 only to the provider's signature.
	shows("/api/v1/app/stripe/msg?status=delivered", key, "payment_intent.succeeded")
	shows("/api/v1/inbox/stripe/request", key, `"outcome":"duplicate"`)
	shows("/api/v1/inbox/stripe/request", key, `"code":"wrong_signature"`)
	shows("/api/v1/app/acme/msg/ord_103/endpoint?with_skipped=true", key, `"skipped":"filter"`)
	shows("/api/v1/app/acme/attempt/endpoint/chat?with_content=true", key, "New order ")
	shows("/api/v1/app/acme/endpoint/stock/order", key, `"ordered":true`)
	shows("/api/v1/app/acme/msg/ord_101/consumer", key, `"name":"dashboard","confirmed":true`)
	shows("/v1/schedules", key, "reminders")

	// Each complaint has its cause where the printed search leads.
	complaints := regexp.MustCompile(`(?s)search field:\s+(\S+ \S+) .*curl (\S+)`).FindStringSubmatch(output)
	if complaints == nil {
		t.Fatalf("no complaints in\n%s", output)
	}
	shows("/v1/search?q="+url.QueryEscape(complaints[1]), key, `"message"`)
	shows("/api/v1/app/acme/msg?status=failed", key, "ord_123")
	shows("/api/v1/app/birch/endpoint?with_health=true", key, `"state":"failing"`)
	shows("/api/v1/app/cedar/msg?status=skipped", key, "ord_104")
	shows("/api/v1/app/dune/msg?status=unmatched", key, "order.")
	if _, _, err := exchange(t.Context(), closingClient, http.MethodGet, complaints[2], "", ""); err != nil {
		t.Fatal(err)
	}
	shows("/api/v1/app/birch/msg?status=delivered", key, "ord_")
}

func TestDemoIgnoresEnvironment(t *testing.T) {
	t.Parallel()
	r := runProcess(t, []string{"TMPDIR=" + t.TempDir(), "HAREPOST_LISTEN=192.0.2.1:1", "HAREPOST_MAX_REQUEST_BYTES=1"}, "demo", "--once")
	if r.Status != exitOK {
		t.Errorf("status %d:\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
}
