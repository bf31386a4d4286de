// Package lineage declares what the engine, the API and the backups share about restores and the
// shipped log. It has no goroutines.
//
// A store is the data of one server or cluster, and a lineage one history of it. Every restore begins a
// new lineage, so that two servers never write the same place of a backup target.
package lineage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// A Lineage says where the data has come from. It is zero for a store's first lineage.
type Lineage struct {
	ID      string    `json:"id"`
	Parent  string    `json:"parent"` // empty for the store's first lineage
	BeganAt time.Time `json:"began_at"`

	// Index is the last log entry that was restored from the parent. It is 0 after a split.
	Index uint64 `json:"log_index"`
	// IsSplit means that it began because the parent had two writers, and not with a restore.
	IsSplit bool `json:"split,omitzero"`

	// The last restore, and the time up to which its data reaches. A split keeps them.
	RestoredAt time.Time `json:"restored_at,omitzero"`
	DataUntil  time.Time `json:"data_until,omitzero"`

	Hold   Hold   `json:"hold,omitzero"`
	Detail string `json:"detail,omitzero"` // of the hold
}

// NewID returns the id for a new lineage.
func NewID() string { return fmt.Sprintf("%016x", rand.Uint64()) }

// FileName is the file in the state's directory in which a restore leaves its Lineage as JSON. The
// first leader moves it into the state. Until then, earlier releases can still open the data.
const FileName = "RESTORED"

// A Hold is the reason why a server is a copy, which sends nothing. The values are stored.
type Hold string

// The holds.
const (
	Active     Hold = ""
	Looking    Hold = "looking"        // for its original, at the backup target
	Requested  Hold = "requested"      // by restore --copy
	Alive      Hold = "original_alive" // the look has found it
	Unreadable Hold = "target_unreadable"
)

// Reason returns a sentence without its period that says why the server is a copy.
func (l *Lineage) Reason() string {
	switch l.Hold {
	case Active:
		return ""
	case Looking:
		return "it was restored, and looks for up to 30 seconds whether its original still runs"
	case Alive:
		return "it was restored, and its original still writes to the backup target"
	case Unreadable:
		return "it was restored, and cannot read the backup target to see whether its original still runs"
	}
	return "it was restored with --copy"
}

// ErrCopy is the error of everything that a copy refuses.
var ErrCopy = errors.New("this server is a copy")

// A CopyError is ErrCopy with its reason.
type CopyError struct {
	Hold   Hold
	Reason string
}

func (e *CopyError) Error() string { return ErrCopy.Error() + ": " + e.Reason }
func (e *CopyError) Unwrap() error { return ErrCopy }

// Err returns nil, or a *CopyError.
func (l *Lineage) Err() error {
	if l.Hold == Active {
		return nil
	}
	return &CopyError{l.Hold, l.Reason()}
}

// A Keeper holds the lineage of an engine. It is safe for concurrent use. Changes need the leader.
type Keeper interface {
	Current() Lineage

	// Settle ends a look with its result. It does nothing if the server was activated meanwhile.
	Settle(ctx context.Context, h Hold, detail string) error

	// Activate ends any hold, and reports whether there was one.
	Activate(ctx context.Context) (wasCopy bool, _ error)

	// Split begins a new lineage, unless the lineage from has been left already.
	Split(ctx context.Context, from, reason string) error
}
