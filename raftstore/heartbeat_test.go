package raftstore

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A playedRaft is a trackingTransport for which the test plays both raft and the network.
type playedRaft struct {
	*trackingTransport
	network   bareTransport
	heartbeat func(raft.RPC) // what the network calls
	beside    chan raft.RPC  // the heartbeats that are handled beside the main goroutine
	handled   chan func()    // ends the handling of such a heartbeat
	leader    raft.ServerID
}

// heartbeatNetwork is a bareTransport that keeps the handler of heartbeats.
type heartbeatNetwork struct {
	bareTransport
	handler *func(raft.RPC)
}

func (n heartbeatNetwork) SetHeartbeatHandler(f func(raft.RPC)) { *n.handler = f }

func withPlayedRaft(t *testing.T, test func(t *testing.T, r *playedRaft)) {
	synctest.Test(t, func(t *testing.T) {
		r := &playedRaft{network: bareTransport{in: make(chan raft.RPC)}, beside: make(chan raft.RPC, 1), handled: make(chan func())}
		k := &contacts{now: time.Now, leader: func() raft.ServerID { return r.leader }}
		r.trackingTransport = newTrackingTransport(heartbeatNetwork{r.network, &r.heartbeat}, k, nil, 0, nil)
		r.SetHeartbeatHandler(func(rpc raft.RPC) {
			r.beside <- rpc
			(<-r.handled)()
		})
		test(t, r)
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
}

// arrive lets a request arrive, and returns the channel of its response.
func (r *playedRaft) arrive(request any) <-chan raft.RPCResponse {
	response := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: request, RespChan: response}
	go func() {
		if isHeartbeat(request) {
			r.heartbeat(rpc)
		} else {
			r.network.in <- rpc
		}
	}()
	synctest.Wait()
	return response
}

func TestHeartbeatIsHandledBesideOnlyARequestOfItsLeader(t *testing.T) {
	for name, c := range map[string]struct {
		request  any // that the main goroutine is handling
		isBeside bool
	}{
		"no request":                    {nil, false},
		"entries of its term":           {&raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1}, true},
		"a snapshot of its term":        {&raft.InstallSnapshotRequest{Term: 5}, true},
		"entries of an earlier term":    {&raft.AppendEntriesRequest{Term: 4, PrevLogEntry: 1}, false},
		"entries of a later term":       {&raft.AppendEntriesRequest{Term: 6, PrevLogEntry: 1}, false},
		"a vote request of its term":    {&raft.RequestVoteRequest{Term: 5}, false},
		"a snapshot of an earlier term": {&raft.InstallSnapshotRequest{Term: 4}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withPlayedRaft(t, func(t *testing.T, r *playedRaft) {
				respond := func() {}
				if c.request != nil {
					r.arrive(c.request)
					rpc := <-r.Consumer()
					respond = func() { rpc.Respond(nil, nil) }
				}
				response := r.arrive(&raft.AppendEntriesRequest{Term: 5})
				isBeside := len(r.beside) > 0
				if isBeside != c.isBeside {
					t.Errorf("the heartbeat is handled beside the main goroutine: %v", isBeside)
				}
				heartbeats := r.Consumer()
				if isBeside {
					heartbeats = r.beside
					r.handled <- func() {}
				}
				respond()
				rpc := <-heartbeats
				rpc.Respond(nil, nil)
				<-response
			})
		})
	}
}

// Otherwise the main goroutine could begin an election, whose term the heartbeat would then change.
func TestMainGoroutineWaitsForTheHeartbeatBesideIt(t *testing.T) {
	for name, end := range map[string]func(){"it returns": func() {}, "its store has failed": runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			withPlayedRaft(t, func(t *testing.T, r *playedRaft) {
				response := r.arrive(&raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1})
				rpc := <-r.Consumer()
				r.arrive(&raft.AppendEntriesRequest{Term: 5})
				continued := make(chan struct{}, 1)
				go func() {
					rpc.Respond(nil, nil)
					continued <- struct{}{}
				}()
				if synctest.Wait(); len(continued) > 0 {
					t.Error("the main goroutine continues during the heartbeat")
				}
				r.handled <- end
				<-response
			})
		})
	}
}

// A TimeoutNow that waits behind the next leader's first heartbeat is checked after that heartbeat.
func TestTimeoutNowIsCheckedWhenRaftCanHandleIt(t *testing.T) {
	withPlayedRaft(t, func(t *testing.T, r *playedRaft) {
		r.leader = "a"
		r.arrive(&raft.AppendEntriesRequest{RPCHeader: headerOf("b"), Term: 5})
		response := r.arrive(&raft.TimeoutNowRequest{RPCHeader: headerOf("a")})
		heartbeat := <-r.Consumer()
		r.leader = "b"
		heartbeat.Respond(nil, nil)
		select {
		case rpc := <-r.Consumer():
			t.Error("raft gets the TimeoutNow of its former leader")
			rpc.Respond(nil, nil)
		case refusal := <-response:
			if refusal.Error != errNotFromLeader {
				t.Errorf("the response: %v", refusal.Error)
			}
		}
	})
}
