package destinations

import (
	"fmt"
	"slices"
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

// evictionSample is how many settings are examined for one that can make space.
const evictionSample = 256

// evictNear removes an expendable setting that has no effect at present, and reports whether it
// found one. Destinations are hashes, so those after near are a random sample.
func (c *FlowChanges) evictNear(near uint64) bool {
	s := c.service
	dir := s.core.State().Directory()
	sample := dir.SettingsAfter(state.Lane{Account: c.account, Destination: near}, evictionSample)
	for _, id := range slices.Concat(sample, dir.SettingsAfter(state.Lane{Account: c.account}, evictionSample-len(sample))) {
		l := state.Lane{Account: c.account, Destination: id}
		set, _ := dir.Setting(l)
		if _, changed := c.settings[id]; changed || !set.Expendable || set.Paused || set.Rate != 0 || set.PinnedParallelism || set.PinnedQuota {
			continue
		}
		var d Destination
		s.addSetting(&d, &set)
		if _, active := s.inspect().Lane(l); !active && d.QuotaUsed == 0 {
			c.settings[id] = lane.Setting{Account: c.account, Destination: id, Name: set.Name}
			return true
		}
	}
	return false
}
