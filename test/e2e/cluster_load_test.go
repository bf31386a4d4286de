package e2e

import (
	"bytes"
	"fmt"
	"testing"
	"time"
)

// A loadedCluster is a cluster under round-robin load whose nodes are stopped and restarted.
type loadedCluster struct {
	*crashLoad
	cluster *testCluster

	events []string
	term   uint64        // after the last event
	steady time.Duration // when the last event had ended, in ledger time
}

func startLoadedCluster(t *testing.T, flags ...string) *loadedCluster {
	t.Helper()
	c := startTestCluster(t, 3, append([]string{"--max-in-flight", fmt.Sprint(loadMaxInFlight), "--destination-concurrency", "16"}, flags...)...)
	t.Cleanup(c.logsOnFailure)
	s := &loadedCluster{crashLoad: newCrashLoad(t), cluster: c}
	s.timeout = 2 * time.Second // a paused node does not respond
	s.key = c.key
	for _, n := range c.nodes {
		s.apis = append(s.apis, n.URL)
	}
	return s
}

// event disrupts the cluster and waits until it has a leader and accepts sends again.
func (s *loadedCluster) event(what string, happen func()) {
	s.t.Helper()
	s.noteElection()
	began := s.ledger.Now()
	happen()
	took := s.waitAcknowledged(s.logs)
	s.events = append(s.events, fmt.Sprintf("%s +%s", what, took.Round(time.Millisecond)))
	s.term, s.steady = s.currentTerm(), s.ledger.Now()
	s.outages.add(began, s.steady)
}

// noteElection records an outage if a leader was elected without an event. That happens on
// a busy machine.
func (s *loadedCluster) noteElection() {
	s.t.Helper()
	if term := s.currentTerm(); s.term != 0 && term != s.term {
		s.t.Logf("term %d after term %d without an event, after %q", term, s.term, s.events)
		s.outages.add(s.steady, s.ledger.Now())
	}
}

func (s *loadedCluster) currentTerm() uint64 {
	s.t.Helper()
	status, _ := s.cluster.leader().clusterStatus()
	return status.Term
}

func (s *loadedCluster) logs() string { return s.cluster.Output(clusterLogLines) }

// finishAndCheck stops the load and checks the delivery guarantees and the size of the nodes' logs.
func (s *loadedCluster) finishAndCheck() {
	s.t.Helper()
	s.finish()
	s.drain(s.cluster.leader())
	s.noteElection()
	s.check(s.cluster.leader())
	s.t.Logf("events: %q", s.events)
	s.cluster.catchUp()
	for _, n := range s.cluster.nodes {
		if lines := bytes.Count([]byte(n.logs()), []byte("\n")); lines > 100+40*len(s.events) {
			s.t.Errorf("%s logged %d lines:\n%.3000s", n.ID, lines, n.logs())
		}
	}
}
