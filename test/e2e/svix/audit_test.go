package svix

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// operate runs a command against a node with the admin token.
func operate(t *testing.T, n *harness.Server, args ...string) string {
	t.Helper()
	return run(t, append(args, "--url", n.URL(), "--admin-token", svixuser.AdminToken)...)
}

// countAudited returns how many entries of an action a node lists. It waits for a leader.
func countAudited(t *testing.T, n *harness.Server, action string) int {
	t.Helper()
	admin := svixuser.APIAt(t, n.Address, "").Admin()
	admin.Retry503 = true
	return strings.Count(admin.Get("/v1/audit?action="+action).Is(200).Body, `"action":`)
}

func TestBackupsOfFollowersAreAudited(t *testing.T) {
	t.Parallel()
	c, ctx := startCluster(t, harnesstest.Program(t)), cmdtest.Context(t)
	leader, followers := c.roles()
	c.org(followers[0]).NewApp()
	must.NoError(t, c.CaughtUp(ctx))
	await := func(n *harness.Server, action string, count int) {
		t.Helper()
		svixuser.WaitFor(t, action, func() bool { return countAudited(t, n, action) == count })
	}
	operate(t, followers[0], "backup", filepath.Join(t.TempDir(), "first.tar"))
	await(followers[1], "backup", 1)

	leader.Kill()
	followers[1].Kill()
	operate(t, followers[0], "backup", filepath.Join(t.TempDir(), "second.tar"))
	must.NoError(t, c.Start(ctx))
	await(followers[0], "backup", 2)

	added, err := c.Add("n4")
	must.NoError(t, err)
	must.NoError(t, c.Start(ctx, added))
	await(added, "node.added", 1)

	_, followers = c.roles()
	c.lead(followers[0])
	svixuser.WaitFor(t, "the transfer's entry", func() bool { return countAudited(t, leader, "node.leadership_transferred") > 0 })
	table := operate(t, leader, "audit", "list", "--all-accounts", "--action", "backup", "--limit", "1")
	if strings.Count(table, "backup.taken") != 1 || !strings.Contains(table, "admin_token  127.0.0.1") {
		t.Errorf("the table is\n%s", table)
	}
	c.stopAndCheck()
}
