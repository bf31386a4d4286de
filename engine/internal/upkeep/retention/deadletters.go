package retention

import (
	"bytes"
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// purgeDeadLettersOf purges the dead letters of the messages that a command is about to drop.
func (s *Service) purgeDeadLettersOf(ctx context.Context, term uint64, st *state.State, cmd *command.DropHistory) error {
	from, to := cmd.Messages()
	if to.IsZero() {
		return nil
	}
	return s.purgeOfMessages(ctx, term, st, cmd.Account, delivery.Filter{Since: from.Time()}, to)
}

// maxOrphanAge is twice the time for which the releases up to 0.10.0 keep a dead letter by default.
const maxOrphanAge = 60 * 24 * time.Hour

// purgeOrphans purges the dead letters of the messages before a cutoff. The releases up to 0.10.0 drop a
// message without them.
func (s *Service) purgeOrphans(ctx context.Context, st *state.State, cutoff, now time.Time) error {
	term, recent := s.core.Term(), delivery.Filter{UpdatedSince: now.Add(-maxOrphanAge)}
	return runner.EachAccount(ctx, st.Directory().Accounts(), func(a account.ID) error {
		if complete, err := st.History().CompleteFrom(a); err != nil || complete.IsZero() {
			return err // the account has never dropped a message
		}
		return s.purgeOfMessages(ctx, term, st, a, recent, delivery.FirstID(cutoff))
	})
}

// purgeOfMessages purges the dead letters that pass a filter, and whose messages have ids below end.
func (s *Service) purgeOfMessages(ctx context.Context, term uint64, st *state.State, a account.ID, f delivery.Filter, end delivery.ID) error {
	f.Dead, f.Until = true, end.Time().Add(time.Millisecond)
	for after := (delivery.ID{}); ; runner.Advanced(ctx) {
		page, err := st.List(a, &f, after, command.MaxControlled)
		c := command.Control{Kind: job.Purge, Account: a, At: s.core.Timestamp().UnixMilli()}
		lost := command.Ended{Account: a}
		for i := range page.Deliveries {
			if d := &page.Deliveries[i]; !d.Message.ID.IsZero() && bytes.Compare(d.Message.ID[:], end[:]) < 0 {
				c.IDs, lost.DeadUntil = append(c.IDs, d.ID), max(lost.DeadUntil, d.UpdatedAt.UnixMilli()+1)
			}
		}
		if len(c.IDs) > 0 {
			cmds := [][]byte{command.AppendEnded(nil, &lost), command.AppendControl(nil, &c)}
			if st.Protocol() < protocol.Release0_12 {
				cmds = cmds[1:]
			}
			err = s.core.ProposeAll(ctx, term, cmds)
		}
		if after = page.Next; err != nil || after.IsZero() {
			return err
		}
	}
}
