package membership

import (
	"fmt"
	"sync/atomic"

	"github.com/harepost/harepost/engine"
)

// commandVersion is the newest version of commands that this node reads.
const commandVersion = engine.Protocol

// OldestProtocol returns the lowest command version among the members, and that member's id. A
// member that has sent no hello since this node started counts as version 0. If the configuration
// is unknown, the result is 0 and "".
func (m *Membership) OldestProtocol() (protocol int, node string) {
	c, known := m.configuration()
	if !known {
		return 0, ""
	}
	self := m.identity.NodeID()
	protocol, node = commandVersion, self
	for _, s := range c.servers {
		id := string(s.ID)
		if id == self {
			continue
		}
		spoken := 0
		if k, ok := m.peers.get(id); ok && k.admitted {
			spoken = k.protocol
		}
		if spoken < protocol {
			protocol, node = spoken, id
		}
	}
	return protocol, node
}

// RequireCommands refuses nodes whose version of commands is below version(). Call it before Start.
func (m *Membership) RequireCommands(version func() int) { m.required.version.Store(&version) }

// A commandFloor is the version of commands that the cluster's data requires. An older node would
// stop at a new command, or ignore such data in a snapshot and then lead without it.
type commandFloor struct{ version atomic.Pointer[func() int] }

// excludes reports whether the sender of h cannot read the data.
func (f *commandFloor) excludes(h *Hello) bool {
	version := f.version.Load()
	return version != nil && h.Commands < (*version)()
}

// tooOld refuses a node that a commandFloor excludes. current is this program's version.
func tooOld(h *Hello, current string) *Refusal {
	return &Refusal{Final: true, Why: fmt.Sprintf("node %s runs version %s, which cannot read the data of features that this cluster has used: upgrade it to version %s",
		h.NodeID, h.Version, current)}
}
