package membership

import "github.com/harepost/harepost/engine"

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
