package server

import "testing"

func TestDescriptorPlanFitsLimitAndLowersOnlyIfNeeded(t *testing.T) {
	for _, node := range []string{"", "n1"} {
		c := Config{Cmd: *mustParseServe(t, "--data-dir", "x")}
		c.NodeID = node
		for limit := 256; limit < 1<<21; limit += limit / 7 {
			d := c.planDescriptors(limit)
			if d.total() > limit || min(d.apiConns, d.spareConns, d.attempts, d.longAttempts, d.idleTargetConns, d.lookups) < 1 || (d.clusterConns > 0) != (node != "") {
				t.Errorf("node %q, limit %d: %+v uses %d", node, limit, d, d.total())
			}
			if limit > 20_000 && d.longAttempts != c.MaxInFlight {
				t.Errorf("node %q, limit %d: %d slots for slow jobs", node, limit, d.longAttempts)
			}
			if limit > 12_000 && (d.apiConns != c.MaxConnections || d.attempts != c.MaxInFlight) {
				t.Errorf("node %q, limit %d: flags are lowered to %+v", node, limit, d)
			}
		}
	}
}
