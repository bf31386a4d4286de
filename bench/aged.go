package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/internal/osfile"
)

// AgedDays is the number of days that the messages of an aged store cover.
const AgedDays = 90

// AgedOptions describe an aged store. "harepost bench aged-store" reads them as JSON, writes the
// store and prints its account's API key as JSON. A later build may be the caller, for --against.
type AgedOptions struct {
	Dir          string         `json:"dir"`
	Applications []string       `json:"applications"` // their uids
	Receiver     netip.AddrPort `json:"receiver"`     // address of each application's endpoint
	Messages     int            `json:"messages"`
	PayloadBytes int            `json:"payload_bytes"`
}

// An AgedStore holds delivered messages of the last AgedDays. Each round runs on a copy of it.
type AgedStore struct {
	dir   string
	key   string
	Bytes uint64 // on disk, without the log
}

// agedRest bounds the wait for the compactions of an aged store.
const agedRest = 5 * time.Minute

// NewAgedStore has a system's own build write an aged store, which is deleted when the session
// ends. It sets o.Dir.
func (s *Session) NewAgedStore(ctx context.Context, name string, o AgedOptions) (_ *AgedStore, err error) {
	a := new(AgedStore)
	if a.dir, err = os.MkdirTemp(s.Options.Dir, "bench-*"); err != nil {
		return nil, fmt.Errorf("create a data directory: %w", err)
	}
	s.stores = append(s.stores, a)
	o.Dir = filepath.Join(a.dir, "data")
	program := s.Options.For(name).Engine
	s.Progress.Status("writing %d days of messages for %s …", AgedDays, name)
	p, err := child.Start(ctx, append(slices.Clone(program), "bench"), "aged-store", o, &a.key)
	if err == nil {
		err = p.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("write the aged store of %s: %w", name, err)
	}
	a.Bytes, err = system.AllocatedBytes(filepath.Join(o.Dir, "state"))
	return a, err
}

// removeStores deletes the session's aged stores.
func (s *Session) removeStores() (err error) {
	for _, a := range s.stores {
		err = errors.Join(err, os.RemoveAll(a.dir))
	}
	return err
}

// startOnCopy starts an engine on a copy of the store in dir, and waits until it is idle.
//
// The engine first runs on the store itself. That finishes the compactions that are due, and saves
// the time: after a long gap, the engine would doubt the clock.
func (a *AgedStore) startOnCopy(ctx context.Context, o Options, name, dir string) (*system.System, error) {
	engine, err := startIdle(ctx, o, name, a.dir)
	if err != nil {
		return nil, err
	}
	if err := engine.Stop(); err != nil {
		return nil, err
	}
	if err := copyData(a.dir, dir); err != nil {
		return nil, fmt.Errorf("bench: copy the aged store: %w", err)
	}
	if engine, err = startIdle(ctx, o, name, dir); err != nil {
		return nil, err
	}
	engine.Keys = []string{a.key}
	return engine, nil
}

// startIdle starts an engine on existing data, and waits until its background work has ended. That
// includes building the filter for duplicates, which keeps half a CPU busy from the start.
func startIdle(ctx context.Context, o Options, name, dir string) (*system.System, error) {
	engine, err := system.StartEngine(ctx, name, o.Config(), 0, dir)
	if err != nil {
		return nil, err
	}
	if err := engine.Settle(ctx, Sized(&o, o.SettleWait, agedRest)); err != nil {
		return nil, errors.Join(err, engine.Stop())
	}
	return engine, nil
}

// copyData copies a directory. Pebble's tables never change, so it links them where it can. The
// other files are synced, so that the measured start does not wait for their writes.
func copyData(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(target, 0o700)
		case filepath.Ext(name) == ".sst" && os.Link(source, target) == nil:
			return nil
		}
		return vfs.Copy(osfile.FS, source, target)
	})
}
