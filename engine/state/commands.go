package state

import (
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// An applyFunc applies the command of a staged entry to a batch, and sets the entry's results.
type applyFunc func(*applier, *writeBatch, *Entry) error

// applyFuncs has a function for each kind that command.Parse accepts.
var applyFuncs = [256]applyFunc{
	// Each delivery pays for these, so they decode by themselves, or Stage has done so.
	command.KindAccept:         (*applier).applyAccept,
	command.KindMessage:        (*applier).applyMessage,
	command.KindAttempt:        (*applier).applyAttempt,
	command.KindMessageAttempt: (*applier).applyAttempt,

	command.KindControl:   decoded(command.ReadControl, (*applier).applyControl),
	command.KindAmend:     decoded(command.ReadAmend, (*applier).applyAmend),
	command.KindResend:    decoded(command.ReadResend, (*applier).applyResend),
	command.KindRedeliver: decoded(command.ReadRedeliver, (*applier).applyRedeliver),
	command.KindPutJob:    decoded(command.ReadPutJob, (*applier).replaceJob),

	command.KindCreateAccount: decodedPair(command.ReadCreateAccount, (*applier).createAccount),
	command.KindPutAccount:    decoded(command.ReadPutAccount, (*applier).changeAccount),
	command.KindDeleteAccount: decodedPair(command.ReadDeleteAccount, (*applier).deleteAccount),
	command.KindSweepAccount:  decodedPair(command.ReadSweepAccount, (*applier).sweepAccount),
	command.KindCreateKey:     decoded(command.ReadCreateKey, (*applier).createKey),
	command.KindRevokeKey:     decodedPair(command.ReadRevokeKey, (*applier).revokeKey),
	command.KindTouchKeys:     decoded(command.ReadTouchKeys, (*applier).touchKeys),
	command.KindPutDomain:     decoded(command.ReadPutDomain, (*applier).putDomain),
	command.KindDeleteDomain:  decodedPair(command.ReadDeleteDomain, (*applier).deleteDomain),
	command.KindPutDataKey:    decodedPair(command.ReadPutDataKey, (*applier).putDataKey),

	command.KindRetain:      decoded(command.ReadRetain, (*applier).applyRetain),
	command.KindTrim:        decoded(command.ReadTrim, (*applier).applyTrim),
	command.KindDropBodies:  decoded(command.ReadDropBodies, (*applier).applyDropBodies),
	command.KindEnded:       decoded(command.ReadEnded, (*applier).applyEnded),
	command.KindKeyIndex:    decoded(command.ReadKeyIndex, (*applier).applyKeyIndex),
	command.KindDropHistory: decoded(command.ReadDropHistory, (*applier).applyDrop),
	command.KindExpunge:     decoded(command.ReadExpunge, (*applier).applyExpunge),
	command.KindErase:       decoded(command.ReadErase, (*applier).applyErase),

	command.KindPutLane:      decoded(command.ReadPutLane, (*applier).putLane),
	command.KindUseQuota:     decoded(command.ReadUseQuota, (*applier).useQuota),
	command.KindPutQueue:     decoded(command.ReadPutQueue, (*applier).applyPutQueue),
	command.KindDeleteQueue:  decodedPair(command.ReadDeleteQueue, (*applier).applyDeleteQueue),
	command.KindReleaseOrder: decoded(command.ReadReleaseOrder, (*applier).applyReleaseOrder),

	command.KindRecords:     decoded(command.ReadRecords, (*applier).changeRecords),
	command.KindUseProtocol: decodedPair(command.ReadUseProtocol, (*applier).useProtocol),
}

func (ap *applier) applyEntry(b *writeBatch, e *Entry) error {
	b.kind = e.kind
	return applyFuncs[e.kind](ap, b, e)
}

// decoded returns the applyFunc that consumes an entry's payload, and passes the result to apply.
func decoded[C any](read func(*wire.Reader) (C, error), apply func(*applier, *writeBatch, *Entry, C) error) applyFunc {
	return func(ap *applier, b *writeBatch, e *Entry) error {
		c, err := read(&e.payload)
		if err != nil {
			return err
		}
		return apply(ap, b, e, c)
	}
}

// decodedPair is decoded for a payload of two values.
func decodedPair[X, Y any](read func(*wire.Reader) (X, Y, error), apply func(*applier, *writeBatch, *Entry, X, Y) error) applyFunc {
	return func(ap *applier, b *writeBatch, e *Entry) error {
		x, y, err := read(&e.payload)
		if err != nil {
			return err
		}
		return apply(ap, b, e, x, y)
	}
}
