package trail

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// The bounds of one pass.
const (
	commandEntries = 4096
	passCommands   = 16
)

// DropExpired drops the entries that are older than Options.Retain, by whole hours. It writes to the
// log only if an entry has expired.
func (s *Service) DropExpired(ctx context.Context, st *state.State) error {
	cutoff := s.core.TrustedNow().Add(-s.opts.Retain).Truncate(time.Hour)
	for range passCommands {
		if n, err := s.dropOldest(ctx, st, cutoff); err != nil || n < commandEntries {
			return err
		}
	}
	return nil
}

// dropOldest drops up to commandEntries entries before cutoff, and returns their number.
func (s *Service) dropOldest(ctx context.Context, st *state.State, cutoff time.Time) (n int, err error) {
	term := s.core.Term()
	var last record.AuditPlace
	var owners []command.Records
	positions := make(map[account.ID]int) // in owners
	upper := record.AuditIndex.AuditKey(firstID(cutoff))
	err = st.Records().Scan(command.ServerAccount, record.AuditIndex.Key(), upper, false, func(key, value []byte) (_ bool, err error) {
		if last, err = record.DecodeAuditPlace(key, value); err != nil {
			return false, err
		}
		if _, known := positions[last.Owner]; !known {
			positions[last.Owner], owners = len(owners), append(owners, command.Records{Account: last.Owner})
		}
		if len(last.MergeKey) > 0 {
			owners[positions[last.Owner]].Delete(last.MergeKey)
		}
		n++
		return n < commandEntries, nil
	})
	if err != nil || n == 0 {
		return 0, err
	}
	dropThrough := func(c *command.Records, p record.Prefix) { c.DeleteRange(p.Key(), append(p.AuditKey(last.ID), 0)) }
	for i := range owners {
		dropThrough(&owners[i], record.AuditEntry)
		owners[i].DeleteRange(record.AuditAllowance.Key(), allowancesOf(last.ID.Time().AddDate(0, 0, 1)))
	}
	index := command.Records{Account: command.ServerAccount}
	dropThrough(&index, record.AuditIndex)
	return n, s.core.Propose(ctx, term, command.AppendAttached(nil, command.AppendRecords(nil, &index), owners))
}
