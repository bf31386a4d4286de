package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/report"
)

func TestReleaseCheckBenchSaaSComparesWithAnotherBuildAndTheForwarder(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "saas", "--applications=10", "--rate=400", "--warmup=100ms", "--duration=1s",
		"--against", copyOfProgram(t), "--systems=engine,log-only")
	rounds := wantRounds(t, r, 3)
	allArrived(t, rounds...)
	wantRatio := func(name, metric string, base report.Round) {
		t.Helper()
		want := rounds[0].Values[metric] / base.Values[metric]
		wantFinding(t, numbers, name, 0.999*want, 1.001*want)
	}
	wantRatio("CPU per delivery, engine / against", report.CPU, rounds[1])
	wantRatio("peak RSS, engine / against", report.PeakRSS, rounds[1])
	wantRatio("CPU per delivery, engine / log-only", report.CPU, rounds[2])
	wantFinding(t, numbers, "log-only: requests on a kept connection", 1, 100)
	if rounds[2].Values[report.Lookups] == 0 {
		t.Error("the forwarder has not asked the benchmark's name server")
	}
	for _, system := range []string{report.Engine, report.Against, report.LogOnly} {
		sum := 0.0
		for _, kind := range []string{"kept", "resumed", "new"} {
			sum += numbers[system+": requests on a "+kind+" connection"]
		}
		if sum < 99.9 || sum > 100.1 {
			t.Errorf("the connections of %s add up to %g %%: %v", system, sum, numbers)
		}
	}
}

func TestReleaseCheckBenchSaaSMeasuresRunningServer(t *testing.T) {
	t.Parallel()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if r := runProcess(t, nil, "bench", "ca", ca); r.Status != exitOK {
		t.Fatalf("status %d\n%s", r.Status, r.Stderr)
	}
	s := startServer(t, "--dev", "--egress-ca", ca)
	r, _ := runQuickScenario(t, "saas", "--applications=10", "--rate=40", "--warmup=100ms", "--duration=1s",
		"--url", s.URL, "--api-key", s.devKey(), "--receiver-ca", ca)
	allArrived(t, wantRounds(t, r, 1)...)
	if left := newUser(t, s.URL, s.devKey()).output("apps", "list", "--json"); strings.Contains(left, "bench-") {
		t.Errorf("applications are left: %s", left)
	}
}

// A receiver that closes its connections and resumes no session never sees a resumed one.
func TestReleaseCheckBenchHTTPSHostsComparesWithWarmHost(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "https-hosts", "--hosts=20", "--every=500ms")
	allArrived(t, wantRounds(t, r, 3)...)
	wantFinding(t, numbers, "engine, closing: requests on a resumed connection", 0, 0)
	wantFinding(t, numbers, "engine, keeping: requests on a kept connection", 0, 100)
}
