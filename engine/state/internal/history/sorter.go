package history

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// A sorter collects small writes and adds them to a batch in key order. Pebble's memtable inserts a
// key without a search if it follows the previous one, but the keys of one attempt are far apart.
type sorter struct {
	data   []byte
	writes []write
}

// A write has its key at data[key:value] and its value at data[value:end].
type write struct {
	key, value, end int
	deletes         bool
}

func (s *sorter) set(key, value []byte) {
	start := len(s.data)
	s.data = append(append(s.data, key...), value...)
	s.writes = append(s.writes, write{key: start, value: start + len(key), end: len(s.data)})
}

func (s *sorter) delete(key []byte) {
	s.set(key, nil)
	s.writes[len(s.writes)-1].deletes = true
}

// flush moves the writes to b. Those of one key keep their order.
func (s *sorter) flush(b *pebble.Batch) (err error) {
	slices.SortFunc(s.writes, func(x, y write) int {
		return cmp.Or(bytes.Compare(s.data[x.key:x.value], s.data[y.key:y.value]), x.key-y.key)
	})
	for _, w := range s.writes {
		if key := s.data[w.key:w.value]; w.deletes {
			err = b.Delete(key, nil)
		} else {
			err = b.Set(key, s.data[w.value:w.end], nil)
		}
		if err != nil {
			return err
		}
	}
	s.data, s.writes = s.data[:0], s.writes[:0]
	return nil
}
