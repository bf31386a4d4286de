package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// These tests check behaviour with real processes. raftstore's simulation checks the timings.

// waitReady waits until /readyz responds with 200.
func (s *serverProcess) waitReady() {
	s.t.Helper()
	until(s.t, s.ID+" is ready", func() (bool, string) {
		status, text := s.request(http.MethodGet, "/readyz", "", "")
		return status == http.StatusOK, text
	})
}

func TestRestartedNodeIsReadyOnlyWhenCaughtUp(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	defer c.logsOnFailure()
	target := startReceiver(t, nil).URL()
	first := c.leader()
	for _, n := range append(c.others(first), first) {
		n.stop()
		leader := c.leader()
		sender := leader.at(c.key)
		for range 100 {
			sender.queue(t, target, `"body":"x"`)
		}
		missed, _ := leader.clusterStatus()
		n.start()
		n.waitReady()
		if got, _ := n.clusterStatus(); got.AppliedIndex < missed.CommitIndex {
			t.Errorf("%s is ready at entry %d of %d", n.ID, got.AppliedIndex, missed.CommitIndex)
		}
	}
}

func TestFollowerGivesUpOnFrozenLeader(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	defer c.logsOnFailure()
	target := startReceiver(t, nil).URL()
	leader := c.leader()
	follower := c.others(leader)[0]
	follower.at(c.key).queue(t, target, `"body":"opens a connection to the leader"`)
	leader.pause()
	// The signal takes effect a moment later: the leader may still accept a send.
	for range 20 {
		began := time.Now()
		status, text := follower.request(http.MethodPost, "/v1/send", c.key, sendBody(target, `"body":"x"`))
		if status != http.StatusServiceUnavailable && status != http.StatusAccepted {
			t.Fatalf("%d %s", status, text)
		}
		if took := time.Since(began); took > 25*time.Second {
			t.Fatalf("the send waited %s, for the timeout of forwarded requests: %s", took, text)
		}
	}
	follower.at(c.key).queue(t, target, `"body":"goes to the next leader"`)
}

func TestJoinLogsAddressWhereNothingListens(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	n, absent := c.nodes[0], c.nodes[1]
	n.launch()
	until(t, "the node logs the address and the reason", func() (bool, string) {
		for line := range strings.Lines(n.logs()) {
			if strings.Contains(line, absent.Peer) && strings.Contains(line, "refused") {
				return true, ""
			}
		}
		return false, n.logs()
	})
}
