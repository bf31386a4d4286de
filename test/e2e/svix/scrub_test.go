package svix

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/marker"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestScrubErasesPayloadsOnEveryNodeUnderLoad(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t), svixuser.SampleRetries)
	leader, followers := c.roles()
	org, secret := c.org(leader), marker.New()
	holds := func(n *harness.Server) bool {
		names, err := marker.Files(vfs.Default, n.DataDir, secret)
		must.NoError(t, err)
		return len(names) > 0
	}
	kept, deleted := org.NewApp(), org.NewApp()
	const body = `{"eventType":"a","payload":{"text":%q}}`
	id := kept.Post("/msg", body, secret).Is(202).Text("id")
	deleted.Post("/msg", body, secret).Is(202)
	for _, n := range c.Nodes {
		svixuser.WaitFor(t, "the payload in the files of "+n.ID, func() bool { return holds(n) })
	}
	kept.Delete("/msg/" + id + "/content").Is(204)
	deleted.Delete("").Is(204)

	archive := filepath.Join(t.TempDir(), "backup.tar")
	run(t, "backup", archive, "--url", leader.URL(), "--admin-token", svixuser.AdminToken)
	run(t, "check", archive)
	content, err := os.ReadFile(archive)
	must.NoError(t, err)
	must.Equal(t, "the backup has the payload", marker.In(content, secret), false)

	followers[0].Kill()
	operator, err := followers[1].Client("")
	must.NoError(t, err)
	defer operator.CloseIdleConnections()
	result, err := operator.Scrub(cmdtest.Context(t))
	must.NoError(t, err)
	must.Equal(t, "done without a node", result.Done, false)
	for i, n := range c.Nodes {
		got := client.NodeScrub{NodeID: result.Nodes[i].NodeID, Status: result.Nodes[i].Status}
		must.Equal(t, "result", got, client.NodeScrub{NodeID: n.ID, Status: map[bool]string{true: "done", false: "failed"}[n.Running()]})
		must.Equal(t, n.ID+" has the payload", holds(n), !n.Running())
	}

	must.NoError(t, c.Start(cmdtest.Context(t)))
	l := newLoad(org)
	kept.Delete("/msg/" + kept.Post("/msg", body, secret).Is(202).Text("id") + "/content").Is(204)
	sending, stop := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		for n := 0; sending.Err() == nil && n < 2000; n++ {
			l.accepted = append(l.accepted, "")
			l.trySend(n)
		}
	})
	run(t, "scrub", "--url", followers[0].URL(), "--admin-token", svixuser.AdminToken)
	stop()
	sender.Wait()
	l.check()
	for _, n := range c.Nodes {
		must.Equal(t, n.ID+" has the payload", holds(n), false)
	}
	c.stopAndCheck()
}
