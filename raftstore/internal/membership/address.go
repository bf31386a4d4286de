package membership

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// ServerAddr implements raft.ServerAddressProvider. It returns the address from the node's latest
// hello. Only a leader can update the configuration, and nodes that have moved must reach each
// other to elect one. On an error raft uses the address in the configuration.
func (m *Membership) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if k, ok := m.peers.get(string(id)); ok && k.admitted && k.Address != "" {
		return raft.ServerAddress(k.Address), nil
	}
	return "", fmt.Errorf("raftstore: node %s has not reported its address yet", id)
}

// NodeOf returns the admitted node at an address, for StreamOptions.NodeOf. There is at most one.
func (m *Membership) NodeOf(address string) (id string, ok bool) {
	m.peers.mu.Lock()
	defer m.peers.mu.Unlock()
	for id, k := range m.peers.known {
		if k.admitted && k.Address == address {
			return id, true
		}
	}
	return "", false
}
