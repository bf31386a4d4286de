package membership

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
)

// withCommands returns a rewrite that gives the nodes at some addresses another version of commands.
func withCommands(versions map[string]int) func(from string, message []byte) []byte {
	return func(from string, message []byte) []byte {
		if versions[from] == 0 {
			return message
		}
		return bytes.Replace(message, fmt.Appendf(nil, `"commands":%d,`, commandVersion), fmt.Appendf(nil, `"commands":%d,`, versions[from]), 1)
	}
}

func TestPeerOfRelease070IsRefusedByNameAndNeedNotExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		node := n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 10)
		h := n.startNode(vfs.NewMem(), "n2", "a2").member("c", 1, 10).hello()
		h.Commands, h.Version = engine.BaseProtocol-1, "0.7.0"
		refusal := node.verify(&h)
		if refusal == nil || refusal.Final || !strings.Contains(refusal.Why, "node n2 runs version 0.7.0") || !strings.Contains(refusal.Why, "to 0.11.0") {
			t.Errorf("the refusal is %+v", refusal)
		}
	})
}

// The leader writes a new encoding only when every member has reported support for it.
func TestOldestProtocolIsMinimumOverMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		versions := map[string]int{"a2": engine.BaseProtocol, "a3": commandVersion + 1}
		n.rewrite = withCommands(versions)
		leader := n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 10)
		want := func(protocol int, node string) {
			t.Helper()
			if p, id := leader.OldestProtocol(); p != protocol || id != node {
				t.Errorf("oldest protocol %d of node %q, want %d of %q", p, id, protocol, node)
			}
		}
		want(0, "") // the configuration is not known
		leader.Configured(5, raft.Configuration{Servers: []raft.Server{
			{ID: "n1", Address: "a1"}, {ID: "n2", Address: "a2"}, {ID: "n3", Address: "a3"}}})
		want(0, "n2") // not heard from

		start := func(id, address string, fs vfs.FS) *testNode {
			b := n.startNode(fs, id, address, joining("", "a1")).member("c", 1, 10)
			greet(t, b)
			return b
		}
		disk := vfs.NewMem()
		second := start("n2", "a2", disk)
		want(0, "n3")
		start("n3", "a3", vfs.NewMem())
		if engine.BaseProtocol < commandVersion {
			want(engine.BaseProtocol, "n2")
		}

		second.shutDown()
		delete(versions, "a2")
		start("n2", "a2", disk)
		want(commandVersion, "n1")
	})
}
