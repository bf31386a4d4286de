package harness

import (
	"context"
	"os"
	"slices"
	"testing"
)

func TestClusterLaunchPassesCurrentAddresses(t *testing.T) {
	c, err := NewCluster(ClusterOptions{Program: []string{os.Args[0]}, Dir: t.TempDir(), Nodes: 2})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), testPatience)
	defer cancel()
	start := func(n *Server, address, peers string) {
		t.Helper()
		n.Env = []string{roleVariable + "=server"}
		if err := c.Start(ctx, n); err != nil {
			t.Fatal(err)
		}
		for flag, want := range map[string]string{"--cluster-addr": address, "--join": peers} {
			args := n.Process.Args()
			if i := slices.Index(args, flag); i < 0 || args[i+1] != want {
				t.Errorf("%s was started with %q, want %s %s", n.ID, args, flag, want)
			}
		}
		n.Kill()
	}
	first, second := c.Nodes[0], c.Nodes[1]
	start(first, first.Peer, first.Peer+","+second.Peer)
	if second.Peer, err = FreeAddress("127.0.0.1"); err != nil {
		t.Fatal(err)
	}
	start(first, first.Peer, first.Peer+","+second.Peer)
	start(second, second.Peer, first.Peer+","+second.Peer)

	c.Nodes = c.Nodes[:1]
	start(second, second.Peer, first.Peer)
}
