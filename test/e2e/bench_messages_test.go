package e2e

import (
	"testing"

	"github.com/harepost/harepost/bench/report"
)

// Every round on the aged store, the profiled one too, starts from a copy whose endpoints lead to
// the receiver.
func TestBenchMessagesComparesAgedStoreWithNew(t *testing.T) {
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
