package pebbledb

import (
	"encoding/binary"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// Counts is the value of a key that is written with Merge, which adds to it without a read.
type Counts [2]uint64

// Append appends the encoding of c: two varints.
func (c Counts) Append(dst []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, c[0]), c[1])
}

// Add adds a sequence of encoded Counts to c.
func (c *Counts) Add(encoded []byte) error {
	r := wire.NewReader(encoded)
	for len(r.Rest()) > 0 {
		c[0] += r.Uvarint()
		c[1] += r.Uvarint()
	}
	return r.Err()
}

// countMerger sums Counts. It has the name of Pebble's default merger, because Pebble does not
// open a database that was created under another name. The two are interchangeable: the default
// concatenates the operands, and Add sums a concatenation.
var countMerger = &pebble.Merger{
	Name: pebble.DefaultMerger.Name,
	Merge: func(_, value []byte) (pebble.ValueMerger, error) {
		sum := new(countSum)
		return sum, sum.Add(value)
	},
}

// A countSum is a merge in progress.
type countSum struct{ Counts }

func (s *countSum) MergeNewer(value []byte) error { return s.Add(value) }
func (s *countSum) MergeOlder(value []byte) error { return s.Add(value) }

func (s *countSum) Finish(bool) ([]byte, io.Closer, error) { return s.Append(nil), nil, nil }
