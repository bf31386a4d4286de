package system

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/wake"
)

// clusterNodes is the number of nodes of a measured cluster.
const clusterNodes = 3

// StartCluster starts a cluster in dir and creates accounts. The system's URL is the leader's.
func StartCluster(ctx context.Context, o Config, accounts int, dir string) (*System, error) {
	c, err := openCluster(o, dir)
	if err != nil {
		return nil, err
	}
	s := &System{Name: report.Cluster, cluster: c, Stop: func() error { return stopServer(c.Stop) }}
	leader, err := readyCluster(ctx, c)
	if err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	s.URL, s.PID = leader.URL(), leader.Process.PID()
	for _, n := range c.Nodes {
		if n != leader {
			s.followers = append(s.followers, n.Process.PID())
		}
	}
	if s.Keys, err = createAccounts(ctx, leader, accounts); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// openCluster starts the processes of a new cluster on loopback, without certificates.
func openCluster(o Config, dir string) (*harness.Cluster, error) {
	c, err := harness.NewCluster(harness.ClusterOptions{
		Program: o.Engine, Dir: dir, Nodes: clusterNodes, Flags: slices.Concat([]string{"--dev"}, o.EngineFlags), Group: true,
	})
	if err != nil {
		return nil, err
	}
	for _, n := range c.Nodes {
		if err := c.Launch(n); err != nil {
			c.Kill()
			return nil, err
		}
	}
	return c, nil
}

// readyCluster waits until all nodes are ready, and returns the leader.
func readyCluster(ctx context.Context, c *harness.Cluster) (*harness.Server, error) {
	if err := waitReady(ctx, c.Nodes...); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, ReadyWait)
	defer cancel()
	return c.Leader(ctx) // a busy machine may have triggered another election
}

// FailOver kills the leader and returns the time until another node accepts a new send. It restarts
// the killed node before it returns.
func (s *System) FailOver(ctx context.Context, target string) (time.Duration, error) {
	c, key := s.cluster, s.Keys[0]
	leader, err := readyCluster(ctx, c)
	if err != nil {
		return 0, err
	}
	leader.Kill()
	killed := time.Now()
	within, cancel := context.WithTimeout(ctx, ReadyWait)
	defer cancel()
	accepted := make(chan time.Duration, clusterNodes)
	for _, n := range c.Available() {
		go func() {
			sendUntilAccepted(within, n.URL(), key, target)
			accepted <- time.Since(killed)
		}()
	}
	took := <-accepted
	err = within.Err()
	cancel()
	for range clusterNodes - 2 {
		<-accepted
	}
	if err != nil {
		return 0, fmt.Errorf("bench: no send was accepted after the leader was killed: %w", err)
	}
	if err := c.Launch(leader); err != nil {
		return 0, err
	}
	_, err = readyCluster(ctx, c)
	return took, err
}

// sendUntilAccepted repeats a send to a node until it is accepted or ctx is done.
func sendUntilAccepted(ctx context.Context, url, key, target string) {
	body := fmt.Appendf(nil, `{"target":%q,"body":"failover"}`, target)
	for ctx.Err() == nil {
		if _, err := call(ctx, key, http.MethodPost, url+"/v1/send", body, http.StatusAccepted); err == nil {
			return
		}
		_ = wake.After(ctx, 5*time.Millisecond) // the loop checks ctx
	}
}
