package server

import (
	"testing"

	"github.com/harepost/harepost/api/metricdoc"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

func TestNodeMetricsPassPromtool(t *testing.T) {
	harnesstest.Need(t, "promtool")
	// The page has the series of other nodes appended, without descriptions.
	cmdtest.CheckMetrics(t, string(metricdoc.Describe([]byte(metricsPage(t)))))
}
