package destinations

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// evictionSample is how many settings are compared to find one that can make space.
const evictionSample = 256

// makeSpace lets the account store one more setting, which may cost it an idle one.
func (c *FlowChanges) makeSpace(destination uint64) error {
	s := c.service
	if s.core.State().Directory().CountSettings(c.account)+c.created < s.maxSettings {
		c.created++
		return nil
	}
	// Destinations are hashes, so those after the new one are a random sample. Usually the first has an idle one.
	for _, size := range []int{evictionSample, s.maxSettings} {
		if set, ok := c.longestIdle(destination, size); ok {
			c.settings[set.Destination] = lane.Setting{Account: c.account, Destination: set.Destination, Name: set.Name}
			return nil
		}
	}
	return fmt.Errorf("%w: an account has at most %d destinations and flows with settings, and all are in use or were set by hand",
		core.ErrTooMany, s.maxSettings)
}

// longestIdle examines size settings after near. Among those that sends have made, and that limit nothing at
// present, it returns the one that was last used longest ago.
func (c *FlowChanges) longestIdle(near uint64, size int) (_ lane.Setting, ok bool) {
	s := c.service
	dir := s.core.State().Directory()
	ids := dir.SettingsAfter(state.Lane{Account: c.account, Destination: near}, size)
	ids = append(ids, dir.SettingsAfter(state.Lane{Account: c.account}, size-len(ids))...)
	usedAt := make(map[uint64]uint32, len(ids))
	for _, id := range ids {
		usedAt[id] = s.lanes.lastUse(state.Lane{Account: c.account, Destination: id})
	}
	slices.SortFunc(ids, func(a, b uint64) int { return cmp.Compare(usedAt[a], usedAt[b]) })
	for _, id := range ids {
		l := state.Lane{Account: c.account, Destination: id}
		set, _ := dir.Setting(l)
		isByHand := set.Name.Kind != lane.Flow || set.Paused || set.PinnedRate || set.PinnedParallelism || set.PinnedQuota
		if _, changed := c.settings[id]; changed || c.kept[id] || isByHand {
			continue
		}
		var d Destination
		s.addSetting(&d, &set)
		if _, active := s.inspect().Lane(l); !active && d.QuotaUsed == 0 {
			return set, true
		}
	}
	return lane.Setting{}, false
}
