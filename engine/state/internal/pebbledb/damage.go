package pebbledb

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/harepost/harepost/internal/wake"
)

// DamagedFile returns the base name of the damaged state file that caused err, if there is one.
func DamagedFile(err error) (name string, ok bool) {
	if err == nil {
		return "", false
	}
	info := pebble.ExtractDataCorruptionInfo(err)
	if info == nil {
		return "", false
	}
	return filepath.Base(info.Path), true
}

// damage records the damaged files that reads have found since the state was opened.
type damage struct {
	paths  sync.Map     // a set of strings
	files  atomic.Int64 // the size of paths
	failed sync.Map     // a set of errors, from noteCompaction until tolerateDamage
}

// DamagedFiles returns how many damaged files have been found since the state was opened.
func (db *DB) DamagedFiles() int { return int(db.damage.files.Load()) }

// DamagePause is the time between two tries of background work on a damaged file.
const DamagePause = 30 * time.Second

// noteDamage logs a damaged file once.
func (db *DB) noteDamage(info pebble.DataCorruptionInfo) {
	if _, known := db.damage.paths.LoadOrStore(info.Path, nil); !known {
		db.damage.files.Add(1)
		db.opts.Logger.Error("a state file is damaged: reads of the damaged part fail, the rest is served; "+
			"stop the server and run `harepost check` on its data directory for the steps to recover",
			"file", info.Path, "error", info.Details.Error())
	}
}

// noteCompaction pauses compactions when one has failed on a damaged file.
func (db *DB) noteCompaction(info pebble.CompactionInfo) {
	if info.Err == nil {
		db.scheduler.resume()
	} else if pebble.IsCorruptionError(info.Err) {
		db.damage.failed.Store(info.Err, nil)
		db.scheduler.pause()
	}
}

// tolerateDamage reports whether background work failed only because it read a damaged file.
//
// Besides compactions, only the collector of table statistics reads tables in the background.
// Pebble restarts it immediately and has no option against that. Damage must not cause a busy loop,
// so the collector waits here, where it holds no lock. See TestCompactionPausesAtDamage.
func (db *DB) tolerateDamage(err error) bool {
	if !pebble.IsCorruptionError(err) {
		return false
	}
	if _, compaction := db.damage.failed.LoadAndDelete(err); compaction {
		_, damaged := DamagedFile(err)
		return damaged
	}
	_ = wake.After(db.closing, DamagePause) // Close ends the pause
	return true
}

// VerifyFiles checks the checksum of every block, and returns an error for each file that fails.
// No compaction may run meanwhile.
func (db *DB) VerifyFiles() []error {
	levels, err := db.SSTables()
	if err != nil {
		return []error{fmt.Errorf("state: list the files: %w", err)}
	}
	o := db.pebbleOptions()
	o.EnsureDefaults()
	var findings []error
	seen := make(map[string]bool) // several tables may share a file
	for _, level := range levels {
		for _, table := range level {
			path := o.FS.PathJoin(db.path, table.BackingSSTNum.String()+".sst")
			if seen[path] {
				continue
			}
			seen[path] = true
			if err := verifyFile(o, path); err != nil {
				findings = append(findings, fmt.Errorf("state: corruption in %s: %w", path, err))
			}
		}
	}
	return findings
}

func verifyFile(o *pebble.Options, path string) error {
	f, err := o.FS.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(context.Background(), readable, o.MakeReaderOptions())
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(r.ValidateBlockChecksums(), r.Close())
}
