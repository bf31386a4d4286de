package destinations

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// usage returns the latest usage of a setting's quota. Only the leader's scheduler has refunds, and
// periods of a second.
func (s *Service) usage(set *lane.Setting) lane.Usage {
	if set.Quota == (lane.Quota{}) {
		return lane.Usage{}
	}
	if live := s.inspect().Usage(state.Lane{Account: set.Account, Destination: set.Destination}); live.Period >= set.Used.Period {
		return live
	}
	return set.Used
}

// addSetting copies a setting into its destination, with the present period of its quota.
func (s *Service) addSetting(d *Destination, set *lane.Setting) {
	d.Rate, d.Parallelism, d.Paused, d.Quota = set.Rate, set.Parallelism, set.Paused, set.Quota
	d.PinnedParallelism, d.PinnedQuota = set.PinnedParallelism, set.PinnedQuota
	used := s.usage(set)
	if since := time.UnixMilli(used.Since).UTC(); used.Attempts > 0 && s.core.Now().Before(since.Add(set.Quota.Period)) {
		d.QuotaUsed, d.QuotaSince = used.Attempts, since
	}
}

// checkStorable returns an error if a setting's quota is invalid, or a node cannot read the setting.
func (s *Service) checkStorable(set *lane.Setting) error {
	switch {
	case set.Quota == lane.Quota{} && !set.Expendable:
		return nil
	case set.Quota == lane.Quota{}:
		return s.core.RequireProtocol(protocol.Release0_3, "QStash's API")
	case !set.Quota.Valid(): // no node could apply it
		return fmt.Errorf("engine: the quota %s is out of bounds", set.Quota)
	}
	return s.core.RequireProtocol(protocol.Release0_3, "quota")
}
