package backups

import (
	"testing"

	"github.com/harepost/harepost/test/expected"
)

func TestBackupMetricsAreAsExpected(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.mu.Lock()
		s.progress.took = 1 // no time passes during a backup in a bubble
		s.mu.Unlock()
		items := expected.Items{}
		items.AddMetrics(s.metrics())
		expected.File(t, "metrics.txt", items.String())
	})
}
