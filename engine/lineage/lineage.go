// Package lineage declares the types that the engine, the API and package backups share for restores
// and for continuous backup, which uploads the log to the backup target. It has no goroutines.
//
// A store is the data of one server or cluster. A lineage is one backup timeline of a store. Every
// restore begins a new lineage, so that the original server and the restored server never write to the
// same place in a backup target.
package lineage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/harepost/harepost/internal/apicode"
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

	Mode Mode `json:"hold,omitzero"`
	// Detail is the reason for the mode or for the split. Until a restored server has finished its
	// check, it is WantsLatest or empty.
	Detail string `json:"detail,omitzero"`
}

// NewID returns the id for a new lineage.
func NewID() string { return fmt.Sprintf("%016x", rand.Uint64()) }

// FileName is the file in the state's directory in which a restore leaves its Lineage as JSON. The
// first leader moves it into the state.
const FileName = "RESTORED"

// WantsLatest is the Detail of a restore that was meant to have all data of its original. It is no
// field of its own, because release 0.4.0 must be able to read the record.
const WantsLatest = "latest"

// A Mode says whether a server is active, or why it is a copy, which sends nothing. The values are stored.
type Mode string

// The modes.
const (
	Active        Mode = ""
	RequestedCopy Mode = "requested" // by restore --copy

	// A restored server checks in the backup target whether its original still runs.
	CheckingOriginal Mode = "looking"
	OriginalAlive    Mode = "original_alive"
	OriginalAhead    Mode = "original_ahead" // the original has stopped, but has shipped data since the restore
	TargetUnreadable Mode = "target_unreadable"

	// A starting server checks whether its successor still runs. A successor is a server that was restored
	// from this one, and became active by itself while this one was down.
	CheckingSuccessor Mode = "looking_for_successor" // only in the leader's memory
	Replaced          Mode = "replaced"
)

// IsCheck reports whether the mode ends by itself, when its check has a result.
func (m Mode) IsCheck() bool { return m == CheckingOriginal || m == CheckingSuccessor }

// Reason returns a sentence without its period that says why the server is a copy.
func (l *Lineage) Reason() string {
	switch l.Mode {
	case Active:
		return ""
	case CheckingOriginal:
		return "it was restored, and looks for up to 30 seconds whether its original still runs"
	case OriginalAlive:
		return "it was restored, and its original still writes to the backup target"
	case OriginalAhead:
		return "it was restored, and lacks data that its original has since written to the backup target"
	case TargetUnreadable:
		return "it was restored, and cannot read the backup target to see whether its original still runs"
	case CheckingSuccessor:
		return "a server was restored from its backups while it was down, and it checks for up to 30 seconds whether that server still runs"
	case Replaced:
		return "a server that was restored from its backups took over while it was down"
	}
	return "it was restored with --copy"
}

// ErrCopy is the error of everything that a copy refuses.
var ErrCopy = errors.New(apicode.Copy)

// A CopyError is ErrCopy with its reason.
type CopyError struct {
	Mode   Mode
	Reason string
}

func (e *CopyError) Error() string { return ErrCopy.Error() + ": " + e.Reason }
func (e *CopyError) Unwrap() error { return ErrCopy }

// Err returns nil, or a *CopyError.
func (l *Lineage) Err() error {
	if l.Mode == Active {
		return nil
	}
	return &CopyError{l.Mode, l.Reason()}
}

// A SuccessorLookup reports whether the backup target shows a successor of a store's lineage.
type SuccessorLookup func(storeID, lineageID string) bool

// A Store has the lineage of an engine. It is safe for concurrent use. Changes need the leader.
type Store interface {
	Current() Lineage

	// FinishCheck sets the mode that a check has found. It does nothing if the server was activated
	// meanwhile.
	FinishCheck(ctx context.Context, result Mode, detail string) error

	// Activate makes a copy active, and reports whether the server was a copy.
	Activate(ctx context.Context) (wasCopy bool, _ error)

	// Split begins a new lineage, unless the lineage from has been left already.
	Split(ctx context.Context, from, reason string) error
}
