package destinations

import (
	"context"
	"sync"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// A Flow puts all sends with the same key into one lane, regardless of their targets.
type Flow struct {
	Key string // empty: none

	// New limits for the flow, within the bounds of package lane. Zero keeps the current limit.
	// Limits set by an operator take precedence.
	Rate        float64 // attempts started per second
	Parallelism int     // concurrent attempts
	Quota       lane.Quota
}

// settingLocks serialize changes to an account's lane settings. A lock is held from reading the
// settings until the change is committed.
type settingLocks [64]sync.Mutex

func (l *settingLocks) of(a account.ID) *sync.Mutex { return &l[uint64(a)%uint64(len(l))] }

// HasLimits reports whether f sets a rate, a parallelism or a quota.
func HasLimits(f *Flow) bool {
	return f.Key != "" && (f.Rate != 0 || f.Parallelism != 0 || f.Quota != lane.Quota{})
}

// applyTo copies the nonzero limits of f to set, and reports whether set changed. Limits that an
// operator has pinned are kept.
func (f *Flow) applyTo(set *lane.Setting) bool {
	was := *set
	if f.Rate != 0 && !set.PinnedRate {
		set.Rate = f.Rate
	}
	if f.Parallelism != 0 && !set.PinnedParallelism {
		set.Parallelism = f.Parallelism
	}
	if f.Quota != (lane.Quota{}) && !set.PinnedQuota {
		set.Quota = f.Quota
	}
	return *set != was
}

// flowSetting returns a flow's stored setting, or an empty setting and false.
func (s *Service) flowSetting(a account.ID, key string) (lane.Setting, bool) {
	at := state.Lane{Account: a, Destination: delivery.FlowDestination(key)}
	if set, ok := s.core.State().Directory().Setting(at); ok {
		return set, true
	}
	return lane.Setting{
		Account: a, Destination: at.Destination, Name: lane.Name{Kind: lane.Flow, Text: key},
	}, false
}

// ChangesFlow reports whether the limits of f would change the flow's stored setting.
func (s *Service) ChangesFlow(a account.ID, f *Flow) bool {
	set, _ := s.flowSetting(a, f.Key)
	return f.applyTo(&set)
}

// FlowChanges collects changes to an account's flow settings, to commit them together.
type FlowChanges struct {
	service  *Service
	account  account.ID
	term     uint64 // the term in which the changes are validated
	locked   bool
	settings map[uint64]lane.Setting // new values, by destination
	kept     map[uint64]bool         // destinations whose settings must not make space
	created  int                     // number of flows that had no setting
}

// NewFlowChanges begins a set of changes. The caller must close it.
func (s *Service) NewFlowChanges(a account.ID, term uint64) FlowChanges {
	return FlowChanges{service: s, account: a, term: term}
}

// lock acquires the account's lock, unless c already holds it.
func (c *FlowChanges) lock() {
	if !c.locked {
		c.service.settings.of(c.account).Lock()
		c.locked = true
	}
}

// Close releases the account's lock. It must be called exactly once.
func (c *FlowChanges) Close() {
	if c.locked {
		c.service.settings.of(c.account).Unlock()
	}
}

// Keep protects the setting of f from being dropped to make space. Call it before the first Add.
func (c *FlowChanges) Keep(f *Flow) {
	if f.Key == "" {
		return
	}
	if c.kept == nil {
		c.kept = make(map[uint64]bool)
	}
	c.kept[delivery.FlowDestination(f.Key)] = true
}

// Add adds the limits of f to the changes. It locks the account's settings until Close.
func (c *FlowChanges) Add(f *Flow) error {
	c.lock()
	set, ok := c.settings[delivery.FlowDestination(f.Key)]
	if !ok {
		set, _ = c.service.flowSetting(c.account, f.Key)
	}
	isNew := set.IsNothing()
	if !f.applyTo(&set) {
		return nil
	}
	if err := checkQuota(&set); err != nil {
		return err
	}
	if c.settings == nil {
		c.settings = make(map[uint64]lane.Setting)
	}
	if isNew {
		if err := c.makeSpace(); err != nil {
			return err
		}
	}
	c.settings[set.Destination] = set
	return nil
}

// Commit commits the changes and waits until they are applied.
func (c *FlowChanges) Commit(ctx context.Context) error {
	cmds := make([][]byte, 0, len(c.settings))
	for _, set := range c.settings {
		cmds = append(cmds, command.AppendPutLane(nil, &set))
	}
	return c.service.core.ProposeAll(ctx, c.term, cmds)
}
