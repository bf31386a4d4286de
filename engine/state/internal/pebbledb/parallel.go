package pebbledb

import (
	"bytes"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/state/internal/keys"
)

// inParallel calls read for the parts 0 to n-1 on all CPUs. It passes the results to use in order,
// on the caller's goroutine, while later parts are still being read. It stops at the first error,
// and returns only when no read is running.
func inParallel[T any](n int, read func(part int) (T, error), use func(part int, value T) error) error {
	type result struct {
		value T
		err   error
	}
	results := make([]chan result, n)
	for i := range results {
		results[i] = make(chan result, 1)
	}
	var next atomic.Int64
	var readers sync.WaitGroup
	defer readers.Wait()
	defer next.Store(int64(n))
	for range min(n, runtime.GOMAXPROCS(0)) {
		readers.Go(func() {
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				value, err := read(int(i))
				results[i] <- result{value, err}
			}
		})
	}
	for i := range results {
		r := <-results[i]
		if r.err != nil {
			return r.err
		}
		if err := use(i, r.value); err != nil {
			return err
		}
	}
	return nil
}

// FirstOfEachGroup calls fn, in ascending order, with the first key of each group of keys that
// share their first prefixBytes bytes. It covers the keys from the first of bounds up to the last,
// and reads the ranges between bounds in parallel. Bounds must ascend and must not split a group.
func (db *DB) FirstOfEachGroup(bounds [][]byte, prefixBytes int, fn func(key []byte) error) error {
	snapshot := db.NewSnapshot()
	read := func(part int) (firsts [][]byte, err error) {
		it, err := snapshot.NewIter(&pebble.IterOptions{LowerBound: bounds[part], UpperBound: bounds[part+1]})
		if err != nil {
			return nil, err
		}
		for ok := it.First(); ok; {
			key := bytes.Clone(it.Key())
			firsts = append(firsts, key)
			ok = it.SeekGE(keys.Successor(key[:min(len(key), prefixBytes)]))
		}
		return firsts, it.Close()
	}
	err := inParallel(len(bounds)-1, read, func(_ int, firsts [][]byte) error {
		for _, key := range firsts {
			if err := fn(key); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, snapshot.Close())
}

// GetAll gives each CPU an equal part of the keys, within these bounds. A part has its own iterator,
// whose first seek costs more than the following ones.
const minKeysPerPart, maxKeysPerPart = 32, 512

// GetAll returns copies of the values of those wanted keys that exist. It sorts wanted, so that keys
// in the same block share one read of it, and reads on all CPUs.
func (db *DB) GetAll(wanted [][]byte) (map[string][]byte, error) {
	slices.SortFunc(wanted, bytes.Compare)
	keysPerPart := min(max(len(wanted)/runtime.GOMAXPROCS(0)+1, minKeysPerPart), maxKeysPerPart)
	parts := slices.Collect(slices.Chunk(wanted, keysPerPart))
	found := make(map[string][]byte, len(wanted))
	read := func(part int) ([][]byte, error) { return db.getSorted(parts[part]) }
	err := inParallel(len(parts), read, func(part int, values [][]byte) error {
		for i, value := range values {
			if value != nil {
				found[string(parts[part][i])] = value
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// getSorted returns a copy of each key's value, or nil for a missing key.
func (db *DB) getSorted(wanted [][]byte) ([][]byte, error) {
	for _, key := range wanted {
		db.drainFor(key)
	}
	it, err := db.pebble.NewIter(nil)
	if err != nil {
		return nil, err
	}
	values := make([][]byte, len(wanted))
	for i, key := range wanted {
		if it.SeekPrefixGE(key) {
			values[i] = append([]byte{}, it.Value()...)
		}
		if it.Error() != nil { // the next seek would clear the error
			break
		}
	}
	return values, it.Close()
}
