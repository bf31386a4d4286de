package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/internal/osfile"
)

// SnapshotOptions configures a SnapshotStore. A zero field selects its default.
type SnapshotOptions struct {
	FS  vfs.FS
	Dir string // created if necessary; must be on the same file system as the state

	// BytesPerSecond limits the rate of sending to one node. Default 0: no limit.
	BytesPerSecond int64

	// Failed is called when the store's state on disk is unknown. The process should exit.
	Failed func(error)

	// Sent and Received, if set, are called with the size and duration of each completed transfer.
	Sent, Received func(bytes int64, took time.Duration)

	Now    func() time.Time // default time.Now
	Logger *slog.Logger     // default slog.Default()
}

func (o *SnapshotOptions) withDefaults() {
	o.FS = cmp.Or(o.FS, osfile.FS)
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Sent == nil {
		o.Sent = func(int64, time.Duration) {}
	}
	if o.Received == nil {
		o.Received = func(int64, time.Duration) {}
	}
	if o.Failed == nil {
		o.Failed = func(err error) { panic(err) }
	}
}

// A SnapshotStore is a raft.SnapshotStore that keeps only the newest snapshot. It is safe for
// concurrent use. The package comment describes its files.
type SnapshotStore struct {
	opts   SnapshotOptions
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	streams sync.WaitGroup // goroutines of sources and sinks

	publishing sync.Mutex // serializes publish; held across disk writes

	mu         sync.Mutex
	closed     bool
	checkpoint func(ctx context.Context, dir string) (applied uint64, err error)
	log        raft.LogStore
	newest     *SnapshotMeta // nil: there is none
	number     uint64        // the last sequence number used
	sending    int
	restoring  map[string]int // open readers of received snapshots, by id
	stale      []string       // ids of replaced snapshots that await deletion
	failedAt   time.Time      // when the last checkpoint failed
	failure    error
}

const (
	incomingPrefix   = "incoming-"
	checkpointPrefix = "checkpoint-"
	snapshotMetaName = "meta.json"
	snapshotDataName = "data"
)

const (
	// maxSending bounds the open checkpoints, each of which pins files of the state.
	maxSending = 4

	// checkpointWait bounds the flush before a checkpoint, which would never finish on a full disk.
	checkpointWait = time.Minute

	// checkpointPause is the delay after a failed checkpoint. raft would retry immediately.
	checkpointPause = time.Second
)

// OpenSnapshots opens or creates the store in o.Dir and removes leftovers of a crash. It fails if
// the newest snapshot is unusable, because an older snapshot would not match the log.
func OpenSnapshots(o SnapshotOptions) (*SnapshotStore, error) {
	o.withDefaults()
	s := &SnapshotStore{opts: o, restoring: make(map[string]int)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if err := s.load(); err != nil {
		s.cancel()
		return nil, fmt.Errorf("raftstore: snapshots in %s: %w", o.Dir, err)
	}
	return s, nil
}

func (s *SnapshotStore) load() error {
	fs := s.opts.FS
	if err := fs.MkdirAll(s.opts.Dir, 0o700); err != nil {
		return err
	}
	// The directory and its parent must survive a power cut.
	parent := fs.PathDir(s.opts.Dir)
	if err := errors.Join(osfile.SyncDir(fs, parent), osfile.SyncDir(fs, fs.PathDir(parent))); err != nil {
		return err
	}
	names, err := fs.List(s.opts.Dir)
	if err != nil {
		return err
	}
	var ids []snapshotID
	for _, name := range names {
		if id, ok := parseSnapshotID(name); ok {
			ids = append(ids, id)
			s.number = max(s.number, id.number)
		} else if strings.HasPrefix(name, incomingPrefix) || strings.HasPrefix(name, checkpointPrefix) {
			if err := fs.RemoveAll(s.path(name)); err != nil {
				return err
			}
		}
	}
	if len(ids) == 0 {
		return nil
	}
	slices.SortFunc(ids, snapshotID.compare)
	newest := ids[len(ids)-1]
	if s.newest, err = s.read(newest); err != nil {
		return fmt.Errorf("%s: %w", newest, err)
	}
	for _, id := range ids[:len(ids)-1] {
		s.stale = append(s.stale, id.String())
	}
	s.removeStale()
	return nil
}

// read reads a meta.json.
func (s *SnapshotStore) read(id snapshotID) (*SnapshotMeta, error) {
	const remedy = "remove this node from the cluster, empty its data directory, and let it join anew (harepost cluster remove, then serve --join)"
	b, err := readFile(s.opts.FS, s.path(id.String(), snapshotMetaName))
	if err != nil && !oserror.IsNotExist(err) {
		return nil, err
	}
	var m SnapshotMeta
	if err == nil {
		m, err = decodeSnapshotMeta(b)
	}
	if err == nil && (m.ID != id.String() || m.Index != id.index || m.Term != id.term) {
		err = fmt.Errorf("%w: it contains id %s, index %d and term %d", errDamagedSnapshot, m.ID, m.Index, m.Term)
	}
	if errors.Is(err, errFutureSnapshot) {
		return nil, fmt.Errorf("%s: %w", snapshotMetaName, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", snapshotMetaName, err, remedy)
	}
	return &m, nil
}

// maxMetaBytes bounds the size of meta.json.
const maxMetaBytes = 1 << 20

func readFile(fs vfs.FS, name string) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(f, maxMetaBytes))
	return b, errors.Join(err, f.Close())
}

func (s *SnapshotStore) path(elem ...string) string {
	return s.opts.FS.PathJoin(append([]string{s.opts.Dir}, elem...)...)
}

// SetCheckpoint sets the function that copies the state, usually engine.Machine's Checkpoint. No
// snapshot can be sent until it is set.
func (s *SnapshotStore) SetCheckpoint(fn func(ctx context.Context, dir string) (applied uint64, err error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checkpoint = fn
}

// SetLog makes the store refuse a snapshot that log has already passed. raft would otherwise
// discard the later entries, which this node has acknowledged.
func (s *SnapshotStore) SetLog(log raft.LogStore) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = log
}

// Newest returns the current snapshot. If it was received and is not restored yet, dir holds its
// state; otherwise dir is empty.
func (s *SnapshotStore) Newest() (m SnapshotMeta, dir string, ok bool) {
	s.mu.Lock()
	newest := s.newest
	s.mu.Unlock()
	if newest == nil {
		return SnapshotMeta{}, "", false
	}
	return newest.clone(), s.dataOf(newest), true
}

func (m *SnapshotMeta) clone() SnapshotMeta {
	c := *m
	c.Configuration = m.Configuration.Clone()
	return c
}

// dataOf returns the directory of a received state that is not restored yet, or "". If Stat fails
// for another reason than absence, the directory is assumed to exist.
func (s *SnapshotStore) dataOf(m *SnapshotMeta) string {
	if !m.Received {
		return ""
	}
	dir := s.path(m.ID, snapshotDataName)
	if _, err := s.opts.FS.Stat(dir); oserror.IsNotExist(err) {
		return ""
	}
	return dir
}

// Sending reports whether a snapshot is being sent.
func (s *SnapshotStore) Sending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sending > 0
}

// HoldsState reports whether the store's directory may have a copy of a state, which is being sent,
// received or deleted. It is not a method, because those are part of package raftstore's public API.
func HoldsState(s *SnapshotStore) bool {
	s.removeStale()
	newest, data, _ := s.Newest()
	names, err := s.opts.FS.List(s.opts.Dir)
	return err != nil || data != "" || slices.ContainsFunc(names, func(name string) bool {
		if name == newest.ID {
			return false
		}
		_, err := s.opts.FS.Stat(s.path(name, snapshotDataName)) // a local snapshot has none
		return strings.HasPrefix(name, checkpointPrefix) || err == nil
	})
}

// List implements raft.SnapshotStore, from memory.
func (s *SnapshotStore) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest == nil {
		return nil, nil
	}
	m := s.newest.clone()
	return []*raft.SnapshotMeta{&m.SnapshotMeta}, nil
}

// ErrSnapshotsClosed is returned by operations that Close interrupts or that start after it.
var ErrSnapshotsClosed = errors.New("raftstore: the snapshots are closed")

// Close aborts all transfers. Call it before shutting down raft, which waits for them. It may be
// called more than once.
func (s *SnapshotStore) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	s.streams.Wait()
	return nil
}

// startStream runs a transfer in a goroutine that Close waits for.
func (s *SnapshotStore) startStream(run func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrSnapshotsClosed
	}
	s.streams.Go(run)
	return nil
}

// Publish records a local snapshot at index and term, with the configuration as of
// configurationIndex. The state must be durable up to applied; see SnapshotSink.Own.
func (s *SnapshotStore) Publish(index, term uint64, configuration raft.Configuration, configurationIndex, applied uint64) error {
	sink, err := s.create(index, term, configuration, configurationIndex)
	if err != nil {
		return err
	}
	sink.Own(applied)
	return sink.Close()
}

// publish makes the directory incoming-ID, which must be durable, the newest snapshot.
func (s *SnapshotStore) publish(m *SnapshotMeta, id snapshotID) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	if err := s.checkAcceptable(id, m.Received); err != nil {
		return err
	}
	fs, dir := s.opts.FS, s.path(m.ID)
	if err := fs.Rename(s.path(incomingPrefix+m.ID), dir); err != nil {
		return err
	}
	if err := osfile.SyncDir(fs, s.opts.Dir); err != nil {
		// raft gets an error, so a restart must not find this snapshot.
		if undo := errors.Join(fs.RemoveAll(dir), osfile.SyncDir(fs, s.opts.Dir)); undo != nil {
			s.opts.Failed(fmt.Errorf("raftstore: roll back snapshot %s: %w", m.ID, errors.Join(err, undo)))
		}
		return err
	}
	s.mu.Lock()
	if s.newest != nil {
		s.stale = append(s.stale, s.newest.ID)
	}
	s.newest = m
	s.mu.Unlock()
	s.removeStale()
	return nil
}

// checkAcceptable returns nil if a snapshot may replace the current one. It must be newer. A
// received snapshot must not be one that the log has already passed, and a local snapshot must not
// replace one that awaits its restore.
func (s *SnapshotStore) checkAcceptable(id snapshotID, received bool) error {
	s.mu.Lock()
	newest, log := s.newest, s.log
	s.mu.Unlock()
	if newest != nil {
		if current, _ := parseSnapshotID(newest.ID); id.compare(current) <= 0 {
			return fmt.Errorf("raftstore: snapshot %s is older than the current snapshot %s", id, current)
		}
	}
	if !received && newest != nil && s.dataOf(newest) != "" {
		return fmt.Errorf("raftstore: cannot take snapshot %s before the received snapshot %s is restored", id, newest.ID)
	}
	if !received || log == nil {
		return nil
	}
	last, err := log.LastIndex()
	if err != nil || last <= id.index {
		return err
	}
	// If index and term match, all earlier entries match too.
	var entry raft.Log
	if err := log.GetLog(id.index, &entry); err == nil && entry.Term == id.term {
		return fmt.Errorf("raftstore: snapshot %s is obsolete: the log has its entries and continues to %d", id, last)
	}
	return nil
}

// removeStale deletes replaced snapshots, except those being restored. A failed deletion is retried
// by the next call or after a restart.
func (s *SnapshotStore) removeStale() {
	s.mu.Lock()
	var remove []string
	s.stale = slices.DeleteFunc(s.stale, func(id string) bool {
		if s.restoring[id] > 0 {
			return false
		}
		remove = append(remove, id)
		return true
	})
	s.mu.Unlock()
	for _, id := range remove {
		if err := s.opts.FS.RemoveAll(s.path(id)); err != nil {
			s.opts.Logger.Warn("raftstore: cannot remove an old snapshot, will retry", "id", id, "error", err)
			s.mu.Lock()
			s.stale = append(s.stale, id)
			s.mu.Unlock()
		}
	}
}
