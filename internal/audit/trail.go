package audit

import "context"

// A Trail is the audit trail of an engine. Package engine/internal/views/trail documents its methods.
type Trail interface {
	List(f Filter, before ID, limit int) (entries []Entry, next ID, err error)
	Note(ctx context.Context, e *Entry)
	SetRelay(r Relay)
	Accept(ctx context.Context, note []byte) error
}

// A Relay passes a note to Accept on the leader.
type Relay func(ctx context.Context, note []byte) error
