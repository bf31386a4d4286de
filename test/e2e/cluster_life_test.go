package e2e

import (
	"os"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/randtest"
)

// clusterEvents are the disruptions that must not lose an acknowledged send.
var clusterEvents = []func(s *loadedCluster){
	(*loadedCluster).killLeader,
	(*loadedCluster).transferLeadership,
	(*loadedCluster).pauseLeader,
	(*loadedCluster).restartEachNode,
	(*loadedCluster).killFollower,
	(*loadedCluster).killAll,
}

func TestClusterUnderLoadLosesNothing(t *testing.T) {
	t.Parallel()
	random := randtest.Source(t)
	s := startLoadedCluster(t)
	s.start(16, 20*time.Millisecond)
	for i := range randtest.Runs(t, len(clusterEvents)) {
		harnesstest.InjectDelay(between(random, 200*time.Millisecond, time.Second))
		s.waitAcknowledged(s.logs)
		event := clusterEvents[i%len(clusterEvents)]
		if i >= len(clusterEvents) {
			event = clusterEvents[random.IntN(len(clusterEvents))]
		}
		event(s)
	}
	s.finishAndCheck()
}

func (s *loadedCluster) killLeader() {
	n := s.cluster.leader()
	s.event("the leader "+n.ID+" is killed", n.Kill)
	s.event(n.ID+" is started again", n.start)
}

func (s *loadedCluster) killFollower() {
	n := s.cluster.follower()
	s.event("the follower "+n.ID+" is killed", n.Kill)
	s.event(n.ID+" is started again", n.start)
}

func (s *loadedCluster) killAll() {
	s.event("all nodes are killed", func() {
		for _, n := range s.cluster.nodes {
			n.signal(os.Kill) // signal all nodes before waiting for any
		}
		s.cluster.Kill()
		s.cluster.start()
	})
}

func (s *loadedCluster) transferLeadership() {
	n := s.cluster.leader()
	to := s.cluster.others(n)[0]
	s.event(n.ID+" transfers the leadership to "+to.ID, func() { s.cluster.transfer(to) })
}

// pauseLeader pauses the leader for longer than an election takes.
func (s *loadedCluster) pauseLeader() {
	n := s.cluster.leader()
	s.event("the leader "+n.ID+" is paused", n.pause)
	s.waitAcknowledged(s.logs)
	s.event(n.ID+" is resumed", n.resume)
}

func (s *loadedCluster) restartEachNode() {
	for _, n := range s.cluster.nodes {
		s.event(n.ID+" is restarted", func() {
			n.stop()
			n.start()
		})
	}
}
