package engine

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// settingLocks serialize changes to an account's lane settings. A lock is held from reading the
// settings until the change is committed.
type settingLocks [64]sync.Mutex

func (l *settingLocks) of(a AccountID) *sync.Mutex { return &l[uint64(a)%uint64(len(l))] }

// hasLimits reports whether f sets a rate or a parallelism.
func (f *Flow) hasLimits() bool { return f.Key != "" && (f.Rate != 0 || f.Parallelism != 0) }

// applyTo copies the nonzero limits of f to s, and reports whether s changed. Limits that an
// operator has pinned are kept.
func (f *Flow) applyTo(s *lane.Setting) bool {
	was := *s
	if f.Rate != 0 && !s.PinnedRate {
		s.Rate = f.Rate
	}
	if f.Parallelism != 0 && !s.PinnedParallelism {
		s.Parallelism = f.Parallelism
	}
	return *s != was
}

// flowSetting returns a flow's stored setting, or an empty setting and false.
func (e *Engine) flowSetting(a AccountID, key string) (lane.Setting, bool) {
	at := state.Lane{Account: a, Destination: delivery.FlowDestination(key)}
	if s, ok := e.state().Directory().Setting(at); ok {
		return s, true
	}
	return lane.Setting{
		Account: a, Destination: at.Destination, Name: lane.Name{Kind: lane.Flow, Text: key},
	}, false
}

// limitFlow stores the flow limits of a send before it is accepted. Only a change costs a command.
// It returns ErrTooMany if the account cannot store another setting.
func (e *Engine) limitFlow(ctx context.Context, a AccountID, s *Send, now time.Time) error {
	f := &s.Flow
	if !f.hasLimits() {
		return nil
	}
	if set, _ := e.flowSetting(a, f.Key); !f.applyTo(&set) {
		return nil
	}
	term := e.term.Load()
	if again, err := e.isDuplicate(a, s, now); again || err != nil {
		return err
	}
	c := flowChanges{engine: e, account: a, term: term}
	c.lock()
	defer c.unlock()
	if err := c.add(f); err != nil {
		return err
	}
	return c.commit(ctx)
}

// isDuplicate reports whether s repeats an accepted send. A duplicate must not change its flow.
func (e *Engine) isDuplicate(a AccountID, s *Send, now time.Time) (bool, error) {
	if s.IdempotencyKey == "" {
		return false, nil
	}
	hash := idempotencyHash(s)
	_, found, err := e.findDuplicate(a, s, now, &hash)
	return found, err
}

// limitFlows is limitFlow for a batch. If two sends disagree about a flow, the later one wins.
func (b *batch) limitFlows(ctx context.Context) {
	c := flowChanges{engine: b.engine, account: b.account, term: b.term}
	b.eachUndecided(func(i int, s *Send) {
		if !s.Flow.hasLimits() {
			return
		}
		again, err := b.engine.isDuplicate(b.account, s, b.now)
		if err == nil && !again {
			c.lock()
			err = c.add(&s.Flow)
		}
		b.results[i].Err = err
	})
	defer c.unlock()
	if err := c.commit(ctx); err != nil {
		b.refuse(err)
	}
}

// flowChanges collects changes to an account's flow settings, to commit them together.
type flowChanges struct {
	engine   *Engine
	account  AccountID
	term     uint64 // in which the changes are decided
	locked   bool
	settings map[uint64]lane.Setting // new values, by destination
	created  int                     // number of flows that had no setting
}

// lock acquires the account's lock, unless c already holds it.
func (c *flowChanges) lock() {
	if !c.locked {
		c.engine.settings.of(c.account).Lock()
		c.locked = true
	}
}

func (c *flowChanges) unlock() {
	if c.locked {
		c.engine.settings.of(c.account).Unlock()
	}
}

// add adds the limits of f to the changes. c must be locked.
func (c *flowChanges) add(f *Flow) error {
	s, ok := c.settings[delivery.FlowDestination(f.Key)]
	if !ok {
		s, ok = c.engine.flowSetting(c.account, f.Key)
	}
	if !f.applyTo(&s) {
		return nil
	}
	if !ok {
		if err := c.engine.checkSettingLimit(c.account, c.created); err != nil {
			return err
		}
		c.created++
	}
	if c.settings == nil {
		c.settings = make(map[uint64]lane.Setting)
	}
	c.settings[s.Destination] = s
	return nil
}

// checkSettingLimit returns ErrTooMany if the account cannot store another setting. others is the
// number of new settings that are about to be committed.
func (e *Engine) checkSettingLimit(a AccountID, others int) error {
	if e.state().Directory().CountSettings(a)+others >= e.opts.SettingsPerAccount {
		return fmt.Errorf("%w: an account has at most %d destinations and flows with settings", ErrTooMany, e.opts.SettingsPerAccount)
	}
	return nil
}

// commit commits the changes and waits until they are applied.
func (c *flowChanges) commit(ctx context.Context) error {
	settings := make([]lane.Setting, 0, len(c.settings))
	for _, s := range c.settings {
		settings = append(settings, s)
	}
	return c.engine.putLanes(ctx, c.term, settings)
}

// putLanes replaces lane settings with one append to the log. The account's lock must be held.
func (e *Engine) putLanes(ctx context.Context, term uint64, settings []lane.Setting) error {
	cmds := make([][]byte, len(settings))
	for i := range settings {
		cmds[i] = command.AppendPutLane(nil, &settings[i])
	}
	return e.commits.proposeAll(ctx, term, cmds)
}
