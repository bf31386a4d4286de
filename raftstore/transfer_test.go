package raftstore

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// The lease is invalid while a TimeoutNow may still arrive.
func TestTimeoutNowSuspendsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := leaseSuspension{now: time.Now, election: 2 * time.Second}
		sending, answer := make(chan struct{}), make(chan error)
		for _, c := range []struct {
			err  error
			open time.Duration
		}{
			{nil, 2 * time.Second},
			{errors.New("no response"), 2*time.Second + lateDeliveryWindow},
			{errors.New(errNotFromLeader.Error()), 2 * time.Second},
		} {
			if s.active() {
				t.Fatal("suspended before any TimeoutNow")
			}
			go func() {
				_ = s.send(func() error { close(sending); return <-answer })
			}()
			<-sending
			time.Sleep(time.Minute)
			if !s.active() {
				t.Error("not suspended while TimeoutNow is sent")
			}
			answer <- c.err
			synctest.Wait()
			time.Sleep(c.open - 1)
			if !s.active() {
				t.Errorf("after result %v: the suspension ended before %s", c.err, c.open)
			}
			time.Sleep(time.Nanosecond)
			sending = make(chan struct{})
		}
		if s.active() {
			t.Error("the suspension never ended")
		}
	})
}

// bareTransport delivers the requests that a test sends on in.
type bareTransport struct {
	raft.Transport
	in chan raft.RPC
}

func (b bareTransport) Consumer() <-chan raft.RPC { return b.in }

// A node may have renewed a leader's lease just before it restarted. It refuses votes for the
// length of a lease, but accepts entries immediately.
func TestNoVoteRightAfterAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease = 500 * time.Millisecond
		in := make(chan raft.RPC)
		n := newTrackingTransport(bareTransport{in: in}, &contacts{now: time.Now}, nil, lease, nil)
		defer n.Close()
		go func() {
			for {
				select {
				case rpc := <-n.Consumer():
					rpc.Respond(nil, nil)
				case <-n.closed:
					return
				}
			}
		}()
		ask := func(command any) error {
			answer := make(chan raft.RPCResponse, 1)
			in <- raft.RPC{Command: command, RespChan: answer}
			return (<-answer).Error
		}
		votes := []any{&raft.RequestVoteRequest{}, &raft.RequestPreVoteRequest{}}
		for _, wait := range []time.Duration{0, lease - 1} {
			time.Sleep(wait)
			for _, v := range votes {
				if err := ask(v); !errors.Is(err, errNoVote) {
					t.Errorf("%T %s after the start: %v", v, wait, err)
				}
			}
			if err := ask(&raft.AppendEntriesRequest{}); err != nil {
				t.Errorf("entries %s after the start: %v", wait, err)
			}
		}
		time.Sleep(time.Nanosecond)
		for _, v := range votes {
			if err := ask(v); err != nil {
				t.Errorf("%T after a lease: %v", v, err)
			}
		}
	})
}

// A target that has lost contact refuses the transfer. That must cost the leader no more than a
// transfer that succeeds.
func TestRefusedTransferCanBeRepeated(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		a, c := s.a, s.c
		transfer := func() error { return a.node.Transfer(t.Context(), raft.ServerID(c.id), raft.ServerAddress(c.id)) }
		s.play(func(m message) error {
			_, isTimeoutNow := m.request.(*raft.TimeoutNowRequest)
			return dropIf(m.touches(c.id) && !isTimeoutNow)
		})
		time.Sleep(3 * time.Second)
		if err := transfer(); err == nil || !isRefusedTransfer(err) {
			t.Fatalf("a transfer to a node that knows no leader: %v", err)
		}
		s.heal()
		if time.Sleep(2 * time.Second); !a.node.Certain() {
			t.Error("the lease is still suspended")
		}
		if err := transfer(); err != nil {
			t.Errorf("the second transfer: %v", err)
		}
	})
}
