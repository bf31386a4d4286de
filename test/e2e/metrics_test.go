package e2e

import (
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

func TestMetricsPassPromtool(t *testing.T) {
	t.Parallel()
	harnesstest.Need(t, "promtool")
	_, single := startServer(t).request("GET", "/metrics", "", "")
	cmdtest.CheckMetrics(t, single)
}
