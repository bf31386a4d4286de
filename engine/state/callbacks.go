package state

import (
	"fmt"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/profile"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// acceptCallbacks creates the callbacks of an attempt that has been recorded.
//
// They enter the disk queue immediately. Rebuild could not restore them to memory, because the log
// does not tell whether an attempt was ignored.
func (ap *applier) acceptCallbacks(b *writeBatch, e *Entry, c *command.Attempt) error {
	for _, accept := range [...]*command.Accept{c.Callback, c.FailureCallback} {
		if accept == nil || !ap.dir.Has(c.Account) {
			continue
		}
		y, err := decodeInMemory(*accept)
		if err != nil {
			return fmt.Errorf("callback of %s: %w", c.ID, err)
		}
		w, body := y.row()
		row := delivery.AppendRow(nil, &w)
		if err := ap.put(b, &keys.Place{Account: y.Account, Status: delivery.Queued, ID: y.ID}, row, body); err != nil {
			return err
		}
		ap.touched[y.ID] = pendingRow{status: delivery.Queued, row: row, body: body}
		next := Requeued{Lane: y.Lane(), Position: Position{Due: y.Due, ID: y.ID, Attempt: 1}, Unpaced: profile.IsUnpaced(w.Record)}
		if next.URL, err = ap.enqueue(b, next.Lane, next.Position, w.Record); err != nil {
			return err
		}
		b.pending++
		b.turns, e.Callbacks = append(b.turns, next), append(e.Callbacks, y)
	}
	return nil
}

// dropCallbacks removes the callbacks from the command and from the attempt that it records.
func dropCallbacks(c *command.Attempt) {
	if c.Callback == nil && c.FailureCallback == nil {
		return
	}
	r := wire.NewReader(c.Record)
	made := delivery.ReadAttempt(&r)
	c.Callback, made.CallbackID = nil, delivery.ID{}
	c.FailureCallback, made.FailureCallbackID = nil, delivery.ID{}
	c.Record = delivery.AppendAttempt(nil, &made)
}
