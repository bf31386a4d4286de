package pebbledb

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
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
	paused atomic.Int64 // compactions that wait in noteDamage
}

// DamagedFiles returns how many damaged files have been found since the state was opened.
func (db *DB) DamagedFiles() int { return int(db.damage.files.Load()) }

// DamagePause is the time between two tries of background work on a damaged file.
const DamagePause = 30 * time.Second

// The functions in which Pebble reads tables in the background, without its lock.
const (
	pebbleCompaction = "(*DB).compactAndWrite"
	pebbleStatistics = "(*DB).collectTableStats"
)

// noteDamage logs a damaged file once. Pebble calls it on the goroutine whose read failed.
//
// Pebble restarts a failed compaction of level 0 immediately, and reports the failure under its
// lock, where a pause would stop all reads and writes. So the compaction pauses here, before it
// fails. Its files stay reserved meanwhile, and Pebble can compact newer ones.
func (db *DB) noteDamage(info pebble.DataCorruptionInfo) {
	if _, known := db.damage.paths.LoadOrStore(info.Path, nil); !known {
		db.damage.files.Add(1)
		db.opts.Logger.Error("a state file is damaged: reads of the damaged part fail, the rest is served; "+
			"stop the server and run `harepost check` on its data directory for the steps to recover",
			"file", info.Path, "error", info.Details.Error())
	}
	if calledFrom(pebbleCompaction) {
		db.damage.paused.Add(1)
		defer db.damage.paused.Add(-1)
		db.pauseAfterDamage()
	}
}

// tolerateDamage reports whether background work failed only because it read a damaged file.
// It pauses the collection of table statistics, which Pebble would restart immediately.
func (db *DB) tolerateDamage(err error) bool {
	if pebble.IsCorruptionError(err) && calledFrom(pebbleStatistics) {
		db.pauseAfterDamage()
		return true
	}
	_, damaged := DamagedFile(err)
	return damaged
}

func (db *DB) pauseAfterDamage() {
	select {
	case <-time.After(DamagePause):
	case <-db.stop:
	}
}

// compactionConcurrency allows one or two compactions in addition to the paused ones.
func (db *DB) compactionConcurrency() (lower, upper int) {
	paused := int(db.damage.paused.Load())
	return 1 + paused, 2 + paused
}

// calledFrom reports whether a function is on the caller's stack. Pebble's events do not say
// which work caused them. TestCompactionPausesAtDamage fails if Pebble renames its compaction.
func calledFrom(function string) bool {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		frame, more := frames.Next()
		if found := strings.HasSuffix(frame.Function, function); found || !more {
			return found
		}
	}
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
