package raftstore

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// promisedLease is half of the election timeout of openMembers. It does not come from leaseTime,
// which these tests check.
const promisedLease = 500 * time.Millisecond

// settledLeader waits until the first elections are over, and returns the leader and a follower.
func settledLeader(ms []*member) (leader, follower *member) {
	leaderOf(ms)
	time.Sleep(3 * time.Second)
	leader = leaderOf(ms)
	synctest.Wait()
	if leader == ms[0] {
		return leader, ms[1]
	}
	return leader, ms[0]
}

// checkLease checks whether a leader may serve reads and start attempts. The node must still regard
// itself as the leader, so that only the lease decides.
func checkLease(t *testing.T, m *member, want bool, when string) {
	t.Helper()
	if !m.node.Leads() || m.node.raft.State() != raft.Leader {
		t.Fatalf("%s: the leader has stepped down, so its lease is not tested", when)
	}
	if got := m.node.Certain(); got != want {
		t.Errorf("%s: Certain is %t, want %t", when, got, want)
	}
	if got := (replicatedLog{m.node}).MayDispatch(); got != want {
		t.Errorf("%s: MayDispatch is %t, want %t", when, got, want)
	}
}

// raft cannot step down while it waits for the disk, as in a paused process. Only the lease then
// keeps the leader from acting beside its successor.
func TestLeaseOfBlockedLeaderEndsBeforeSuccessorIsElected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms := openMembers(t, func(m *member) { m.fs, m.patience = newHanging(), time.Hour })
		leader, _ := settledLeader(ms)
		resume := leader.fs.(*hanging).hang()
		defer resume() // before the engines are closed
		leader.node.raft.Barrier(0)
		synctest.Wait()
		leader.trans.DisconnectAll()
		var others []*member
		for _, m := range ms {
			if m != leader {
				m.trans.Disconnect(leader.trans.LocalAddr())
				others = append(others, m)
			}
		}
		checkLease(t, leader, true, "when the leader is cut off")
		time.Sleep(promisedLease)
		checkLease(t, leader, false, "half an election timeout later")
		leaderOf(others)
		checkLease(t, leader, false, "when a successor leads")
	})
}

// A responseDelay, once armed, delays one response to AppendEntries and blocks all others.
type responseDelay struct {
	pipelined bool // whether the delayed response belongs to a pipeline
	armed     atomic.Bool
	chosen    atomic.Bool
	delayed   chan time.Time // receives the time at which the delayed response's request was sent
	released  chan struct{}  // closed to unblock the other responses
}

// await returns when the response to a request may arrive.
func (d *responseDelay) await(pipelined bool, sent time.Time) {
	switch {
	case !d.armed.Load():
	case pipelined == d.pipelined && !d.chosen.Swap(true):
		time.Sleep(promisedLease / 5)
		d.delayed <- sent
	default:
		<-d.released
	}
}

// A delayingTransport subjects its responses to a responseDelay.
type delayingTransport struct {
	*raft.InmemTransport
	delay *responseDelay
}

func (d delayingTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	defer d.delay.await(false, time.Now())
	return d.InmemTransport.AppendEntries(id, to, req, resp)
}

func (d delayingTransport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := d.InmemTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	p := &delayingPipeline{AppendPipeline: inner, responses: make(chan raft.AppendFuture), closed: make(chan struct{})}
	go p.forward(d.delay)
	return p, nil
}

// A delayingPipeline is the pipeline of a delayingTransport.
type delayingPipeline struct {
	raft.AppendPipeline
	responses chan raft.AppendFuture
	closed    chan struct{}
	once      sync.Once
}

func (p *delayingPipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

func (p *delayingPipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}

func (p *delayingPipeline) forward(delay *responseDelay) {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			delay.await(true, f.Start())
			select {
			case p.responses <- f:
			case <-p.closed:
				return
			}
		case <-p.closed:
			return
		}
	}
}

// A follower's timeout begins when a request arrives, however long the response then takes. So the
// lease ends half an election timeout after the last acknowledged request was sent.
func TestLeaseCountsFromRequestWhenResponseIsLate(t *testing.T) {
	for name, pipelined := range map[string]bool{"heartbeat": false, "pipeline": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				delay := &responseDelay{pipelined: pipelined, delayed: make(chan time.Time, 1), released: make(chan struct{})}
				leader, _ := settledLeader(openMembers(t, func(m *member) {
					m.between = func(inner *raft.InmemTransport) raft.Transport { return delayingTransport{inner, delay} }
				}))
				defer close(delay.released) // before the engines are closed
				delay.armed.Store(true)
				select {
				case sent := <-delay.delayed:
					time.Sleep(time.Until(sent.Add(promisedLease - time.Nanosecond)))
				case <-time.After(time.Minute):
					t.Fatal("no response was delayed")
				}
				checkLease(t, leader, true, "just before the lease ends")
				time.Sleep(time.Nanosecond)
				checkLease(t, leader, false, "half an election timeout after the request")
			})
		})
	}
}

// Followers vote for the target of a transfer even if they have just responded to the leader.
func TestLeaseIsSuspendedWhileTimeoutNowMayArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, answer := make(chan struct{}, 1), make(chan struct{})
		leader, follower := settledLeader(openMembers(t, func(m *member) {
			m.between = func(inner *raft.InmemTransport) raft.Transport { return withheld{inner, asked, answer} }
		}))
		fail := sync.OnceFunc(func() { close(answer) })
		defer fail() // before the engines are closed
		transferred := make(chan error, 1)
		go func() {
			transferred <- leader.node.Transfer(t.Context(), raft.ServerID(follower.id), follower.trans.LocalAddr())
		}()
		<-asked
		checkLease(t, leader, false, "while TimeoutNow is sent")
		fail()
		if err := <-transferred; err == nil {
			t.Fatal("the transfer succeeded without a TimeoutNow")
		}
		time.Sleep(lateDeliveryWindow)
		checkLease(t, leader, false, "while a late TimeoutNow may cause an election")
		time.Sleep(time.Minute)
		checkLease(t, leader, true, "a minute later")
	})
}

// A node may have renewed a leader's lease just before it restarted, and has forgotten that leader.
func TestStartedNodeRefusesVotesForOneLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		voter := &member{id: "n1", fs: vfs.NewMem(), election: time.Second}
		_, voter.trans = raft.NewInmemTransport("n1")
		_, candidate := raft.NewInmemTransport("n2")
		candidate.Connect("n1", voter.trans)
		openMember(t, voter, []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2"}}, 1<<20)
		defer func() { must(t, voter.eng.Close()) }()

		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte("n2")}
		ask := func(when string, want error) {
			var preVote raft.RequestPreVoteResponse
			err := candidate.RequestPreVote("n1", "n1", &raft.RequestPreVoteRequest{RPCHeader: header, Term: 2, LastLogIndex: 1, LastLogTerm: 1}, &preVote)
			if !errors.Is(err, want) || preVote.Granted != (want == nil) {
				t.Errorf("a pre-vote %s: granted is %t and the error %v, want the error %v", when, preVote.Granted, err, want)
			}
			var vote raft.RequestVoteResponse
			err = candidate.RequestVote("n1", "n1", &raft.RequestVoteRequest{RPCHeader: header, Term: 2, LastLogIndex: 1, LastLogTerm: 1}, &vote)
			if !errors.Is(err, want) || vote.Granted != (want == nil) {
				t.Errorf("a vote %s: granted is %t and the error %v, want the error %v", when, vote.Granted, err, want)
			}
		}
		ask("at the start", errNoVote)
		time.Sleep(promisedLease - time.Nanosecond)
		ask("just before a lease has passed", errNoVote)
		time.Sleep(time.Nanosecond)
		ask("after a lease", nil)
	})
}
