package shipping

import (
	"time"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// Describe implements engine.DescribeCommand. The log stores no times, but nearly all commands have one.
func Describe(cmd []byte) (at time.Time, entries []audit.Entry) {
	changes, _ := recordsIn(cmd) // applying a malformed command fails
	for _, c := range changes {
		for _, change := range c.Changes {
			if change.Op != command.PutRecord || record.Prefix(change.Key[0]) != record.AuditEntry {
				continue
			}
			if e, err := record.DecodeAuditEntry(change.Value); err == nil { // or it is blank
				at, entries = e.ID.Time(), append(entries, e)
			}
		}
	}
	if millis := timeOf(cmd); at.IsZero() && millis != 0 {
		at = time.UnixMilli(millis).UTC()
	}
	return at, entries
}

// timeOf returns a command's own time in Unix milliseconds, or 0.
func timeOf(cmd []byte) int64 {
	switch kind, r, _ := command.Parse(cmd); kind {
	case command.KindAccept:
		var rec delivery.Record
		c, _ := command.ReadAccept(&r)
		_ = (&delivery.Row{Record: c.Record}).DecodeRecord(&rec)
		return rec.ID.UnixMilli()
	case command.KindMessage:
		m, _ := command.ReadMessage(&r)
		return m.ID.UnixMilli()
	case command.KindAttempt:
		c, _ := command.ReadAttempt(&r)
		return c.UpdatedAt
	case command.KindMessageAttempt:
		c, _ := command.ReadMessageAttempt(&r)
		return c.UpdatedAt
	case command.KindControl:
		c, _ := command.ReadControl(&r)
		return c.At
	}
	return 0
}
