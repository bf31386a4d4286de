package state

import (
	"context"
	"fmt"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// contentSpaces are the key spaces that hold bodies, payloads, responses or the audit trail.
var contentSpaces = []byte{
	keys.SpaceRow, keys.SpaceLateRow, keys.SpaceBody, keys.SpaceLateBody,
	keys.SpacePayload, keys.SpaceAttempt, keys.SpaceResponse, keys.SpaceRequest, keys.SpaceRecord,
}

// Erased returns the index of the last entry that may have erased a body, a payload or a response.
// That is not stored, so it is at least the index at which the state was opened.
func (s *State) Erased() uint64 { return s.erased.Load() }

// Scrub removes from the state's files the content that was erased before the call. It may rewrite
// many tables. Any goroutine may call it.
func (s *State) Scrub(ctx context.Context) error {
	if err := s.db.Scrub(ctx, contentSpaces); err != nil {
		return fmt.Errorf("state: scrub: %w", err)
	}
	return nil
}

// FreeDropped frees the space of dropped content, as far as [LastingBytes] counts it.
func FreeDropped(ctx context.Context, s *State) error {
	if err := s.db.FreeDeleted(ctx, contentSpaces); err != nil {
		return fmt.Errorf("state: free the space of dropped data: %w", err)
	}
	return nil
}

// LastingBytes is [State.DiskBytes] without the files that compactions are writing or have replaced.
func LastingBytes(s *State) int64 {
	m := s.db.Metrics()
	return int64(m.DiskSpaceUsage()-m.Table.Local.ObsoleteSize-m.Table.Local.ZombieSize) - m.Compact.InProgressBytes
}

// noteErasure advances Erased if an applied entry has erased content.
func (ap *applier) noteErasure(b *writeBatch, e *Entry) {
	erased := b.erases
	switch e.kind {
	case command.KindRetain, command.KindTrim, command.KindDropBodies, command.KindDropHistory,
		command.KindSweepAccount, command.KindExpunge, command.KindErase:
		erased = erased || !b.Empty() // each has a batch of its own
	case command.KindRecords:
		erased = erased || e.Records != nil && (record.ExpiresAudit(e.Records) || record.ErasesPayload(e.Records))
	case command.KindAccept, command.KindMessage, command.KindAttempt, command.KindMessageAttempt:
		erased = e.Ignored // it may have arrived after an erasure, and is in the log
	}
	if erased {
		ap.erased.Store(e.Index)
	}
}
