package pebbledb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/randtest"
)

// Reads fail during every kind of work. A read of a value then returns that value or an error, and after a
// crash, with a disk that works again, no value is missing or old.
func TestFailedReadsAndCrashesLoseNoValue(t *testing.T) {
	faults := 0
	randtest.Each(t, 8, func(t *testing.T, seed uint64) {
		withoutErrorPause(t, func(t *testing.T) {
			m := newStoreModel(t, seed)
			for range 20 {
				m.runUntilCrash()
			}
			if m.disk.faults == 0 {
				t.Error("no read has failed")
			}
			faults += m.disk.faults
		})
	})
	t.Logf("%d read errors were injected", faults)
}

// The model's keys have a space, an account and a number. Writes to space I pass the buffer.
const (
	modelSpaces   = "Ib"
	modelAccounts = 3
	modelNumbers  = 200
)

// A storeModel makes the same random changes in a database and in a map. It makes no SingleDelete, because
// Pebble panics if a compaction's next read fails.
type storeModel struct {
	t    *testing.T
	rng  *rand.Rand
	disk *failingDisk
	db   *DB
	want map[string]string
}

func newStoreModel(t *testing.T, seed uint64) *storeModel {
	disk := &failingDisk{MemFS: vfs.NewCrashableMem(), rng: rand.New(rand.NewPCG(seed, 1))}
	return &storeModel{t: t, rng: rand.New(rand.NewPCG(seed, 0)), disk: disk, want: make(map[string]string)}
}

func (m *storeModel) open(fs vfs.FS, dir string) *DB {
	db, err := Open(dir, Options{
		FS: fs, Format: pebble.FormatValueSeparation, Logger: slog.New(slog.DiscardHandler),
		MemTableBytes: 256 << 10, BaseLevelBytes: 32 << 10,
		CacheBytes: -2 * 256 << 10, // no cache, so that every read reaches the disk
		// A server would exit. Pebble would repeat the read without end.
		Failed: func(error) { m.disk.failOneIn(0) },
	})
	must(m.t, err)
	return db
}

// runUntilCrash opens the database, works on it while reads fail, and cuts the power.
func (m *storeModel) runUntilCrash() {
	m.db = m.open(m.disk, "state")
	defer func() { must(m.t, m.db.Close()) }()
	chores := []func(){m.expire, m.expire, m.deleteAccount, m.compact, m.scrub, m.scrub, m.checkpoint}
	for range 6 {
		m.disk.failOneIn(10 + m.rng.IntN(40))
		m.write()
		chores[m.rng.IntN(len(chores))]()
		synctest.Wait() // for the compactions that follow
		m.checkReads()
	}
	m.flush()
	crashed := m.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * m.rng.IntN(3), RNG: m.rng})
	must(m.t, m.db.Close())
	m.disk.failOneIn(0)
	m.disk.MemFS = crashed
	m.checkDirectory("state")
}

// flush also waits if the database has reported a failure.
func (m *storeModel) flush() {
	done, err := m.db.startFlush()
	must(m.t, err)
	<-done
}

func (m *storeModel) randomPrefix() string {
	return fmt.Sprintf("%c%d/", modelSpaces[m.rng.IntN(len(modelSpaces))], m.rng.IntN(modelAccounts))
}

func (m *storeModel) randomKeyUnder(prefix string) string {
	return fmt.Sprintf("%s%03d", prefix, m.rng.IntN(modelNumbers))
}

// write sets and deletes some keys.
func (m *storeModel) write() {
	must(m.t, m.db.Update(func(b *pebble.Batch) error {
		for range 1 + m.rng.IntN(120) {
			key := m.randomKeyUnder(m.randomPrefix())
			if m.rng.IntN(8) == 0 {
				delete(m.want, key)
				must(m.t, b.Delete([]byte(key), nil))
				continue
			}
			value := make([]byte, m.rng.IntN(900))
			for i := range value {
				value[i] = byte(m.rng.Uint32())
			}
			m.want[key] = string(value)
			must(m.t, b.Set([]byte(key), value, nil))
		}
		return nil
	}))
}

// expire drops an account's first keys, as retention does.
func (m *storeModel) expire() {
	prefix := m.randomPrefix()
	m.deleteRange(prefix, m.randomKeyUnder(prefix))
}

func (m *storeModel) deleteAccount() {
	account := m.rng.IntN(modelAccounts)
	for _, space := range modelSpaces {
		m.deleteRange(fmt.Sprintf("%c%d", space, account), fmt.Sprintf("%c%d", space, account+1))
	}
}

func (m *storeModel) deleteRange(lower, upper string) {
	maps.DeleteFunc(m.want, func(key, _ string) bool { return lower <= key && key < upper })
	must(m.t, m.db.Update(func(b *pebble.Batch) error { return b.DeleteRange([]byte(lower), []byte(upper), nil) }))
	m.flush()
}

// try repeats work that may fail, or wait for a damaged table, a few times.
func (m *storeModel) try(work func(context.Context) error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*DamagePause)
	defer cancel()
	for range 5 {
		if work(ctx) == nil {
			return
		}
	}
}

func (m *storeModel) compact() {
	m.try(func(ctx context.Context) error { return m.db.Compact(ctx, []byte{0}, []byte{0xff}) })
}

// scrub first lets a snapshot keep replaced values in a table, which the scrub must then rewrite.
func (m *storeModel) scrub() {
	snapshot := m.db.NewSnapshot()
	m.write()
	m.compact()
	must(m.t, snapshot.Close())
	m.try(func(ctx context.Context) error { return m.db.Scrub(ctx, []byte(modelSpaces)) })
}

func (m *storeModel) checkpoint() {
	m.flush()
	if m.db.Checkpoint("copy") == nil {
		m.checkDirectory("copy")
	}
	must(m.t, m.disk.RemoveAll("copy"))
}

// checkReads reads in each way. A read may fail, but must not return a wrong result.
func (m *storeModel) checkReads() {
	var keys [][]byte
	for range 4 {
		key := []byte(m.randomKeyUnder(m.randomPrefix()))
		keys = append(keys, key)
		if value, err := m.db.GetCopy(key); err == nil || errors.Is(err, pebble.ErrNotFound) {
			m.checkValue("Get", string(key), string(value), err == nil)
		}
	}
	if values, err := m.db.GetAll(keys); err == nil {
		for _, key := range keys {
			value, found := values[string(key)]
			m.checkValue("GetAll", string(key), string(value), found)
		}
	}
	scanned := make(map[string]string)
	err := m.db.Scan(nil, nil, func(key, value []byte) error {
		scanned[string(key)] = string(value)
		m.checkValue("Scan", string(key), string(value), true)
		return nil
	})
	if err == nil {
		m.checkAll("Scan", scanned)
	}
}

// checkDirectory reads a closed database without faults.
func (m *storeModel) checkDirectory(dir string) {
	db := m.open(m.disk.MemFS, dir)
	defer func() { must(m.t, db.Close()) }()
	m.checkAll("the directory "+dir, contents(m.t, db))
}

func (m *storeModel) checkValue(source, key, value string, found bool) {
	if want, exists := m.want[key]; found != exists || value != want {
		m.t.Errorf("%s has %.8x for %s (found: %t), want %.8x (%t)", source, value, key, found, want, exists)
	}
}

func (m *storeModel) checkAll(source string, got map[string]string) {
	if !maps.Equal(got, m.want) {
		m.t.Fatalf("%s has missing or old values: %d keys, want %d", source, len(got), len(m.want))
	}
}
