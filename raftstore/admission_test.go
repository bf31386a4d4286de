package raftstore

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
)

// refusingMembers is a membership that admits all nodes or none.
type refusingMembers struct{ refusing atomic.Bool }

func (*refusingMembers) Opened(func() (index, term uint64))    {}
func (*refusingMembers) Configured(uint64, raft.Configuration) {}
func (*refusingMembers) Observe(string, Acknowledgement)       {}
func (*refusingMembers) Greet(context.Context) error           { return nil }

func (*refusingMembers) OldestProtocol() (int, string) { return engine.Protocol, "" }

func (m *refusingMembers) Admit(string) error {
	if m.refusing.Load() {
		return errors.New("the test refuses this node")
	}
	return nil
}

// A node with an outdated directory must not count towards a majority, as a voter or as a candidate.
func TestNodeElectsNoLeaderWithPeerThatIsNotAdmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := new(refusingMembers)
		members.refusing.Store(true)
		ms := openMembersOf(t, []string{"n1", "n2"}, func(m *member) {
			if m.id == "n1" {
				m.replica = func(n *Node) engine.Replica {
					n.cfg.Members = members
					return n
				}
			}
		})
		time.Sleep(time.Minute)
		for _, m := range ms {
			if term := m.node.raft.CurrentTerm(); term != 1 {
				t.Errorf("%s has reached term %d, although n1 refuses n2", m.id, term)
			}
		}
		members.refusing.Store(false)
		leaderOf(ms)
	})
}
