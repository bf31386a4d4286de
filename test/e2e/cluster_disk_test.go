package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// When the leader's disk is full, it transfers leadership or exits. The cluster keeps accepting
// sends, and the node catches up once the disk has space again.
func TestClusterSurvivesFullDiskOfOneNode(t *testing.T) {
	t.Parallel()
	disk := newSmallDisk(t, 96)
	c := newTestCluster(t, 3)
	defer c.logsOnFailure()
	small := c.nodes[0]
	small.DataDir = filepath.Join(disk.dir, "n1")
	small.Program = disk.command(harnesstest.Program(t))
	c.start()
	c.createAccount()
	c.transfer(small)
	var ids []string
	refusals := map[string]int{}
	client := newAPIClient(t)
	client.Timeout = 5 * time.Second
	noise := make([]byte, 300<<10)
	longest, since := time.Duration(0), time.Now()
	for deadline := time.Now().Add(cmdtest.Timeout); len(ids) < 200; {
		if time.Now().After(deadline) {
			t.Fatalf("%d sends were accepted, then none: %v", len(ids), refusals)
		}
		if _, err := rand.Read(noise); err != nil {
			t.Fatal(err)
		}
		body := sendBody(cmdtest.RefusingURL(), `"delay_ms":3600000,"body":"`+base64.StdEncoding.EncodeToString(noise)+`"`)
		w := &world{t: t, server: c.nodes[1+len(ids)%2], client: client}
		r, err := w.try(t, "POST", "/v1/send", c.key, body)
		switch {
		case err != nil:
			refusals[err.Error()]++
		case r.status == http.StatusAccepted:
			ids = append(ids, idOf(t, string(r.body)))
			longest, since, deadline = max(longest, time.Since(since)), time.Now(), time.Now().Add(cmdtest.Timeout)
		default:
			refusals[fmt.Sprintf("%d %.200s", r.status, r.body)]++
		}
	}
	t.Logf("%d sends of 400 KiB accepted; refused: %v; the longest pause was %s", len(ids), refusals, longest)
	if !small.Running() {
		t.Logf("n1 exited with status %d", small.Process.ExitCode())
	} else if text := small.logs(); !strings.Contains(text, "full") && !strings.Contains(text, "no space") {
		t.Errorf("n1 does not log that its disk is full:\n%s", text)
	}
	until(t, "another node is the leader", func() (bool, string) { return c.leader() != small, small.logs() })
	disk.grow(2048)
	leader := c.leader()
	ids = append(ids, leader.at(c.key).queue(t, cmdtest.RefusingURL(), `"delay_ms":3600000,"body":"x"`))
	want, _ := leader.clusterStatus()
	until(t, "n1 has caught up", func() (bool, string) {
		if !small.Running() { // it may have exited since the check above
			small.start()
		}
		status, ok := small.clusterStatus()
		return ok && status.AppliedIndex >= want.CommitIndex, small.logs()
	})
	for _, id := range ids {
		if status, text := small.request(http.MethodGet, "/v1/deliveries/"+id+"?consistency=stale", c.key, ""); status != http.StatusOK {
			t.Fatalf("%s was acknowledged, n1: %d %s", id, status, text)
		}
	}
}
