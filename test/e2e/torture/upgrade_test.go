//go:build linux

package torture

import (
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/internal/torture"
)

// Nodes of the last release are upgraded one by one, under a load of sends and messages. While
// versions are mixed, leadership alternates between them, so each version applies the other's
// commands.
func TestUpgradeFromLastReleaseLosesNothing(t *testing.T) {
	t.Parallel()
	o := newOptions(t, harnesstest.LastReleased(t), t.TempDir())
	o.Other = harnesstest.Program(t)
	o.Kinds, o.Events = []torture.Kind{torture.UpgradeAll}, 1
	o.Rate, o.MessageRate, o.MaxFault = 100, 30, time.Second
	o.MaxOutage, o.MaxRetry, o.MaxSends = busyOutage, busyOutage, busySends
	r := runAndCheck(t, o)
	const leaders = 4 // two after each upgrade but the last
	if got := r.Events[0].Elections; got < leaders {
		t.Errorf("the leader changed %d times while the cluster had both versions, want at least %d", got, leaders)
	}
}
