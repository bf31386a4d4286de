package rafttest

import "github.com/hashicorp/raft"

// ThreeServers returns a configuration with the voters n1 to n3 at the addresses a1 to a3.
func ThreeServers() (c raft.Configuration) {
	for _, id := range []string{"1", "2", "3"} {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID("n" + id), Address: raft.ServerAddress("a" + id)})
	}
	return c
}
