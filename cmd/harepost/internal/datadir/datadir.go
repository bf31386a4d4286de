package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/raftstore"
	"github.com/harepost/harepost/wal"
)

// The directories that the engine keeps inside the data directory.
const (
	WAL   = "wal"
	State = "state"
)

// Cluster exists only in the data directory of a cluster node.
const Cluster = raftstore.ClusterDir

// BackupStaging has the files of an open backup, in the layout of a data directory.
const BackupStaging = "backup.tmp"

// LostFound is in the root of a new volume, and belongs to the file system.
const LostFound = "lost+found"

// The entries that a server creates. A cluster node has a second state while it installs a snapshot.
// Only releases up to 0.8.0 create state.old.
var (
	stores     = []string{WAL, State, Cluster, State + ".new", State + ".old"}
	byProducts = []string{DevAccountFile, BackupStaging, "stats", "clock"}
)

// Prepare creates the data directory. It first rejects a directory with unrelated files, so
// that a mistake such as --data-dir /home/me writes nothing.
func Prepare(dir string) error {
	if err := checkDataDir(dir); err != nil {
		return err
	}
	// A restore that crashed at its last step leaves this directory behind, empty and harmless.
	_ = os.Remove(filepath.Join(dir, RestoringSuffix))
	// dir may be world-readable, so the subdirectories get their own restrictive mode.
	for _, name := range []string{WAL, State} {
		sub := filepath.Join(dir, name)
		if _, err := os.Stat(sub); !errors.Is(err, fs.ErrNotExist) {
			continue // the engine reports any problem with it
		}
		if err := localdir.Make(sub); err != nil {
			return fmt.Errorf("--data-dir: %w", localdir.ExplainDenied(err))
		}
	}
	return nil
}

// checkDataDir rejects an incomplete restore, and a directory with only unrelated files.
func checkDataDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--data-dir: %w", localdir.ExplainDenied(err))
	}
	if RestoreInterrupted(dir) {
		return fmt.Errorf("--data-dir: %w", IncompleteRestoreError(dir))
	}
	ours, foreign := false, ""
	for _, e := range entries {
		switch name := e.Name(); {
		case slices.Contains(stores, name):
			ours = true
		case slices.Contains(byProducts, name), name == LostFound, name == RestoringSuffix:
		default:
			foreign = name
		}
	}
	if foreign != "" && !ours {
		return fmt.Errorf("--data-dir: %s contains files that are not Harepost data (%q): use an empty or new directory", dir, foreign)
	}
	return nil
}

// CheckStandalone rejects a cluster node's directory if nodeID is empty. A standalone server would
// diverge from the other nodes.
func CheckStandalone(dir, nodeID string) error {
	if _, err := os.Lstat(filepath.Join(dir, Cluster)); nodeID != "" || err != nil {
		return nil // later steps report other problems
	}
	return fmt.Errorf("--data-dir: %s belongs to a cluster node: set --node-id and --cluster-addr, or convert it for a standalone server with `harepost cluster detach`", dir)
}

// Lock locks the directory itself until the lock is closed or the process exits. The log and
// the state have their own lock files, but an operator might delete those as stale.
func Lock(dir string) (*osfile.DirLock, error) { return osfile.LockDir(dir) }

// ExplainOpen adds advice for the operator to an error from opening the data directory.
func ExplainOpen(dir string, err error) error {
	advice := ""
	switch _, damaged := errors.AsType[*wal.CorruptionError](err); {
	case IsLocked(err):
		advice = "another process has the directory open: stop it first, or use another --data-dir"
	case errors.Is(err, state.ErrNewer):
		advice = "nothing is damaged: install that release, or restore a backup from before the upgrade"
	case errors.Is(err, wal.ErrVersion):
		advice = "a newer harepost wrote this directory: run that version or a later one"
	case damaged:
		advice = fmt.Sprintf("nothing was changed; `harepost check --data-dir %s` lists all damage.\n%s", phrase.Word(dir), DamageAdvice(dir, true))
	case pebble.IsCorruptionError(err), pebble.ExtractDataCorruptionInfo(err) != nil:
		err = NameDamagedFile(err)
		advice = fmt.Sprintf("`harepost check --data-dir %s` lists all damage.\n%s", phrase.Word(dir), DamageAdvice(dir, false))
	case syserr.DiskFull(err):
		advice = "the disk is full: free some space and start again; nothing was lost"
	case errors.Is(err, fs.ErrPermission):
		advice = "this user may not read or write the directory: check its owner and permissions, and those of its files if root has run a server on it"
	default:
		advice = fmt.Sprintf("run `harepost check --data-dir %s` to inspect the directory", phrase.Word(dir))
	}
	return fmt.Errorf("%w\n%s", err, advice)
}

// IsLocked reports whether err means that another process has the directory open. Pebble returns
// the raw EAGAIN for its lock.
func IsLocked(err error) bool {
	return errors.Is(err, wal.ErrLocked) || syserr.Is(err, syscall.EAGAIN)
}

// DevAccountFile holds the account of --dev, in the data directory.
const DevAccountFile = "dev-account.json"

// Has reports whether dir has an entry with the given name.
func Has(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}
