package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/RaduBerinde/btreemap"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// putLane replaces the setting of a lane. Attempts may have used its quota since set was read.
func (ap *applier) putLane(b *writeBatch, e *Entry, set lane.Setting) error {
	if e.Ignored = !ap.dir.Has(set.Account); e.Ignored {
		return nil
	}
	e.Set = Lane{set.Account, set.Destination}
	if old, _ := ap.dir.Setting(e.Set); set.Quota != (lane.Quota{}) && old.Used.Exceeds(set.Used) {
		set.Used = old.Used
	}
	return ap.writeSetting(b, set)
}

// useQuota raises the usage of a lane's quota.
func (ap *applier) useQuota(b *writeBatch, e *Entry, c command.UseQuota) error {
	set, _ := ap.dir.Setting(Lane{c.Account, c.Destination})
	if e.Ignored = set.Quota == (lane.Quota{}) || !c.Used.Exceeds(set.Used); e.Ignored {
		return nil
	}
	set.Used = c.Used
	return ap.writeSetting(b, set)
}

func (ap *applier) writeSetting(b *writeBatch, set lane.Setting) error {
	ap.dir.putLane(set)
	key := appendLane(nil, keys.SpaceSetting, Lane{set.Account, set.Destination})
	if set.IsNothing() {
		return b.Delete(key, nil)
	}
	return b.Set(key, set.Append(nil), nil)
}

// putLane stores the setting of a lane, or removes it if it is empty.
func (d *Directory) putLane(set lane.Setting) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.accounts[set.Account]
	if e == nil {
		return
	}
	if set.IsNothing() {
		if e.lanes != nil {
			delete(e.lanes, set.Destination)
			e.laneOrder.Delete(set.Destination)
		}
		return
	}
	if e.lanes == nil {
		e.lanes = make(map[uint64]lane.Setting)
		e.laneOrder = btreemap.New[uint64, struct{}](16, cmp.Compare[uint64])
	}
	e.lanes[set.Destination] = set
	e.laneOrder.ReplaceOrInsert(set.Destination, struct{}{})
}

// A destinationSet is an ordered set of destinations.
type destinationSet = btreemap.BTreeMap[uint64, struct{}]

// SettingsAfter returns up to n destinations after l that have a setting in l's account, in
// ascending order. It includes the settings of single URLs.
func (d *Directory) SettingsAfter(l Lane, n int) (destinations []uint64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[l.Account]
	if e == nil || e.lanes == nil {
		return nil
	}
	for dest := range e.laneOrder.Ascend(btreemap.GT(l.Destination), btreemap.Max[uint64]()) {
		if len(destinations) == n {
			break
		}
		destinations = append(destinations, dest)
	}
	return destinations
}

// Setting returns the setting of a lane, or false if it has none.
func (d *Directory) Setting(l Lane) (lane.Setting, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[l.Account]
	if e == nil {
		return lane.Setting{}, false
	}
	set, ok := e.lanes[l.Destination]
	return set, ok
}

// Settings returns the lane settings of an account, sorted by destination.
func (d *Directory) Settings(a account.ID) []lane.Setting {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[a]
	if e == nil {
		return nil
	}
	return slices.SortedFunc(maps.Values(e.lanes), func(x, y lane.Setting) int { return cmp.Compare(x.Destination, y.Destination) })
}

// EachSetting calls fn with every lane setting of every account.
func (d *Directory) EachSetting(fn func(lane.Setting)) {
	for _, a := range d.Accounts() {
		for _, set := range d.Settings(a) {
			fn(set)
		}
	}
}

// CountSettings returns the number of lane settings of an account.
func (d *Directory) CountSettings(a account.ID) int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if e := d.accounts[a]; e != nil {
		return len(e.lanes)
	}
	return 0
}
