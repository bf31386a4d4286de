package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// deliverMiB has a number of sends delivered, each of which takes about 1/16 MiB on disk. It waits for space.
func (c *testCluster) deliverMiB(t *testing.T, target string, mebibytes int) {
	shop := c.leader().at(c.key)
	for range mebibytes {
		sends := make([]string, 16)
		for i := range sends {
			sends[i] = sendBody(target, `"body":"`+noise(64<<10)+`"`)
		}
		until(t, "a batch is accepted", func() (bool, string) {
			r := shop.call(t, http.MethodPost, "/v1/send/batch", "["+strings.Join(sends, ",")+"]")
			return strings.Count(string(r.body), `"queue_id"`) == len(sends), string(r.body)
		})
	}
}

// awaitCondition waits until the operator sees a condition of a node through another, and returns its texts.
func (c *testCluster) awaitCondition(t *testing.T, kind string, of, through *serverProcess) (text string) {
	t.Helper()
	api, err := through.Client("")
	must.NoError(t, err)
	defer api.CloseIdleConnections()
	until(t, kind+" of "+of.ID, func() (bool, string) {
		list, err := api.Conditions(cmdtest.Context(t), client.ConditionOptions{AllAccounts: true, Kind: kind})
		for _, found := range list.Data {
			if found.Subject.Node == of.ID {
				text = found.Cause + " " + found.NextStep.Text
			}
		}
		return text != "", fmt.Sprint(list, err)
	})
	return text
}

func TestFollowersStayWithinTheLimitAsTheirLeaderDoes(t *testing.T) {
	t.Parallel()
	const limit = minDataBytes
	c := startTestCluster(t, 3, "--max-data-bytes", fmt.Sprint(limit))
	defer c.logsOnFailure()
	c.deliverMiB(t, startReceiver(t, func(http.ResponseWriter, *http.Request) {}).URL(), 2*limit>>20)
	for _, n := range c.nodes {
		until(t, n.ID+" is within its limit", func() (bool, string) {
			size := directoryBytes(t, n.DataDir)
			return size < limit*11/10, fmt.Sprint(size, " bytes")
		})
	}
}

func TestNodeWithoutRoomForASnapshotIsNamedBeforeItsDiskIsFull(t *testing.T) {
	t.Parallel()
	disk := newSmallDisk(t, 288)
	c := newTestCluster(t, 3)
	defer c.logsOnFailure()
	small := c.nodes[2]
	small.DataDir, small.Program = filepath.Join(disk.dir, "n3"), disk.command(harnesstest.Program(t))
	c.start()
	c.createAccount()
	c.transfer(c.nodes[0])
	c.deliverMiB(t, startReceiver(t, func(http.ResponseWriter, *http.Request) {}).URL(), 138)
	// The advice is at most 40 % of the space beyond the reserve. Files that are being replaced lower it for a moment.
	until(t, "the warning names a limit", func() (bool, string) {
		text := c.awaitCondition(t, "storage_low", small, c.nodes[1])
		_, value, _ := strings.Cut(text, "--max-data-bytes ")
		var advisedMiB int
		fmt.Sscanf(value, "%dMiB", &advisedMiB)
		return strings.Contains(text, "for a second copy of its data") && advisedMiB >= minDataBytes>>20 && advisedMiB <= 288*9/10*4/10, text
	})

	disk.grow(2048)
	until(t, "the warning has ended", func() (bool, string) {
		_, text := c.nodes[1].request(http.MethodGet, "/v1/conditions", worldAdminToken, "")
		return strings.Contains(text, `"verdict"`) && !strings.Contains(text, "storage_low"), text
	})
}
