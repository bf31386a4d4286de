package pebbledb

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// A writeSet collects the writes of many batches, and sorts them into one. Only mayHave is safe for
// concurrent use.
type writeSet struct {
	data    []byte       // the writes in order of arrival, encoded as in a batch
	bySpace [256][]write // by the first byte of the key
	bytes   int64        // see memTableBytes

	// filter has a bit for the hash of each key, and of each first byte. A full set has about
	// 15,000 keys.
	filter [filterBits / 64]atomic.Uint64
	bits   []uint32 // to clear
}

const filterBits = 1 << 19

// A write has its offset in writeSet.data in the low bits. While it is sorted, the others hold a
// part of its key.
type write uint64

const (
	offsetBits = 24
	offsetMask = 1<<offsetBits - 1
)

func filterBit(key []byte) uint32 { return uint32(xxhash.Sum64(key) % filterBits) }

// mayHave reports whether the set may have a write of the key with this filterBit.
func (s *writeSet) mayHave(bit uint32) bool { return s.filter[bit/64].Load()&(1<<(bit%64)) != 0 }

// isSortable reports whether a kind of write affects a single key.
func isSortable(kind pebble.InternalKeyKind) bool {
	return kind == pebble.InternalKeyKindSet || kind == pebble.InternalKeyKindMerge ||
		kind == pebble.InternalKeyKindDelete || kind == pebble.InternalKeyKindSingleDelete
}

// add copies a batch. Its writes must be sortable, have keys, and fit within offsetBits.
func (s *writeSet) add(b *pebble.Batch) {
	r := b.Reader()
	s.data = append(s.data, r...)
	s.bytes += memTableBytes(b)
	for len(r) > 0 {
		w := write(len(s.data) - len(r))
		_, key, _, _, _ := r.Next()
		if len(s.bySpace[key[0]]) == 0 {
			s.mark(key[:1])
		}
		s.bySpace[key[0]] = append(s.bySpace[key[0]], w)
		s.mark(key)
	}
}

func (s *writeSet) mark(key []byte) {
	bit := filterBit(key)
	s.filter[bit/64].Or(1 << (bit % 64))
	s.bits = append(s.bits, bit)
}

// reset empties the set. It keeps its memory, unless that is far more than keepBytes.
func (s *writeSet) reset(keepBytes int64) {
	for _, bit := range s.bits {
		s.filter[bit/64].Store(0)
	}
	for i := range s.bySpace {
		s.bySpace[i] = s.bySpace[i][:0]
	}
	s.data, s.bits, s.bytes = s.data[:0], s.bits[:0], 0
	if int64(cap(s.data)) > 2*keepBytes {
		s.data, s.bits, s.bySpace = nil, nil, [256][]write{}
	}
}

func (s *writeSet) read(w write) (kind pebble.InternalKeyKind, key, value []byte) {
	r := batchrepr.Reader(s.data[w&offsetMask:])
	kind, key, value, _, _ = r.Next()
	return kind, key, value
}

func (s *writeSet) key(w write) []byte {
	_, key, _ := batchrepr.DecodeStr(s.data[w&offsetMask+1:]) // after the kind
	return key
}

// sort orders writes by key, and the writes of one key by arrival. It compares five bytes of the
// keys at a time, as integers, which is several times faster than comparing keys. The order only
// saves time, so a few writes that agree in those bytes are left in order of arrival.
func (s *writeSet) sort(writes []write) {
	const minSorted = 8
	if len(writes) < minSorted {
		return
	}
	common := s.key(writes[0])
	for _, w := range writes[1:] {
		for key := s.key(w); !bytes.HasPrefix(key, common); {
			common = common[:len(common)-1]
		}
	}
	for i, w := range writes {
		var part [8]byte
		copy(part[:], s.key(w)[len(common):])
		writes[i] = write(binary.BigEndian.Uint64(part[:]))&^offsetMask | w&offsetMask
	}
	slices.Sort(writes)
	for rest := writes; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n]>>offsetBits == rest[0]>>offsetBits {
			n++
		}
		if n < len(writes) {
			s.sort(rest[:n])
		}
		rest = rest[n:]
	}
}

// appendTo adds the writes to b in the order of sort.
func (s *writeSet) appendTo(b *pebble.Batch) error {
	for _, writes := range &s.bySpace {
		s.sort(writes)
		for len(writes) > 0 {
			n, err := s.appendFirst(b, writes)
			if err != nil {
				return err
			}
			writes = writes[n:]
		}
	}
	return nil
}

// appendFirst adds the first of writes to b. It combines it with those that follow with the same
// key and kind, and returns how many it has used.
func (s *writeSet) appendFirst(b *pebble.Batch, writes []write) (n int, err error) {
	kind, key, value := s.read(writes[0])
	var sum Counts
	var encoded [2 * binary.MaxVarintLen64]byte
	for n = 1; n < len(writes) && kind != pebble.InternalKeyKindSingleDelete; n++ {
		nextKind, nextKey, next := s.read(writes[n])
		if nextKind != kind || !bytes.Equal(nextKey, key) {
			break
		}
		if kind == pebble.InternalKeyKindMerge {
			if err := sum.Add(value); err != nil {
				return 0, err
			}
		}
		value = next
	}
	switch kind {
	case pebble.InternalKeyKindSet:
		return n, b.Set(key, value, nil)
	case pebble.InternalKeyKindDelete:
		return n, b.Delete(key, nil)
	case pebble.InternalKeyKindSingleDelete:
		return n, b.SingleDelete(key, nil)
	}
	if err := sum.Add(value); err != nil {
		return 0, err
	}
	return n, b.Merge(key, sum.Append(encoded[:0]), nil)
}
