package state

import (
	"bytes"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A source iterates by id over one range of rows, or over in-memory deliveries.
type source struct {
	place     keys.Place // of the current delivery
	ascending bool

	inMemory []inMemoryRecord // nil for rows

	// earlierDays marks a placeholder for the late rows of the days before place.Day. Their ids are all
	// below place.ID, so a list reads those days only when it gets that far.
	earlierDays bool

	lower delivery.ID
	it    *pebble.Iterator // opened on first use, which most ranges of a list of all accounts never get
}

type inMemoryRecord struct {
	id     delivery.ID
	record []byte
}

// moveInto moves to the first delivery within the bounds of l. If there is none, it closes the source.
func (s *source) moveInto(l *lister) (ok bool, err error) {
	if s.inMemory != nil {
		for ; len(s.inMemory) > 0; s.inMemory = s.inMemory[1:] {
			if s.place.ID = s.inMemory[0].id; l.contains(s.place.ID) {
				return true, nil
			}
		}
		return false, nil
	}
	isNew := s.it == nil
	if compareIDs(s.lower, l.upper) >= 0 {
		return false, s.close()
	} else if isNew {
		if err := s.open(l.snap); err != nil {
			return false, err
		}
	}
	switch {
	case s.ascending && isNew:
		ok = s.it.First() && l.contains(rowID(s.it))
	case s.ascending:
		ok = s.it.Next() && l.contains(rowID(s.it))
	case isNew || s.place.ID != l.upper:
		ok = s.it.SeekLT(s.key(l.upper))
	default:
		ok = s.it.Prev()
	}
	if !ok {
		return false, s.close()
	}
	s.place.ID = rowID(s.it)
	return true, nil
}

// rowID returns the id of the row at an iterator's position.
func rowID(it *pebble.Iterator) delivery.ID {
	key := it.Key()
	return delivery.ID(key[len(key)-len(delivery.ID{}):])
}

func (s *source) key(id delivery.ID) []byte { return append(s.place.AppendRowPrefix(nil), id[:]...) }

func (s *source) open(snap *pebble.Snapshot) (err error) {
	s.it, err = snap.NewIter(&pebble.IterOptions{LowerBound: s.key(s.lower), UpperBound: s.key(lastID)})
	return err
}

// close returns the first error of the iterator.
func (s *source) close() (err error) {
	if s.it != nil {
		err, s.it = s.it.Close(), nil
	}
	return err
}

// view decodes the current delivery, and returns the size of its stored row.
func (s *source) view(l *lister) (d delivery.Delivery, size int, err error) {
	var w delivery.Row
	if s.inMemory != nil {
		w = delivery.Row{UpdatedAt: s.place.ID.UnixMilli(), Record: s.inMemory[0].record}
	} else if w, size, err = s.row(l.snap); err != nil {
		return d, 0, fmt.Errorf("row of %s: %w", s.place.ID, err)
	}
	d, err = l.deleted.view(s.place.Status, &w)
	return d, size, err
}

func (s *source) row(snap *pebble.Snapshot) (w delivery.Row, size int, err error) {
	if s.it == nil {
		if err := s.open(snap); err != nil {
			return w, 0, err
		}
		if !s.it.SeekGE(s.key(s.place.ID)) { // the snapshot has the key
			return w, 0, s.it.Error()
		}
	}
	v, err := s.it.ValueAndErr()
	if err == nil {
		w, err = delivery.DecodeRow(bytes.Clone(v))
	}
	return w, len(v), err
}

// A sourceHeap has the source with the first delivery on top. If that delivery is both in memory
// and in the snapshot, the snapshot wins.
type sourceHeap []*source

func (h sourceHeap) Len() int      { return len(h) }
func (h sourceHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *sourceHeap) Push(x any)   { *h = append(*h, x.(*source)) }

func (h sourceHeap) Less(i, j int) bool {
	c := compareIDs(h[i].place.ID, h[j].place.ID)
	if h[i].ascending {
		c = -c
	}
	return c > 0 || c == 0 && h[i].inMemory == nil
}

func (h *sourceHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
