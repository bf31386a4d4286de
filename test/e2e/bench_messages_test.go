package e2e

import (
	"testing"

	"github.com/harepost/harepost/bench/report"
)

// Every round on the aged store, the profiled one too, starts from a copy whose endpoints lead to
// the receiver.
func TestReleaseCheckBenchMessagesComparesAgedStoreWithNew(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "messages", "--aged", "--aged-messages=900", "--applications=10", "--against", copyOfProgram(t),
		"--warmup=100ms", "--duration=1s", "--connections=4", "--profile-dir", t.TempDir())
	rounds := wantRounds(t, r, 4)
	allArrived(t, rounds...)
	for i, system := range []string{report.Engine, report.Against} {
		aged, fresh := rounds[2*i], rounds[2*i+1]
		if aged.System != system || fresh.System != system || aged.Load.Variant != "aged store" || fresh.Load.Variant != "" {
			t.Errorf("rounds of %s, %s and of %s, %s", aged.System, aged.Load, fresh.System, fresh.Load)
		}
		wantFinding(t, numbers, system+": size of the aged store, without its log", 900*100, 1<<30)
		if a, b := aged.Values[report.CPU], fresh.Values[report.CPU]; b > 0 {
			wantFinding(t, numbers, system+": CPU per delivery, aged store against new", a/b, a/b)
		}
	}
}

func TestReleaseCheckBenchMessagesComparesInboxes(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "messages", "--inbox", "--payload=2KiB", "--applications=10", "--warmup=100ms", "--duration=1s", "--connections=4")
	rounds := wantRounds(t, r, 2)
	allArrived(t, rounds...)
	if v := rounds[0].Values; rounds[0].Load.Variant != "inboxes" || v[report.Failed] > 0 {
		t.Errorf("%s: %v, %s", rounds[0].Load, v, rounds[0].FirstFailure)
	}
	if a, b := rounds[0].Values[report.DeliveredRate], rounds[1].Values[report.DeliveredRate]; b > 0 {
		wantFinding(t, numbers, "engine: delivered/s, inboxes against messages", a/b, a/b)
	}
}

func TestReleaseCheckBenchMessagesMeasuresPolling(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "messages", "--polling", "--waiting-polls=60", "--backlog=1100", "--warmup=100ms", "--duration=500ms")
	wantRounds(t, r, 3)
	wantFinding(t, numbers, "engine: from the 202 to the waiting poll's return, p99", 0.001, 60_000)
	wantFinding(t, numbers, "engine: drained by one consumer, API key", 1, 1e8)
	wantFinding(t, numbers, "engine: drained by one consumer, endpoint's token", 1, 1e8)
}
