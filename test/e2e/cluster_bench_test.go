package e2e

import (
	"context"
	"flag"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"
)

// A pauseMeter makes 200 sends a second, round-robin across the nodes, and measures the longest gap
// between accepted sends.
type pauseMeter struct {
	b      *testing.B
	pauses []time.Duration // the longest of each event

	mu       sync.Mutex
	accepted int
	last     time.Time     // when a send was last accepted
	longest  time.Duration // between two accepted sends, in the current event
}

func startPauseMeter(b *testing.B, c *testCluster) *pauseMeter {
	m := &pauseMeter{b: b, last: time.Now()}
	body, client := sendBody(startReceiver(b, nil).URL(), `"body":"x"`), newAPIClient(b)
	client.Timeout = 5 * time.Second // bounds the sends in flight
	var addresses []string
	for _, n := range c.nodes {
		addresses = append(addresses, n.Address)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var senders sync.WaitGroup
	b.Cleanup(func() { cancel(); senders.Wait() })
	senders.Go(func() {
		tick := time.NewTicker(time.Second / 200)
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			<-tick.C
			senders.Go(func() {
				if sendOnce(addresses[i%len(addresses)], client, c.key, body) == http.StatusAccepted {
					m.recordAccepted()
				}
			})
		}
	})
	return m
}

func (m *pauseMeter) recordAccepted() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.accepted++
	m.longest, m.last = max(m.longest, time.Since(m.last)), time.Now()
}

// waitAccepted waits until n more sends have been accepted.
func (m *pauseMeter) waitAccepted(n int) {
	m.mu.Lock()
	want := m.accepted + n
	m.mu.Unlock()
	until(m.b, "sends are accepted", func() (bool, string) {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.accepted >= want, ""
	})
}

// measure records the longest pause from the start of event until sends are accepted after it.
func (m *pauseMeter) measure(event func()) {
	m.waitAccepted(150)
	m.mu.Lock()
	m.longest = 0
	m.mu.Unlock()
	event()
	m.waitAccepted(50)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pauses = append(m.pauses, m.longest.Round(time.Millisecond))
}

func (m *pauseMeter) report() {
	slices.Sort(m.pauses)
	m.b.Log(m.pauses)
	m.b.ReportMetric(0, "ns/op")
	m.b.ReportMetric(m.pauses[len(m.pauses)/2].Seconds(), "median-pause-s")
	m.b.ReportMetric(slices.Max(m.pauses).Seconds(), "max-pause-s")
}

// BenchmarkFailover measures for how long no send is accepted when the leader is killed.
func BenchmarkFailover(b *testing.B) {
	c := startTestCluster(b, 3)
	m := startPauseMeter(b, c)
	for b.Loop() {
		leader := c.leader()
		m.measure(leader.Kill)
		leader.start()
		leader.waitReady()
	}
	m.report()
}

// BenchmarkRollingRestart measures the longest pause in a restart of all nodes, the leader
// last. The first node misses 3,000 sends, which takes about 22 s.
func BenchmarkRollingRestart(b *testing.B) {
	if flag.Lookup("test.bench").Value.String() == "." {
		b.Skip("too slow for a run of all benchmarks: use -bench RollingRestart")
	}
	c := startTestCluster(b, 3)
	m := startPauseMeter(b, c)
	for b.Loop() {
		leader := c.leader()
		m.measure(func() {
			for i, n := range append(c.others(leader), leader) {
				n.stop()
				if i == 0 {
					m.waitAccepted(3000)
				}
				n.start()
				n.waitReady()
			}
		})
	}
	m.report()
}
