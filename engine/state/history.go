package state

import (
	"errors"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/history"
	"github.com/harepost/harepost/internal/fanout"
)

// The types through which the engine reads messages and their attempts.
type (
	HistoryReader  = history.Reader
	HistoryQuery   = history.Query
	StoredMessage  = history.Message
	StoredAttempt  = history.Attempt
	StoredProgress = history.Progress
)

// History returns the reader of messages and their attempts.
func (s *State) History() HistoryReader { return history.NewReader(s.db) }

// ProbeExpunge reads the rows that an expunge changes. Like the other probes, it reports only
// damage.
func (s *State) ProbeExpunge(c *command.Expunge) error {
	if !c.Attempt.IsZero() {
		at, err := s.History().Attempt(c.Account, c.Message, c.Attempt, false)
		if err == nil {
			_, err = findStored(s.db, c.Account, at.Delivery)
		}
		return onlyDamage(err)
	}
	held, err := s.History().Held(c.Account, c.Message, fanout.ID{})
	if err != nil {
		return onlyDamage(err)
	}
	return s.ProbeControl(&command.Control{Kind: job.Cancel, Account: c.Account, IDs: held})
}

// An eraser applies the commands that remove history. Each has a batch of its own. The eraser is
// part of the applier.
type eraser struct{ applier *applier }

func (er eraser) applyExpunge(b *writeBatch, e *Entry) error {
	r := e.payload
	c, err := command.ReadExpunge(&r)
	if err != nil {
		return err
	}
	switch {
	case !er.applier.dir.Has(c.Account):
		err = fanout.ErrNotFound
	case c.Attempt.IsZero():
		e.Effect, err = er.expungePayload(b, &c)
	default:
		err = er.expungeResponse(b, &c)
	}
	if e.Ignored = errors.Is(err, fanout.ErrNotFound); e.Ignored {
		return nil // dropped since the proposal
	}
	return err
}

// expungePayload erases a payload and cancels the deliveries that would send it.
func (er eraser) expungePayload(b *writeBatch, c *command.Expunge) (*Effect, error) {
	ap := er.applier
	if err := ap.history.ExpungePayload(b.Batch, c.Account, c.Message); err != nil {
		return nil, err
	}
	pending, err := history.NewReader(ap.db).Held(c.Account, c.Message, fanout.ID{})
	if err != nil {
		return nil, err
	}
	return ap.applyControl(b, &command.Control{Kind: job.Cancel, Account: c.Account, At: c.At, IDs: pending})
}

// expungeResponse erases a response, and its copy in the delivery's row.
func (er eraser) expungeResponse(b *writeBatch, c *command.Expunge) error {
	ap := er.applier
	id, err := ap.history.ExpungeResponse(b.Batch, c.Account, c.Message, c.Attempt)
	if err != nil || id.IsZero() {
		return err
	}
	f, err := findStored(ap.db, c.Account, id)
	if errors.Is(err, ErrNotFound) {
		return nil // deliveries have their own retention
	}
	if err != nil {
		return err
	}
	attempts, err := f.Row.DecodeAttempts()
	if err != nil {
		return err
	}
	f.Row.Attempts = nil
	for _, at := range attempts {
		if fanout.AttemptID(id, &at) == fanout.IDOf(c.Attempt) {
			at.ResponseBody, at.ResponseHeaders, at.BodyTruncated = nil, nil, false
		}
		f.Row.Attempts = delivery.AppendAttempt(f.Row.Attempts, &at)
	}
	return ap.put(b, &f.place, delivery.AppendRow(nil, &f.Row), nil)
}
