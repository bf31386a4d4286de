// Package descent stores the lineage of the data, and holds a restored server as a copy.
//
// The lineage is a record, so all nodes of a cluster agree on it. A restore leaves it in a file, which
// counts until the first leader has committed it. Both times, the core has the present value. Until
// that commit, an earlier release can still open the data.
package descent

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/audit"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/lineage"
)

// Options configure a Keeper.
type Options struct {
	FS       vfs.FS
	StateDir string

	// Looks means that the engine's owner ends a look with Settle. Otherwise there is none.
	Looks bool

	// Activated is called on the applier when a hold has ended.
	Activated func()
}

// A Keeper implements lineage.Keeper.
type Keeper struct {
	core *core.Core
	opts Options

	changing sync.Mutex // held from reading the lineage until its change is applied

	mu       sync.Mutex
	restored *lineage.Lineage // from the file, until the state has it
}

// New returns a Keeper. It needs Load before any other call.
func New(c *core.Core, o Options) *Keeper { return &Keeper{core: c, opts: o} }

func (k *Keeper) file() string { return k.opts.FS.PathJoin(k.opts.StateDir, lineage.FileName) }

// Load reads the lineage of a state that has just been opened.
func (k *Keeper) Load(st *state.State) error {
	restored, err := k.readFile()
	if err != nil {
		return fmt.Errorf("read %s: %w: restore again", k.file(), err)
	}
	k.mu.Lock()
	k.restored = restored
	k.mu.Unlock()
	return k.Reload(st)
}

func (k *Keeper) readFile() (*lineage.Lineage, error) {
	f, err := k.opts.FS.Open(k.file())
	if oserror.IsNotExist(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	l := new(lineage.Lineage)
	if err := json.NewDecoder(io.LimitReader(f, 64<<10)).Decode(l); err != nil {
		return nil, err
	}
	if l.Hold == lineage.Looking && !k.opts.Looks {
		l.Hold = lineage.Active
	}
	return l, nil
}

// Stored returns the lineage in a state.
func Stored(st *state.State) (lineage.Lineage, error) {
	value, err := st.Records().Get(command.ServerAccount, record.Lineage.Key())
	if err != nil || value == nil {
		return lineage.Lineage{}, err
	}
	return record.Lineage.Decode(value, nil)
}

// Reload follows a change of the server's records. Only the applier may call it.
func (k *Keeper) Reload(st *state.State) error {
	l, err := Stored(st)
	if _, damaged := state.DamagedFile(err); damaged && st.Protocol() < protocol.Release0_4 {
		err = nil // there is no such record, and damage does not prevent a start
	}
	if err != nil {
		return fmt.Errorf("read the lineage, which says whether this server is a copy: %w", err)
	}
	k.mu.Lock()
	if k.restored != nil && k.restored.RestoredAt.Equal(l.RestoredAt) {
		k.restored = nil
		_ = k.opts.FS.Remove(k.file()) // a later start would ignore it too
	} else if k.restored != nil {
		l = *k.restored
	}
	k.mu.Unlock()
	wasCopy := k.core.IsCopy()
	if k.core.SetLineage(l); wasCopy && l.Hold == lineage.Active {
		k.opts.Activated()
	}
	return nil
}

// Current implements lineage.Keeper.
func (k *Keeper) Current() lineage.Lineage { return *k.core.Lineage() }

// Task returns the leader's task, which repeats a failed Adopt.
func (k *Keeper) Task() runner.Task {
	return runner.Task{Name: "restore", Every: time.Minute, Leader: true, Step: func(ctx context.Context) (runner.Next, error) {
		if err := k.Adopt(ctx); err != nil { // soon, because the nodes that join meanwhile do not know the lineage
			return runner.In(100 * time.Millisecond), err
		}
		return runner.Idle, nil
	}}
}

// Adopt commits the lineage that a restore has left in its file, if there is one.
func (k *Keeper) Adopt(ctx context.Context) error {
	return k.change(ctx, func(l *lineage.Lineage) *audit.Entry {
		if l.Hold == lineage.Looking && !k.opts.Looks { // restarted without a target during the look
			l.Hold = lineage.Active
		}
		return nil
	})
}

// Settle implements lineage.Keeper.
func (k *Keeper) Settle(ctx context.Context, h lineage.Hold, detail string) error {
	return k.change(ctx, func(l *lineage.Lineage) *audit.Entry {
		was := l.Hold
		if was != lineage.Looking && was != lineage.Unreadable {
			return nil
		}
		if l.Hold, l.Detail = h, fmt.Sprintf("%.500s", detail); h == was || h == lineage.Active && was == lineage.Looking {
			return nil
		}
		return describeHold(l, was)
	})
}

// Activate implements lineage.Keeper.
func (k *Keeper) Activate(ctx context.Context) (wasCopy bool, _ error) {
	err := k.change(ctx, func(l *lineage.Lineage) *audit.Entry {
		was := l.Hold
		if wasCopy = was != lineage.Active; !wasCopy {
			return nil
		}
		l.Hold, l.Detail = lineage.Active, ""
		return describeHold(l, was)
	})
	if wasCopy && err == nil {
		k.core.Logger.Info("the copy is activated: it delivers, accepts sends, reads its sources and runs its schedules")
	}
	return wasCopy, err
}

func describeHold(l *lineage.Lineage, was lineage.Hold) *audit.Entry {
	e := audit.OfServer(audit.LineageHeld, l.ID)
	if l.Hold == lineage.Active {
		e.Action = audit.LineageActivated
	}
	e.Changes.Value("copy", string(was), string(l.Hold))
	return e
}

// Split implements lineage.Keeper.
func (k *Keeper) Split(ctx context.Context, from, reason string) error {
	return k.change(ctx, func(l *lineage.Lineage) *audit.Entry {
		if l.ID != from {
			return nil
		}
		l.ID, l.Parent, l.BeganAt, l.Index, l.IsSplit = lineage.NewID(), from, k.core.Timestamp(), 0, true
		l.Detail = fmt.Sprintf("%.500s", reason)
		e := audit.OfServer(audit.LineageSplit, l.ID)
		e.Changes.Value("parent", "", from)
		return e
	})
}

// change commits what edit makes of the lineage, if that differs. A restore is committed first.
func (k *Keeper) change(ctx context.Context, edit func(*lineage.Lineage) *audit.Entry) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	term := k.core.Term()
	if term == 0 {
		return core.ErrNotLeader
	}
	k.mu.Lock()
	isStored := k.restored == nil
	k.mu.Unlock()
	was := k.Current()
	if !isStored {
		e := audit.OfServer(audit.LineageRestored, was.ID)
		e.Changes.Value("parent", "", was.Parent)
		e.Changes.Value("index", "", was.Index)
		e.Changes.Value("data_until", "", was.DataUntil.Format(time.RFC3339Nano))
		e.Changes.Value("copy", false, was.Hold == lineage.Requested)
		if err := k.commit(audit.WithActor(ctx, audit.Actor{Type: audit.Server, Name: "restore"}), term, &was, e); err != nil {
			return err
		}
	}
	l := was
	if e := edit(&l); l != was {
		return k.commit(ctx, term, &l, e)
	}
	return nil
}

func (k *Keeper) commit(ctx context.Context, term uint64, l *lineage.Lineage, e *audit.Entry) error {
	if err := k.core.RequireProtocol(protocol.Release0_4, record.Lineage.Plural); err != nil {
		return err
	}
	c := command.Records{Account: command.ServerAccount}
	c.Put(record.Lineage.Key(), record.Lineage.Clear(l))
	return k.core.ProposeChange(context.WithoutCancel(ctx), term, command.AppendRecords(nil, &c), e) // the lock must outlast it
}

// Report is the condition.Reporter of a copy.
func (k *Keeper) Report(s *condition.Survey) error {
	l := k.core.Lineage()
	c := condition.Condition{
		Kind: condition.CopyHeld, Subject: condition.Subject{Type: condition.OfServer}, Since: l.RestoredAt, Command: condition.Command("activate"),
		Cause: fmt.Sprintf("The server is a copy with the data up to %s, and sends nothing: %s.", l.DataUntil.Format(time.RFC3339), l.Reason()),
	}
	switch l.Hold {
	case lineage.Active:
		return nil
	case lineage.Requested:
		c.Kind = condition.Copy
	case lineage.Looking: // activating it would skip the look
		c.Kind, c.Command = condition.Copy, ""
	}
	s.Add(c)
	return nil
}
