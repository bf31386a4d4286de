package server

import (
	"testing"

	"github.com/harepost/harepost/internal/harness/cmdtest"
	"github.com/harepost/harepost/internal/harness/harnesstest"
	"github.com/harepost/harepost/internal/metricdoc"
)

func TestNodeMetricsPassPromtool(t *testing.T) {
	harnesstest.Need(t, "promtool")
	// The page has the series of other nodes appended, without descriptions.
	cmdtest.CheckMetrics(t, string(metricdoc.Describe([]byte(metricsPage(t)))))
}
