package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/upkeep/erasure"
	"github.com/harepost/harepost/engine/internal/upkeep/lineagestore"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/cputime"
)

// backupDir is the staging directory of a backup, inside the engine's directory.
const backupDir = "backup.tmp"

// backupFlushWait bounds how long a backup waits for a flush.
const backupFlushWait = 5 * time.Second

// A Backup is a copy of the engine's data as of one log index. It contains every send acknowledged
// and every attempt recorded before [Engine.Backup] was called.
//
// It consists of hard links to the state's files and a copy of the log entries that they need. It
// takes little space at first, but a linked file cannot be freed until it is written.
type Backup struct {
	// Manifest is written into the backup. The caller may set its version.
	Manifest backup.Manifest

	engine *Engine
	files  []backupFile
	close  sync.Once
	err    error
}

type backupFile struct {
	name string // in the backup
	path string
	size int64
}

// backups allows one backup at a time, and defers log truncation while it is staged.
type backups struct {
	open    sync.Mutex // held while a Backup is open
	staging sync.Mutex // held while a Backup copies the log, or the log is scrubbed

	// unscrubbed is the first index whose erasures the staged Backup may lack, or 0 without one.
	unscrubbed atomic.Uint64

	mu      sync.Mutex
	holding bool
	low     uint64 // highest truncation point requested while holding
}

// Backup takes a backup without blocking sends or deliveries. The caller must close it. It returns
// ErrBackupRunning while another backup is open, ErrClosed, or a disk error. A failed call leaves
// no files behind.
//
// It first removes erased data from the state's files, which can take minutes.
func (e *Engine) Backup(ctx context.Context) (*Backup, error) {
	if err := e.core.Err(); err != nil {
		return nil, err
	}
	if !e.backups.open.TryLock() {
		return nil, ErrBackupRunning
	}
	b := &Backup{engine: e}
	if err := b.stage(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("engine: backup: %w", err), b.Close())
	}
	return b, nil
}

// stage scrubs the state and copies it. The scrub also moves the state past the log entries with
// erased data, so they are not copied.
func (b *Backup) stage(ctx context.Context) error {
	e := b.engine
	for {
		st := e.state()
		index, err := e.PrepareScrub(ctx)
		if err == nil {
			err = e.scrubber.Scrub(ctx, index, erasure.StateFiles)
		}
		if e.state() != st && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return fmt.Errorf("remove erased data: %w", err)
		}
		if replaced, err := b.collectFrom(ctx, st, index); !replaced {
			return err
		}
	}
}

// collectFrom calls collect, unless a snapshot has replaced the state that was scrubbed up to index.
func (b *Backup) collectFrom(ctx context.Context, scrubbed *state.State, index uint64) (replaced bool, err error) {
	e := b.engine
	e.backups.staging.Lock()
	defer e.backups.staging.Unlock()
	err = e.core.Read(func(st *state.State) error {
		if replaced = st != scrubbed; replaced {
			return nil
		}
		e.backups.unscrubbed.Store(index + 1)
		if err := errors.Join(e.core.Err(), e.removeBackup()); err != nil { // a crash may have left one
			return err
		}
		return b.collect(ctx, st)
	})
	return replaced, err
}

// collect copies the state and then the log. The log may thus be ahead of the state, as after a
// crash, and Open recovers from that.
//
// A restore therefore uses the best-tested path. Log truncation pauses only until collect returns,
// so a slow download does not make the log grow.
func (b *Backup) collect(ctx context.Context, st *state.State) error {
	e, fs := b.engine, b.engine.opts.FS
	dir := fs.PathJoin(e.dir, backupDir)
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	e.backups.hold()
	defer e.resumeTruncation()
	// The flush only shortens the log to copy. It needs a timeout, because it never finishes on a
	// full disk.
	flushing, cancel := context.WithTimeout(ctx, backupFlushWait)
	defer cancel()
	if err := st.FlushContext(flushing); err != nil && flushing.Err() == nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	storeID, err := catalog.ReadStoreID(st)
	if err != nil {
		return err
	}
	_, low, err := st.Checkpoint(fs.PathJoin(dir, stateDir))
	if err != nil {
		return err
	}
	// CopyTo chooses its last entry first, and may then take seconds. A restore reports this time as the
	// end of its data, so it must not be later than that choice.
	createdAt := e.core.Timestamp()
	last, err := e.log.CopyTo(fs.PathJoin(dir, walDir), low)
	if err != nil {
		return err
	}
	b.Manifest = backup.Manifest{CreatedAt: createdAt, Index: last, Encrypted: e.opts.Keyring != nil, StoreID: storeID}
	return errors.Join(b.list(fs, dir, stateDir, backup.StateDir), b.list(fs, dir, walDir, backup.LogDir))
}

// lockName is the name of the lock file in both the state and the log.
const lockName = "LOCK"

func (b *Backup) list(fs vfs.FS, dir, from, as string) error {
	from = fs.PathJoin(dir, from)
	names, err := fs.List(from)
	if err != nil {
		return err
	}
	slices.Sort(names) // retention drops the oldest tables next
	for _, name := range names {
		if name == lockName {
			continue
		}
		f := backupFile{name: as + "/" + name, path: fs.PathJoin(from, name)}
		info, err := fs.Stat(f.path)
		if err != nil {
			return err
		}
		f.size = info.Size()
		b.files = append(b.files, f)
	}
	return nil
}

// Bytes returns the total size of the backup's files.
func (b *Backup) Bytes() (n int64) {
	for _, f := range b.files {
		n += f.size
	}
	return n
}

// Write writes the backup in the format of package backup. It fails if ctx ends or the engine is
// closed. After an error the output is incomplete, which readers of the format detect.
//
// It may be called only once, because it removes each file that it has written.
func (b *Backup) Write(ctx context.Context, w io.Writer) error {
	bw, err := backup.NewWriter(w, b.Manifest)
	if err != nil {
		return err
	}
	r := &backupReader{ctx: ctx, engine: b.engine}
	var checkedAt time.Time
	for i, f := range b.files {
		if time.Since(checkedAt) >= time.Second {
			r.givesWay, checkedAt = b.heldBytes(b.files[i:]) < b.Bytes()/backupHurryPart, time.Now()
		}
		if err := r.move(bw, f); err != nil {
			return err
		}
	}
	return bw.Close()
}

// heldBytes returns the size of the tables that the state has deleted. If it cannot tell, it counts all.
func (b *Backup) heldBytes(files []backupFile) (n int64) {
	fs := b.engine.opts.FS
	names, _ := fs.List(fs.PathJoin(b.engine.dir, stateDir))
	slices.Sort(names)
	for _, f := range files {
		if _, isInUse := slices.BinarySearch(names, fs.PathBase(f.path)); !isInUse && strings.HasSuffix(f.name, ".sst") {
			n += f.size
		}
	}
	return n
}

const (
	// On a busy server, a backup pauses after each backupStepBytes. It then writes up to 32 MiB a second.
	backupStepBytes, backupPause = 256 << 10, 8 * time.Millisecond

	// It makes no pauses while 1/backupHurryPart of it is on the disk only for its sake.
	backupHurryPart = 10
)

// A backupReader reads the files of a backup in turn. It fails once ctx ends or the engine stops.
type backupReader struct {
	ctx    context.Context
	engine *Engine
	file   io.Reader

	job       cputime.SideJob
	givesWay  bool
	stepBytes int
}

// move adds a file to the backup, and removes it.
func (r *backupReader) move(w *backup.Writer, f backupFile) error {
	fs := r.engine.opts.FS
	file, err := fs.Open(f.path, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	r.file = file
	if err := errors.Join(w.Add(f.name, f.size, r), file.Close()); err != nil {
		return err
	}
	return fs.Remove(f.path)
}

func (r *backupReader) Read(p []byte) (int, error) {
	if err := errors.Join(r.ctx.Err(), r.engine.core.Err()); err != nil {
		return 0, err
	}
	n, err := r.file.Read(p)
	if r.stepBytes += n; r.stepBytes >= backupStepBytes && r.givesWay {
		r.stepBytes = 0
		r.job.GiveWay(backupPause)
	}
	return n, err
}

// Close removes the backup's staging directory. It may be called twice.
func (b *Backup) Close() error {
	b.close.Do(func() {
		b.err = b.engine.removeBackup()
		b.engine.backups.unscrubbed.Store(0)
		b.engine.backups.open.Unlock()
	})
	return b.err
}

func (e *Engine) removeBackup() error {
	if err := e.opts.FS.RemoveAll(e.opts.FS.PathJoin(e.dir, backupDir)); err != nil {
		return fmt.Errorf("engine: remove %s: %w", backupDir, err)
	}
	return nil
}

// checkScrubbed returns an error while a staged Backup may link to files with data that was erased
// up to index.
func (b *backups) checkScrubbed(index uint64) error {
	if first := b.unscrubbed.Load(); first != 0 && first <= index {
		return errors.New("an earlier backup is still being downloaded")
	}
	return nil
}

// hold defers log truncation until resumeTruncation is called.
func (b *backups) hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.holding, b.low = true, 0
}

// held reports whether truncation is deferred. If so, it saves low for later.
func (b *backups) held(low uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.holding {
		b.low = max(b.low, low)
	}
	return b.holding
}

// resumeTruncation undoes hold and performs the deferred truncation.
func (e *Engine) resumeTruncation() {
	b := &e.backups
	b.mu.Lock()
	low := b.low
	b.holding, b.low = false, 0
	b.mu.Unlock()
	if low > 0 {
		e.release(0, low)
	}
}

// StoredLineage returns the lineage in a state that no engine has open.
func StoredLineage(st *state.State) (lineage.Lineage, error) { return lineagestore.Stored(st) }
