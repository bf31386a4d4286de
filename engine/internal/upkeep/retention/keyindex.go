package retention

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

const (
	// At the size limit, a period of the index lasts for 1/splitPart of its account's history. More periods would
	// waste less space, but every send with a key looks into each.
	splitPart, maxPeriods = 4, 40

	// A period is split splitLead ahead, and dropped as long after its end. No send of either side is then
	// still on its way into the log.
	splitLead = 5 * time.Second

	// ownKeyPage is how many own entries are checked for one command.
	ownKeyPage = 2000

	// After the own entries are checked, the next check waits for ownKeyPause times as long, and at least an hour.
	ownKeyPause = 100
)

// keyUpkeep is what a Service knows for the index of idempotency keys; see package state.
type keyUpkeep struct {
	wake      chan struct{}
	beginning chan struct{} // has an element during BeginKeyIndex; capacity 1

	mu      sync.Mutex
	trimmed map[account.ID]int64 // the cutoffs of the size limit since the last step

	expired int64 // the cutoff of the last complete pass over all accounts; owned by the task
}

// noteTrim has the entries dropped whose sends the size limit has dropped.
func (k *keyUpkeep) noteTrim(a account.ID, cutoff int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.trimmed == nil {
		k.trimmed = make(map[account.ID]int64)
	}
	k.trimmed[a] = cutoff
	wake.Signal(k.wake)
}

func (k *keyUpkeep) takeTrimmed() (trimmed map[account.ID]int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	trimmed, k.trimmed = k.trimmed, nil
	return trimmed
}

// BeginKeyIndex notes from which id on lists can rely on the index, unless that is known. Every send that is
// applied after the protocol has an entry.
func (s *Service) BeginKeyIndex(ctx context.Context, st *state.State) error {
	select {
	case s.keys.beginning <- struct{}{}:
		defer func() { <-s.keys.beginning }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if _, hasBegun := st.KeysIndexedFrom(); hasBegun || st.Protocol() < protocol.Release0_12 {
		return nil
	}
	term, c := s.core.Term(), command.KeyIndex{Begin: true}
	newest, err := st.List(account.All, &delivery.Filter{}, delivery.ID{}, 1)
	if err != nil {
		return err
	}
	if len(newest.Deliveries) > 0 {
		c.From = delivery.MakeID(newest.Deliveries[0].ID.Sequence()+1, 0)
	}
	return s.core.Propose(ctx, term, command.AppendKeyIndex(nil, &c))
}

// DropKeyPeriods drops the periods of the index whose history retention or the size limit has dropped.
func (s *Service) DropKeyPeriods(ctx context.Context, st *state.State) error {
	if err := s.BeginKeyIndex(ctx, st); err != nil || st.Protocol() < protocol.Release0_12 {
		return err
	}
	trimmed := s.keys.takeTrimmed()
	err := runner.EachAccount(ctx, slices.Sorted(maps.Keys(trimmed)), func(a account.ID) error {
		cutoff := time.UnixMilli(trimmed[a])
		periods, err := s.dropKeyPeriods(ctx, st, a, cutoff)
		if err != nil {
			return err
		}
		return s.splitKeyPeriod(ctx, a, periods, cutoff)
	})
	pass, _ := s.retained.Load().(cutoffs)
	expired := min(pass.finished-state.LateAfter.Milliseconds(), pass.idempotency)
	if expired <= 0 || expired == s.keys.expired {
		return err
	}
	failure := runner.EachAccount(ctx, st.Directory().Accounts(), func(a account.ID) error {
		_, err := s.dropKeyPeriods(ctx, st, a, time.UnixMilli(expired))
		return err
	})
	if failure == nil {
		s.keys.expired = expired
	}
	return errors.Join(err, failure)
}

// dropKeyPeriods drops an account's periods that have ended by a cutoff, and returns the others.
func (s *Service) dropKeyPeriods(ctx context.Context, st *state.State, a account.ID, cutoff time.Time) ([]command.KeyPeriod, error) {
	term, end := s.core.Term(), min(cutoff.Unix(), s.core.Now().Add(-splitLead).Unix())
	periods, err := st.KeyPeriods(a)
	for ; err == nil && len(periods) > 0 && int64(periods[0].End) <= end; periods = periods[1:] {
		if err = s.keepOutlivingKeys(ctx, term, st, a, periods[0]); err == nil {
			err = s.core.Propose(ctx, term, command.AppendKeyIndex(nil, &command.KeyIndex{Account: a, Drop: periods[0]}))
		}
	}
	return periods, err
}

// keepOutlivingKeys gives the stored sends of a period their own entries.
func (s *Service) keepOutlivingKeys(ctx context.Context, term uint64, st *state.State, a account.ID, p command.KeyPeriod) (err error) {
	for after := (delivery.ID{}); ; runner.Advanced(ctx) {
		c := command.KeyIndex{Account: a}
		if c.Own, after, err = st.KeysThatOutlive(a, p, after); err == nil && len(c.Own) > 0 {
			err = s.core.Propose(ctx, term, command.AppendKeyIndex(nil, &c))
		}
		if err = cmp.Or(err, ctx.Err()); err != nil || after.IsZero() {
			return err
		}
	}
}

// splitKeyPeriod ends the present period, if it has become long for a history that begins at cutoff.
func (s *Service) splitKeyPeriod(ctx context.Context, a account.ID, periods []command.KeyPeriod, cutoff time.Time) error {
	if len(periods) == 0 || len(periods) >= maxPeriods {
		return nil
	}
	now, last := s.core.Now(), periods[len(periods)-1]
	splitAt, age := now.Add(splitLead).Unix()+1, now.Sub(time.Unix(int64(last.Start), 0))
	if splitAt >= int64(last.End) || age < max(now.Sub(cutoff)/splitPart, splitLead) {
		return nil
	}
	return s.core.Propose(ctx, s.core.Term(), command.AppendKeyIndex(nil, &command.KeyIndex{Account: a, SplitAt: uint32(splitAt)}))
}

// DropGoneKeys drops the own entries of the sends that are gone.
func (s *Service) DropGoneKeys(ctx context.Context) (runner.Next, error) {
	term, began := s.core.Term(), time.Now()
	err := runner.EachAccount(ctx, s.core.State().Directory().Accounts(), func(a account.ID) error {
		for from := (command.OwnKey{}); ; runner.Advanced(ctx) {
			c := command.KeyIndex{Account: a}
			err := s.core.Read(func(st *state.State) (err error) {
				c.Gone, from, err = st.GoneOwnKeys(a, from, ownKeyPage)
				return err
			})
			if err == nil && len(c.Gone) > 0 {
				err = s.core.Propose(ctx, term, command.AppendKeyIndex(nil, &c))
			}
			if err != nil || from == (command.OwnKey{}) || ctx.Err() != nil {
				return err
			}
		}
	})
	return runner.In(max(time.Hour, ownKeyPause*time.Since(began))), err
}
