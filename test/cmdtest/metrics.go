package cmdtest

import (
	"os/exec"
	"strings"
	"testing"
)

// CheckMetrics fails the test if promtool, which must be installed, rejects a metrics page.
func CheckMetrics(t *testing.T, page string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
	cmd.Stdin = strings.NewReader(page)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v; describe every metric in api/metricdoc/metrics.txt:\n%s", err, out)
	}
}
