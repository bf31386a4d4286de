package offline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/backups"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/wal"
)

// A reach says how far the data of a backup and its shipped log goes.
type reach struct {
	Index  uint64    `json:"log_index"`
	Until  time.Time `json:"data_until"`
	Gap    string    `json:"gap,omitzero"` // why it ends early
	Undone []undone  `json:"undone,omitempty"`
}

// An undone is an erasure or a revocation in the log beyond a reach.
type undone struct {
	At        time.Time    `json:"at"`
	Action    audit.Action `json:"action"`
	ID        string       `json:"id,omitzero"`
	Name      string       `json:"name,omitzero"`
	AppID     string       `json:"app_id,omitzero"`
	AccountID string       `json:"account_id,omitzero"`
}

// fetchLog reads the shipped log after the backup, if the input has one. See backups.Choice.FetchLog.
func (in *input) fetchLog(ctx context.Context, m backup.Manifest, dir string) (*backups.Log, reach, error) {
	if !in.hasLog() {
		return nil, reach{Index: m.Index, Until: m.CreatedAt}, nil
	}
	bar := in.newProgress("Reading the continuous backup, in parts")
	l, err := in.choice.FetchLog(ctx, m, dir, bar.show)
	bar.End()
	if err != nil {
		return nil, reach{}, err
	}
	r := reach{Index: l.Index, Until: l.Until.UTC().Truncate(time.Millisecond), Gap: l.Gap}
	for _, e := range l.Later {
		u := undone{At: e.ID.Time(), Action: e.Action, ID: e.Object.ID, Name: e.Object.Name, AppID: e.App}
		if e.Account != 0 {
			u.AccountID = engine.AccountID(e.Account).String()
		}
		r.Undone = append(r.Undone, u)
	}
	return l, r, nil
}

// An incompleteError refuses a restore that would lack data which the server had backed up.
type incompleteError struct{ *backups.Log }

func (e *incompleteError) Error() string {
	return fmt.Sprintf("nothing was restored, because the data is whole only up to %s: %s", e.Until.UTC().Format(millisLayout), e.Gap)
}

// partsDir has the copies of the shipped log in the staging directory.
const partsDir = "log"

// advance replays the shipped log onto the unpacked backup, and begins a new lineage. parent is the
// backup's lineage.
func (r restoration) advance(ctx context.Context, in *input, m backup.Manifest, parent lineage.Lineage, asCopy bool) (_ lineage.Lineage, to reach, err error) {
	if err := localdir.Make(r.part(partsDir)); err != nil {
		return parent, to, err
	}
	log, to, err := in.fetchLog(ctx, m, r.part(partsDir))
	if err == nil && log != nil && log.IsIncomplete && !asCopy {
		return parent, to, &incompleteError{log}
	}
	if err == nil && (to.Index > m.Index || asCopy) {
		bar := in.newProgress("Replaying the log, in entries")
		parent, err = r.rewrite(ctx, log, to.Index, asCopy, func(applied uint64) { bar.show(int64(applied-m.Index), int64(to.Index-m.Index)) })
		bar.End()
	}
	if err := errors.Join(err, os.RemoveAll(r.part(partsDir))); err != nil {
		return parent, to, err
	}
	now := time.Now().UTC().Truncate(time.Millisecond)
	l := lineage.Lineage{ID: lineage.NewID(), Parent: parent.ID, BeganAt: now, Index: to.Index, RestoredAt: now, DataUntil: to.Until, Mode: lineage.CheckingOriginal}
	if parent.Mode != lineage.Active && parent.Mode != lineage.Replaced { // the backup is of a restored copy, which has accepted nothing
		l.Parent, l.Index, l.DataUntil = parent.Parent, parent.Index, parent.DataUntil
		to.Until = parent.DataUntil
	}
	switch {
	case asCopy:
		l.Mode = lineage.RequestedCopy
	case in.hasLog() && in.want.Before.IsZero() && to.Gap == "":
		l.Detail = lineage.WantsLatest
	}
	f, err := os.OpenFile(filepath.Join(r.part(datadir.State), lineage.FileName), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		err = errors.Join(json.NewEncoder(f).Encode(l), syncedFile{f}.Close(), localdir.Sync(r.part(datadir.State)))
	}
	return l, to, err
}

// rewrite applies the backup's own log and the shipped one to the state on disk, and leaves an empty
// log. It returns the lineage of the result. It calls progress with the last applied index.
func (r restoration) rewrite(ctx context.Context, log *backups.Log, last uint64, asCopy bool, progress func(uint64)) (lineage.Lineage, error) {
	st, err := state.Open(r.part(datadir.State), state.Options{FS: osfile.FS, MustExist: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return lineage.Lineage{}, err
	}
	applied := make(chan error, 1)
	go func() { applied <- r.apply(ctx, st, log, last, asCopy, progress) }()
	for tick, isDone := time.Tick(time.Second), false; !isDone; {
		select {
		case err = <-applied:
			isDone = true
		case <-tick:
			if err := st.NoSpace(); err != nil { // Pebble would wait for space; it ends with the process
				return lineage.Lineage{}, fmt.Errorf("apply the continuous backup: %w", err)
			}
		}
	}
	next := wal.Index(st.Applied() + 1)
	if err := errors.Join(err, st.Close(), os.RemoveAll(r.part(datadir.WAL)), localdir.Make(r.part(datadir.WAL))); err != nil {
		return lineage.Lineage{}, err
	}
	if err := wal.CreateAt(osfile.FS, r.part(datadir.WAL), next); err != nil {
		return lineage.Lineage{}, err
	}
	return r.verify(ctx, "the backup with its continuous backup")
}

func (r restoration) apply(ctx context.Context, st *state.State, log *backups.Log, last uint64, asCopy bool, progress func(uint64)) error {
	if _, err := replayLog(st, osfile.FS, r.part(datadir.WAL)); err != nil {
		return err
	}
	var batch []state.Entry
	size := 0
	add := func(index uint64, cmd []byte) error {
		if size >= batchBytes && index != batch[len(batch)-1].Index { // the commands of an entry go together
			if err := errors.Join(ctx.Err(), st.Apply(batch)); err != nil {
				return err
			}
			progress(st.Applied())
			batch, size = nil, 0
		}
		batch, size = append(batch, state.Entry{Index: index, Command: slices.Clone(cmd)}), size+len(cmd)
		return nil
	}
	if log != nil {
		if err := log.Each(add); err != nil {
			return err
		}
	}
	if n := len(batch); n == 0 && st.Applied() < last || n > 0 && batch[n-1].Index < last { // a cluster has entries without commands
		batch = append(batch, state.Entry{Index: last, Command: command.AppendTrim(nil, &command.Trim{})})
	}
	if asCopy { // an earlier release would deliver from it
		batch = append(batch, state.Entry{Index: last + 1, Command: command.AppendUseProtocol(nil, copyProtocol, copyRelease)})
	}
	if err := st.Apply(batch); err != nil {
		return err
	}
	if err := st.Settle(); err != nil {
		return err
	}
	return st.FlushContext(ctx)
}

// The first protocol version that knows copies, and its release.
const copyProtocol, copyRelease = 5, "0.4.0"
