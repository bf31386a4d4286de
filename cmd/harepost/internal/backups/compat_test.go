package backups

import (
	"testing"

	"github.com/harepost/harepost/test/compat"
)

func TestCompatBackupMetricsAreKept(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.mu.Lock()
		s.progress.took = 1 // no time passes during a backup in a bubble
		s.mu.Unlock()
		items := compat.Items{}
		items.AddMetrics(s.metrics())
		compat.KeepMetrics(t, "metrics-backups", items)
	})
}
