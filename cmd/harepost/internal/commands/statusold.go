package commands

import (
	"regexp"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/condition"
)

// A server of release 0.3.0 or older lists no conditions. This file finds its errors in other
// responses, so that the exit status keeps its meaning during an upgrade.

// oldStats is the operator's part of GET /v1/stats.
type oldStats struct {
	Cluster client.ClusterStatus
	Disk    struct{ Full bool }
}

// maxBackupDelaySeconds is how late a scheduled backup may be.
const maxBackupDelaySeconds = 2 * 60 * 60

var oldErrorSeries = regexp.MustCompile(`(?m)^harepost_(clock_leap_seconds|state_damaged_files) -?[1-9]`)

func (s *survey) addOldError(k *condition.Kind, text string) {
	s.add(entry{finding: finding{k.Severity, k.Check, text, ""}, kind: k.Name, advice: k.Advice})
}

func (s *survey) readOldStats(stats *oldStats) {
	for _, n := range stats.Cluster.Nodes {
		if n.NodeID != stats.Cluster.NodeID && n.Reachable != nil && !*n.Reachable {
			s.addOldError(condition.NodeUnreachable, "Node "+n.NodeID+" does not respond to the leader.")
		}
	}
	if stats.Disk.Full {
		s.addOldError(condition.StorageFull, "The disk is full, or the data is at its limit.")
	}
	if s.Backups != nil && s.Backups.Overdue > maxBackupDelaySeconds {
		s.addOldError(condition.BackupOverdue, "The scheduled backup is over two hours late.")
	}
}

func (s *survey) readOldMetrics(page string) {
	for _, m := range oldErrorSeries.FindAllStringSubmatch(page, -1) {
		if m[1] == "clock_leap_seconds" {
			s.addOldError(condition.ClockLeapt, "The server's clock has jumped.")
		} else {
			s.addOldError(condition.StateDamaged, "The server has met damaged files.")
		}
	}
}
