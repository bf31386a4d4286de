package e2e

import (
	"encoding/json"
	"testing"

	"github.com/harepost/harepost/bench/report"
)

// runQuickScenario is runScenario with --quick and one round.
func runQuickScenario(t *testing.T, args ...string) (report.Report, map[string]float64) {
	t.Helper()
	return runScenario(t, append([]string{args[0], "--quick", "--rounds=1"}, args[1:]...)...)
}

// runScenario runs a scenario and returns its report and its findings by name.
func runScenario(t *testing.T, args ...string) (report.Report, map[string]float64) {
	t.Helper()
	r := runProcess(t, nil, append([]string{"bench", args[0], "--json", "--dir", t.TempDir()}, args[1:]...)...)
	if r.Status != exitOK {
		t.Fatalf("status %d\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
	var found report.Report
	if err := json.Unmarshal([]byte(r.Stdout), &found); err != nil {
		t.Fatal(err)
	}
	numbers := map[string]float64{}
	for _, f := range found.Findings {
		numbers[f.Name] = f.Value
	}
	return found, numbers
}

// allArrived checks that every accepted send arrived and that latencies were recorded.
func allArrived(t *testing.T, rounds ...report.Round) {
	t.Helper()
	for _, r := range rounds {
		v := r.Values
		if v[report.Accepted] == 0 || v[report.Arrived] != v[report.Accepted] || v[report.Lost]+v[report.Strangers]+v[report.Unacknowledged] > 0 {
			t.Errorf("%s %s: %v", r.Load.Axis, r.Load.Variant, v)
		}
		if n := float64(r.Latencies["arrival"].Count); n == 0 || n > v[report.Accepted] {
			t.Errorf("%s %s: %g arrivals measured of %g", r.Load.Axis, r.Load.Variant, n, v[report.Accepted])
		}
	}
}

func wantRounds(t *testing.T, r report.Report, n int) []report.Round {
	t.Helper()
	if len(r.Rounds) != n {
		t.Fatalf("%d rounds, want %d", len(r.Rounds), n)
	}
	return r.Rounds
}

func wantFinding(t *testing.T, numbers map[string]float64, name string, low, high float64) {
	t.Helper()
	if n, ok := numbers[name]; !ok || !(n >= low && n <= high) {
		t.Errorf("%q is %g, want %g to %g; there are %v", name, n, low, high, numbers)
	}
}

// Half of the sends fail twice, which makes two attempts per delivery on average.
func TestReleaseCheckBenchRetryStorm(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "retry-storm", "--warmup=100ms", "--duration=500ms", "--healthy-rate=100", "--storm-rate=200", "--fails=2")
	allArrived(t, wantRounds(t, r, 3)...)
	wantFinding(t, numbers, "attempts per delivery of the storm", 1.6, 2.4)
	wantFinding(t, numbers, "peak rate to the failing receiver (1 s), against its sends", 0.1, 1000)
}

// Sends to black holes arrive once those start to respond.
func TestReleaseCheckBenchBlackHoles(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "black-holes", "--warmup=100ms", "--duration=500ms", "--healthy-rate=40", "--holes=20", "--restart",
		"--delivery", `{"timeout_ms":1000,"base_delay_ms":100}`)
	rounds := wantRounds(t, r, 6)
	allArrived(t, rounds[0], rounds[1], rounds[3], rounds[4], rounds[5])
	if v := rounds[2].Values; v[report.Accepted] == 0 || v[report.Arrived] != v[report.Accepted] {
		t.Errorf("black holes: %v", v)
	}
	wantFinding(t, numbers, "share of the healthy that had arrived at the end of the load", 0.01, 1)
	wantFinding(t, numbers, "healthy arrival p99, beside black holes against alone", 0, 1e6)
	wantFinding(t, numbers, "healthy arrival p99, beside black holes against beside responding hosts", 0, 1e6)
	wantFinding(t, numbers, "healthy arrival p99, after a restart with full holes against alone", 0, 1e6)
}

func TestReleaseCheckBenchNoisyTenant(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "noisy-tenant", "--warmup=100ms", "--duration=500ms",
		"--quiet-accounts=4", "--quiet-rate=10", "--times=20", "--flood-connections=4")
	rounds := wantRounds(t, r, 7)
	allArrived(t, rounds...)
	if rounds[2].System != report.Forwarder || rounds[4].System != report.Engine {
		t.Errorf("the noisy account's sends went through the %s, then through the %s", rounds[2].System, rounds[4].System)
	}
	if quiet, noisy := rounds[3].Values[report.Accepted], rounds[4].Values[report.Accepted]; noisy != 5*quiet {
		t.Errorf("%g quiet sends, %g noisy ones", quiet, noisy)
	}
	for _, beside := range []string{"noise elsewhere", "the noisy account", "a flood"} {
		wantFinding(t, numbers, "quiet answer p99, beside "+beside+" against alone", 0, 1e6)
		wantFinding(t, numbers, "quiet arrival p99, beside "+beside+" against alone", 0, 1e6)
	}
}

// Every noise reaches its route, and nothing of the company or the other customers is lost.
func TestReleaseCheckBenchNoisyCustomer(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "noisy-customer", "--warmup=100ms", "--duration=1s", "--growth=1s", "--rate=40", "--read-rate=20",
		"--customers=4", "--noise-rate=20", "--slow-connections=2", "--endpoints=3", "--failed=5", "--delivered=5")
	rounds := wantRounds(t, r, 3)
	allArrived(t, rounds[:2]...)
	for _, noise := range []string{"churn", "hanging", "large-lists", "replays", "scans", "slow-reads", "slow-uploads"} {
		if _, ok := rounds[0].Values[noise+"_requests"]; ok {
			t.Errorf("%s ran in the round without noise", noise)
		}
		if v := rounds[1].Values; v[noise+"_requests"] == 0 || v[noise+"_unexpected"] > 0 {
			t.Errorf("%s: %v; %s", noise, v, rounds[1].FirstFailure)
		}
	}
	for _, latency := range []string{"message.create", "arrival", "other customers' reads"} {
		wantFinding(t, numbers, "beside the noisy customer: "+latency+" p99 against alone", 1e-6, 1e6)
	}
	wantFinding(t, numbers, "alone: messages and reads that were refused or failed", 0, 0)
	wantFinding(t, numbers, "noise for 1s: data on disk at most, second half", 0, 1<<34)
}

// With HTTPS, the engine must be given the receiver's CA.
func TestReleaseCheckBenchManyHosts(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "many-hosts", "--https", "--warmup=100ms", "--duration=1s", "--hosts=50", "--connections=4")
	rounds := wantRounds(t, r, 2)
	allArrived(t, rounds...)
	wantFinding(t, numbers, "deliveries to each host", rounds[0].Values[report.Accepted]/50, rounds[0].Values[report.Accepted]/50)
	wantFinding(t, numbers, "most open connections", 0, 50*128) // 128 is the limit per destination
}

func TestReleaseCheckBenchThroughputDeliversOverHTTPS(t *testing.T) {
	t.Parallel()
	r, _ := runQuickScenario(t, "throughput", "--https", "--hosts=2", "--systems=engine,forwarder,direct",
		"--warmup=100ms", "--duration=500ms", "--connections=4")
	allArrived(t, wantRounds(t, r, 3)...)
}

// A backlog builds up during the outage, and drains despite the reduced capacity. The load ends by its
// own clock, so a busy machine could begin a short outage only after it.
func TestReleaseCheckBenchOutage(t *testing.T) {
	t.Parallel()
	for _, excess := range []string{"503", "slow"} {
		r, numbers := runQuickScenario(t, "outage", "--warmup=100ms", "--before=300ms", "--away=4s", "--after=1s", "--rate=15", "--beside-rate=20",
			"--capacity=50", "--excess", excess,
			"--delivery", `{"max_attempts":25,"base_delay_ms":100,"max_delay_ms":1000,"timeout_ms":1000}`)
		allArrived(t, wantRounds(t, r, 2)...)
		wantFinding(t, numbers, "backlog when it came back", 1, 120)
		wantFinding(t, numbers, "backlog drained, after it came back", 0, 60_000)
		wantFinding(t, numbers, "first failed attempt, after it went", 0, 60_000)
		wantFinding(t, numbers, "share of the attempts that were more than it takes", 0, 1)
		wantFinding(t, numbers, "most attempts of a delivery", 2, 25)
		if len(r.Rounds[0].Timeline) == 0 {
			t.Error("an outage without a timeline")
		}
	}
}

// The load continues, and an eighth of the attempts fails once the receiver is back.
func TestReleaseCheckBenchOutageThatKeepsSending(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "outage", "--warmup=100ms", "--before=300ms", "--away=1s", "--after=5s", "--rate=50", "--beside-rate=20",
		"--back=fail=0.125:503", "--keep-sending", "--delivery", `{"max_attempts":25,"base_delay_ms":100,"max_delay_ms":1000,"timeout_ms":1000}`)
	rounds := wantRounds(t, r, 2)
	allArrived(t, rounds...)
	if sent := rounds[0].Values[report.Accepted]; sent < 50*5 {
		t.Errorf("%g sends were accepted: the load did not continue", sent)
	}
	wantFinding(t, numbers, "the same, in backlog a second against the sends a second", 0, 1000)
	wantFinding(t, numbers, "share of the attempts that it refused", 0.01, 0.5)
}

// Pending deliveries survive a restart and a kill, and arrive once the dead hosts are back.
func TestReleaseCheckBenchBacklog(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "backlog", "--count=1500", "--destinations=20", "--slow=delay=5ms", "--drain=300ms", "--finish=90s",
		"--delivery", `{"max_attempts":25,"base_delay_ms":500,"max_delay_ms":1000,"timeout_ms":10000}`)
	rounds := wantRounds(t, r, 5)
	for _, round := range rounds[:2] {
		// The slow half may have arrived, the dead half cannot have.
		if v := round.Values; v[report.Pending] < 750 || v[report.Arrived] > 750 || v[report.Pending]+v[report.Arrived] < 1500 {
			t.Errorf("%s: %v", round.Load.Variant, v)
		}
	}
	if v := rounds[4].Values; v[report.Arrived] != 1500 {
		t.Errorf("drained: %v, want 1500 arrivals", v)
	}
	wantFinding(t, numbers, "restarted: ready, after the start", 0, 60_000)
	wantFinding(t, numbers, "killed: ready, after the start", 0, 60_000)
	wantFinding(t, numbers, "accepted/s, of the last tenth", 1, 1e9)
	wantFinding(t, numbers, "lost by kill -9", 0, 0)
}

// The failures in the mix are retried until every send arrives.
func TestReleaseCheckBenchSoak(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "soak", "--warmup=100ms", "--duration=2s", "--rate=100", "--hosts=5", "--accounts=2")
	allArrived(t, wantRounds(t, r, 1)...)
	wantFinding(t, numbers, "file descriptors at most", 5, 10_000)
	wantFinding(t, numbers, "RSS at the end", 1<<20, 1<<34)
	if len(r.Rounds[0].Timeline) == 0 {
		t.Error("a soak without a timeline")
	}
}

func TestBenchPrintsTheStoredBytesAndTheDiskOfADay(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"throughput", "--connections=4"}, {"saas", "--applications=10"}} {
		r, numbers := runQuickScenario(t, append(args, "--systems=engine", "--rate=200", "--payload=4KiB", "--warmup=100ms", "--duration=1s")...)
		each := numbers["engine: stored for each delivery"]
		if each < 500 || each > 10_000 {
			t.Errorf("%s: a delivery of 4 KiB takes %.0f bytes", args[0], each)
		}
		day := 1.4 * 86_400 * each * r.Rounds[0].Values[report.DeliveredRate]
		wantFinding(t, numbers, "engine: disk to provide for a day of this load", 0.999*day, 1.001*day)
	}
}
