package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/raftstore"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// outsider returns a node that is configured to join the cluster but is not a member.
func (c *testCluster) outsider(t *testing.T, id string, flags ...string) *serverProcess {
	t.Helper()
	n, err := c.Add(id, flags...)
	if err != nil {
		t.Fatal(err)
	}
	c.Nodes = c.Nodes[:len(c.nodes)]
	n.DataDir = filepath.Join(t.TempDir(), id)
	return c.wrap(n)
}

// startFails starts a node that must exit with a status and log all of words.
func (s *serverProcess) startFails(t *testing.T, what string, status int, words ...string) {
	t.Helper()
	s.launch()
	if err := s.Process.Wait(cmdtest.Context(t)); err != nil {
		t.Errorf("%s: %v", what, err)
		s.Kill()
		return
	}
	if got := s.Process.ExitCode(); got != status {
		t.Errorf("%s: exit status %d, want %d:\n%s", what, got, status, s.logs())
	}
	for _, word := range words {
		if !strings.Contains(s.logs(), word) {
			t.Errorf("%s: %q is not logged:\n%s", what, word, s.logs())
		}
	}
}

// startWaits starts a node, checks that it logs all of words and keeps running, and kills it.
func (s *serverProcess) startWaits(t *testing.T, what string, words ...string) {
	t.Helper()
	s.launch()
	defer s.Kill()
	for _, word := range words {
		until(t, what+": the node logs the problem", func() (bool, string) {
			return strings.Contains(s.logs(), word), s.logs()
		})
	}
	if !s.Running() {
		t.Errorf("%s: the node exited:\n%s", what, s.logs())
	}
}

// replace removes a stopped node from the cluster, and rejoins it with an empty directory.
func (c *testCluster) replace(t *testing.T, n *serverProcess) {
	t.Helper()
	admin := user{t, []string{"HAREPOST_URL=" + c.leader().URL, "HAREPOST_ADMIN_TOKEN=" + worldAdminToken}}
	admin.run(exitOK, "cluster", "remove", n.ID)
	n.DataDir = filepath.Join(c.t.TempDir(), n.ID)
	n.start()
	c.catchUp()
}

// copyDir copies the directory of a running node, as a backup script would.
func copyDir(t *testing.T, from, to string) {
	t.Helper()
	for try := 0; ; try++ { // the node creates and deletes files during the copy
		if err := os.RemoveAll(to); err != nil {
			t.Fatal(err)
		}
		text, err := exec.Command("cp", "-a", from, to).CombinedOutput()
		if err == nil {
			return
		}
		if try == 20 {
			t.Fatalf("%v: %s", err, text)
		}
	}
}

// editJSON changes members of a JSON file and returns a function that restores it.
func editJSON(t *testing.T, file string, change func(map[string]any)) (restore func()) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var members map[string]any
	if err := json.Unmarshal(text, &members); err != nil {
		t.Fatal(err)
	}
	change(members)
	changed, err := json.Marshal(members)
	if err != nil {
		t.Fatal(err)
	}
	cmdtest.WriteFile(t, file, changed)
	return func() { cmdtest.WriteFile(t, file, text) }
}

// A node with a wrong directory, id, token or address is refused with advice, and the other nodes
// keep working.
func TestClusterRefusesWrongNodes(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	target := startReceiver(t, nil).URL()
	delivers := func() {
		t.Helper()
		n := c.leader()
		n.at(c.key).final(t, n.at(c.key).queue(t, target, `"body":"x"`))
	}

	t.Run("join token", func(t *testing.T) {
		n := c.outsider(t, "n4", "--join-token", "not-the-token-at-all")
		n.startFails(t, "another token", exitExpelled, "token")
		n.Flags = append(n.Flags, "--join-token=")
		n.startFails(t, "no token", exitUsage, "--join-token")
	})
	t.Run("id of a running node", func(t *testing.T) {
		n := c.outsider(t, "n2")
		n.startFails(t, "n2 is running", exitExpelled, "node n2 is running at "+c.nodes[1].Peer, "leave it running", n.Peer+" has an empty directory")
		delivers()
	})
	n3 := c.nodes[2]
	t.Run("directory of another node", func(t *testing.T) {
		n3.stop()
		n := c.outsider(t, "n4")
		n.DataDir = n3.DataDir
		n.startFails(t, "n3's directory", exitExpelled, `belongs to node "n3"`, "--node-id n3")
		alone := runProcess(t, nil, "serve", "--data-dir", n3.DataDir, "--listen", "127.0.0.1:0")
		if alone.Status == exitOK || !strings.Contains(alone.Stderr, "belongs to a cluster node") {
			t.Errorf("standalone server: exit status %d: %s", alone.Status, alone.Stderr)
		}
	})
	t.Run("directory of a later version", func(t *testing.T) {
		identity := filepath.Join(n3.DataDir, raftstore.ClusterDir, "node.json")
		restore := editJSON(t, identity, func(f map[string]any) { f["version"] = 99 })
		n3.startFails(t, "node.json", exitExpelled, "a newer harepost wrote the file", "run the later version")
		restore()
		restore = editJSON(t, identity, func(f map[string]any) { f["content"] = map[string]any{} })
		n3.startFails(t, "node.json that was edited", exitExpelled, "damaged", "cluster remove")
		restore()
		if metas := glob(t, filepath.Join(n3.DataDir, raftstore.ClusterDir, "snapshots", "*", "meta.json")); len(metas) > 0 {
			restore = editJSON(t, metas[len(metas)-1], func(f map[string]any) { f["format"], f["version"] = 99, 99 })
			n3.startFails(t, "a snapshot", exitFailed, "meta.json")
			restore()
		}
	})
	t.Run("address of another cluster", func(t *testing.T) {
		foreign := newTestCluster(t, 1)
		foreign.start()
		foreign.leader()
		if err := foreign.Launch(n3.Server); err != nil {
			t.Fatal(err)
		}
		defer n3.Kill()
		until(t, "the node names the other cluster", func() (bool, string) {
			text := n3.logs()
			return strings.Contains(text, "belongs to the cluster") && strings.Contains(text, "correct --join"), text
		})
	})
	// knows waits until the leader lists the current addresses of nodes.
	knows := func(t *testing.T, nodes ...*serverProcess) {
		t.Helper()
		until(t, "the new addresses are known", func() (bool, string) {
			_, text := c.leader().request("GET", "/v1/cluster", worldAdminToken, "")
			missing := slices.ContainsFunc(nodes, func(n *serverProcess) bool { return !strings.Contains(text, n.Peer) })
			return !missing, text
		})
	}
	t.Run("new address", func(t *testing.T) {
		n3.Address, n3.Peer = harnesstest.Address(t), harnesstest.Address(t)
		n3.start()
		c.catchUp()
		knows(t, n3)
	})
	t.Run("new addresses of all nodes", func(t *testing.T) {
		if err := c.Stop(cmdtest.Context(t)); err != nil {
			t.Error(err)
		}
		for _, n := range c.nodes {
			n.Address, n.Peer = harnesstest.Address(t), harnesstest.Address(t)
		}
		c.start()
		knows(t, c.nodes...)
		delivers()
	})
	t.Run("old copy of the directory", func(t *testing.T) {
		old := filepath.Join(t.TempDir(), "old")
		copyDir(t, n3.DataDir, old)
		for range 20 {
			delivers()
		}
		c.catchUp()
		n3.stop()
		delivers()
		own := n3.DataDir
		n3.DataDir = old
		n3.startFails(t, "an old copy", exitExpelled, "older copy", "cluster remove n3", "empty the directory", "--join")
		n3.startFails(t, "an old copy, again", exitExpelled, "older copy")
		// A peer that briefly trusted the copy treats the original directory as outdated, because
		// the copy may have voted.
		n3.DataDir = own
		n3.launch()
		until(t, "the node serves or is refused", func() (bool, string) {
			return !n3.Running() || strings.Contains(n3.logs(), `"msg":"serving"`), n3.logs()
		})
		if !n3.Running() && !strings.Contains(n3.logs(), "older copy") {
			t.Errorf("exit status %d:\n%s", n3.Process.ExitCode(), n3.logs())
		}
		n3.Kill()
		c.replace(t, n3)
	})
	t.Run("copy of a running node", func(t *testing.T) {
		twin := *n3.Server
		twin.Process, twin.DataDir = nil, filepath.Join(t.TempDir(), "twin")
		twin.Address, twin.Peer = harnesstest.Address(t), harnesstest.Address(t)
		copyDir(t, n3.DataDir, twin.DataDir)
		c.wrap(&twin).startFails(t, "a twin", exitExpelled, "n3")
		delivers()
		if !n3.Running() {
			t.Errorf("the original node exited:\n%s", n3.logs())
		}
	})
	t.Run("emptied directory", func(t *testing.T) {
		n3.stop()
		n3.DataDir = filepath.Join(t.TempDir(), "empty")
		n3.startFails(t, "an empty directory", exitExpelled, "n3", "cluster remove")
		delivers()
		c.replace(t, n3)
		delivers()
	})
}

// A node needs a certificate for its own id, signed by the cluster's CA.
func TestClusterRefusesWrongCertificates(t *testing.T) {
	t.Parallel()
	ours, theirs := filepath.Join(t.TempDir(), "ours"), filepath.Join(t.TempDir(), "theirs")
	for _, dir := range []string{ours, theirs} {
		r := runProcess(t, nil, "cluster", "certs", "--out", dir, "--node", "n1", "--node", "n2", "--node", "n3")
		if r.Status != exitOK {
			t.Fatal(r.Stderr)
		}
	}
	with := func(flags []string, dir, id string) []string {
		return append(slices.Clone(flags),
			"--cluster-cert", filepath.Join(dir, id+".pem"), "--cluster-key", filepath.Join(dir, id+"-key.pem"), "--cluster-ca", filepath.Join(dir, "ca.pem"))
	}
	c := newTestCluster(t, 3)
	without := map[*serverProcess][]string{} // flags, without certificates
	for _, n := range c.nodes {
		without[n] = n.Flags
		n.Flags = with(n.Flags, ours, n.ID)
	}
	c.start()
	c.createAccount()
	for i := range 6 { // through every node, over TLS
		c.nodes[i%3].at(c.key).queue(t, cmdtest.RefusingURL(), `"body":"x","delay_ms":3600000`)
	}
	n := c.follower()
	if _, page := n.request("GET", "/metrics", "", ""); !strings.Contains(page, "harepost_cluster_certificate_not_after_timestamp_seconds ") {
		t.Error("no metric reports the certificate's expiry")
	}
	n.stop()
	own, other := n.Flags, "n1"
	if n.ID == other {
		other = "n2"
	}
	n.Flags = with(without[n], ours, "n9")
	n.startFails(t, "a certificate that does not exist", exitUsage, "--cluster-cert")
	n.Flags = with(without[n], ours, other)
	n.startFails(t, "another node's certificate", exitUsage, "is the certificate of node "+other, "--node-id is "+n.ID)
	n.Flags = with(without[n], theirs, n.ID)
	n.startWaits(t, "another authority's certificate", "cannot connect to another node", "certificate signed by unknown authority")
	n.Flags = without[n]
	n.startWaits(t, "no certificate", "cannot connect to another node", "this node has no certificates (--cluster-cert, --cluster-key, --cluster-ca)")
	c.leader()
	n.Flags = own
	n.start()
	c.catchUp()
	for _, n := range c.nodes {
		status, _ := n.clusterStatus()
		if lines := strings.Count(n.logs(), "\n"); lines > 80+10*int(status.Term) { // each election adds some lines
			t.Errorf("%s logged %d lines:\n%.5000s", n.ID, lines, n.logs())
		}
	}
}
