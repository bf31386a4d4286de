package servers

import (
	"testing"

	"github.com/harepost/harepost/client"
)

// Release 0.10.0 shows no attempts_source, and its policies always name their attempts.
func TestPolicyOnRelease0_10DiffersOnlyInWhatSyncCanChange(t *testing.T) {
	for _, c := range []struct {
		from, to string // the attempts_source of each server
		differs  bool
	}{{"", "account", false}, {"account", "", false}, {"server", "", false}, {"", "server", true}, {"server", "account", true}} {
		want := client.DefaultPolicy{Policy: client.Policy{MaxAttempts: 25}, Source: "account", AttemptsSource: c.from}
		has := want
		has.AttemptsSource = c.to
		var plan accountPlan
		plan.comparePolicy(want, has)
		if differs := len(plan.differences) > 0; differs != c.differs {
			t.Errorf("from %q to %q: the policies differ: %t, want %t", c.from, c.to, differs, c.differs)
		}
	}
}
