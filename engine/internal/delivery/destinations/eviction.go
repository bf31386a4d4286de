package destinations

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// A search for idle flows reads all settings of an account. If it finds fewer than 1/fruitfulPart of
// them, the next one waits for searchPause. So the sends of an account share the cost, also if they are refused.
const (
	fruitfulPart = 16
	searchPause  = 250 * time.Millisecond
)

// idleFlows is the rest of an account's last search for idle flows. The account's setting lock guards it.
type idleFlows struct {
	flows    []idleFlow // the longest idle first
	pausedAt time.Time  // when a search last found few
}

type idleFlow struct {
	destination uint64
	usedAt      uint32 // see laneCache.lastUse
}

// makeSpace lets the account store one more setting, which may cost it an idle one.
func (c *FlowChanges) makeSpace() error {
	s := c.service
	if s.core.State().Directory().CountSettings(c.account)+c.created < s.maxSettings {
		c.created++
		return nil
	}
	stored, _ := s.idle.LoadOrStore(c.account, new(idleFlows))
	idle := stored.(*idleFlows)
	if c.evictNext(idle) {
		return nil
	}
	if now := s.core.Now(); now.Sub(idle.pausedAt).Abs() >= searchPause {
		idle.flows = c.findIdle()
		if len(idle.flows) < s.maxSettings/fruitfulPart {
			idle.pausedAt = now
		}
		if c.evictNext(idle) {
			return nil
		}
	}
	return fmt.Errorf("%w: an account has at most %d destinations and flows with settings, and all are in use or were set by hand",
		core.ErrTooMany, s.maxSettings)
}

// evictNext drops the setting of the first flow that has stayed idle since the search, and reports whether there was one.
func (c *FlowChanges) evictNext(idle *idleFlows) bool {
	for len(idle.flows) > 0 {
		next := idle.flows[0]
		idle.flows = idle.flows[1:]
		l := state.Lane{Account: c.account, Destination: next.destination}
		if set, ok := c.idleSetting(l); ok && c.service.lanes.lastUse(l) <= next.usedAt {
			c.settings[set.Destination] = lane.Setting{Account: c.account, Destination: set.Destination, Name: set.Name}
			return true
		}
	}
	return false
}

// findIdle returns the flows whose settings can make space, the longest idle first.
func (c *FlowChanges) findIdle() (flows []idleFlow) {
	s := c.service
	dir := s.core.State().Directory()
	for _, id := range dir.SettingsAfter(state.Lane{Account: c.account}, dir.CountSettings(c.account)) {
		l := state.Lane{Account: c.account, Destination: id}
		if _, ok := c.idleSetting(l); ok {
			flows = append(flows, idleFlow{id, s.lanes.lastUse(l)})
		}
	}
	slices.SortFunc(flows, func(a, b idleFlow) int { return cmp.Compare(a.usedAt, b.usedAt) })
	return flows
}

// idleSetting returns a lane's setting, and whether sends have made it and it limits nothing at present.
func (c *FlowChanges) idleSetting(l state.Lane) (_ lane.Setting, isIdle bool) {
	s := c.service
	set, exists := s.core.State().Directory().Setting(l)
	isByHand := set.Name.Kind != lane.Flow || set.Paused || set.PinnedRate || set.PinnedParallelism || set.PinnedQuota
	if _, changed := c.settings[l.Destination]; !exists || changed || c.kept[l.Destination] || isByHand {
		return set, false
	}
	if _, active := s.inspect().Lane(l); active {
		return set, false
	}
	var d Destination
	s.addSetting(&d, &set)
	return set, d.QuotaUsed == 0
}
