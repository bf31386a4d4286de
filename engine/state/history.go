package state

import (
	"errors"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/history"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// The types through which the engine reads messages and their attempts.
type (
	HistoryReader   = history.Reader
	HistoryCache    = history.Cache
	HistoryPayloads = history.Payloads
	HistoryQuery    = history.Query
	HistorySelector = history.Selector
	HistoryScan     = history.Scan
	HistoryLookup   = history.Lookup
	HistoryBudget   = history.Budget
	HistoryMatch    = history.Match
	HistoryCutoffs  = history.Cutoffs
	HistoryExtent   = history.Extent
	StoredMessage   = history.Message
	StoredAttempt   = history.Attempt
	StoredProgress  = history.Progress
	AttemptStreak   = history.Streak
	AttemptFailure  = history.Failure
	StoredSummary   = history.Summary
	WaitingMessage  = history.Waiting
)

// NeverReplayed is the ReplayFrom of a test event.
const NeverReplayed = history.NeverReplayed

// History returns the reader of messages and their attempts.
func (s *State) History() HistoryReader {
	r := history.NewFilteredReader(s.db, s.filter)
	if len(s.deleted.load()) == 0 {
		return r
	}
	return r.WithEnded(func(a account.ID, endpoint fanout.ID) bool { return s.IsShownAsCanceled(LaneOfEndpoint(a, endpoint)) })
}

// SelectMessages returns the next messages that a job resends to an endpoint; see
// [history.Reader.Select].
func (s *State) SelectMessages(sel *HistorySelector) (messages []delivery.ID, next delivery.ID, err error) {
	sel.WasReplayed = func(message delivery.ID) (bool, error) {
		found, err := s.Find(sel.Account, message.ForEndpoint(sel.Endpoint))
		if errors.Is(err, ErrNotFound) {
			return false, nil
		}
		return found.Status != delivery.Canceled, err
	}
	return s.History().Select(sel, func(message delivery.ID) bool {
		_, _, inMemory := s.inMemory.get(message.ForEndpoint(sel.Endpoint))
		return inMemory
	})
}

// PlanDropHistory passes the commands that drop an account's old history to commit. It returns an
// estimate of that data's disk size.
func (s *State) PlanDropHistory(a account.ID, c HistoryCutoffs, commit func(*command.DropHistory) error) (diskBytes int64, err error) {
	return s.History().PlanDrop(a, c, s.inMemory.messages(a), commit)
}

// addHistory adds an account's messages to f.
func (s *State) addHistory(f *Finished, a account.ID) error {
	e, err := history.NewReader(s.db).Extent(a, s.inMemory.messages(a))
	if err != nil || len(e.Prefixes) == 0 {
		return err
	}
	for _, prefix := range e.Prefixes {
		f.ranges = append(f.ranges, finishedRange{prefix, slices.Concat(prefix, e.Oldest[:])})
	}
	f.Oldest, f.Newest = min(f.Oldest, e.Oldest.UnixMilli()), max(f.Newest, e.Newest.UnixMilli())
	return nil
}

// verifyHistory checks the messages and attempts of all accounts.
func (v *verifier) verifyHistory() error {
	check := history.Verifier{Finding: v.report.addFinding, IsPending: func(a account.ID, id delivery.ID) (bool, error) {
		f, err := findStored(v.db, a, id)
		if errors.Is(err, ErrNotFound) {
			return false, nil
		}
		return !f.Status.Final(), err
	}}
	for _, a := range v.dir.Accounts() {
		if err := check.Verify(history.NewReader(v.db), a); err != nil {
			return fmt.Errorf("messages of %s: %w", a, err)
		}
	}
	v.report.Messages, v.report.MessageAttempts = check.Messages, check.Attempts
	for _, space := range keys.HistorySpaces {
		if err := v.verifyOwned(space); err != nil {
			return err
		}
	}
	return nil
}

// verifyHold checks that a pending delivery protects its message, if it has one, from retention.
// The history must show due as the time of its next attempt.
func (v *verifier) verifyHold(rec *delivery.Record, due int64) error {
	if !rec.OfMessage() {
		return nil
	}
	shown, held, err := history.NewReader(v.db).HoldOf(account.ID(rec.Account), rec.Message.ID, fanout.ID(rec.Message.Endpoint), rec.ID)
	switch {
	case err != nil:
	case !held:
		v.report.addFinding("pending delivery %s does not hold its message", rec.ID)
	case shown != 0 && shown != due:
		v.report.addFinding("pending delivery %s is due at %d, but its message shows %d", rec.ID, due, shown)
	}
	return err
}
