package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/harepost/harepost/internal/harness/harnesstest"
	"github.com/harepost/harepost/internal/metricdoc"
)

func TestMetricsPassPromtool(t *testing.T) {
	harnesstest.Need(t, "promtool")
	_, single := startServer(t).request("GET", "/metrics", "", "")
	// The node's page has the series of other nodes appended, without descriptions.
	node := string(metricdoc.Describe([]byte(metricsPage(t))))
	for name, page := range map[string]string{"single server": single, "node": node} {
		cmd := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
		cmd.Stdin = strings.NewReader(page)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v; describe every metric in internal/metricdoc/metrics.txt:\n%s", name, err, out)
		}
	}
}
