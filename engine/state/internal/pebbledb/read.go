package pebbledb

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// GetCopy returns a copy of a key's value.
func (db *DB) GetCopy(key []byte) ([]byte, error) {
	v, closer, err := db.Get(key)
	if err != nil {
		return nil, err
	}
	own := bytes.Clone(v)
	return own, closer.Close()
}

// GetFrom is like GetCopy for a snapshot or any other reader.
func GetFrom(r pebble.Reader, key []byte) ([]byte, error) {
	v, closer, err := r.Get(key)
	if err != nil {
		return nil, err
	}
	own := append([]byte(nil), v...)
	return own, closer.Close()
}

// Has reports whether a key exists.
func (db *DB) Has(key []byte) (bool, error) {
	_, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, closer.Close()
}

// Scan calls fn with every key and value in [lower, upper).
func (db *DB) Scan(lower, upper []byte, fn func(key, value []byte) error) error {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err == nil {
			err = fn(it.Key(), v)
		}
		if err != nil {
			return errors.Join(err, it.Close())
		}
	}
	return it.Close()
}

// FirstKey returns the first key in [lower, upper), or nil.
func (db *DB) FirstKey(lower, upper []byte) ([]byte, error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return nil, err
	}
	var key []byte
	if it.First() {
		key = bytes.Clone(it.Key())
	}
	return key, errors.Join(it.Error(), it.Close())
}

// FirstAndLastKey returns the first and the last key in [lower, upper), or nil if it is empty.
func (db *DB) FirstAndLastKey(lower, upper []byte) (first, last []byte, err error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return nil, nil, err
	}
	if it.First() {
		first = bytes.Clone(it.Key())
		if it.Last() {
			last = bytes.Clone(it.Key())
		}
	}
	return first, last, errors.Join(it.Error(), it.Close())
}
