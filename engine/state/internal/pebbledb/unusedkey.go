package pebbledb

import (
	"bytes"
	"crypto/rand"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// unusedKeyPadding is the number of bytes that bring an unused key closer to a row than its neighbour is.
const unusedKeyPadding = 32

// unusedKeyAfter returns a key just after key. Its end is random, so no row has it.
func unusedKeyAfter(key []byte) []byte {
	return slices.Concat(key, make([]byte, unusedKeyPadding), []byte(rand.Text()))
}

// unusedKeyBefore is like unusedKeyAfter for the other side.
func unusedKeyBefore(key []byte) []byte {
	before := bytes.Clone(bytes.TrimRight(key, "\x00")) // not empty, because a key begins with a letter
	before[len(before)-1]--
	return slices.Concat(before, bytes.Repeat([]byte{0xff}, unusedKeyPadding), []byte(rand.Text()))
}

// hasOneKey reports whether a table is too narrow to contain an unused key.
func hasOneKey(t *pebble.SSTableInfo) bool {
	return bytes.Compare(t.Largest.UserKey, unusedKeyAfter(t.Smallest.UserKey)) < 0
}

// deleteUnused writes tombstones for unused keys. Unlike Write, it may run beside the applier: the
// tombstones hide nothing, so they may overtake the buffer.
func (db *DB) deleteUnused(keys ...[]byte) error {
	b := db.NewBatch()
	defer b.Close()
	for _, key := range keys {
		if err := b.Delete(key, nil); err != nil {
			return err
		}
	}
	return db.commit(b)
}
