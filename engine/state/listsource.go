package state

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/command"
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

	lower  delivery.ID
	it     *pebble.Iterator // opened on first use, which most ranges of a list of all accounts never get
	bodies *pebble.Iterator // opened on first use
}

type inMemoryRecord struct {
	id           delivery.ID
	record, body []byte
	message      *command.Message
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

// close returns the first errors of the iterators.
func (s *source) close() (err error) {
	if s.it != nil {
		err, s.it = s.it.Close(), nil
	}
	if s.bodies != nil {
		err, s.bodies = errors.Join(err, s.bodies.Close()), nil
	}
	return err
}

// lacks reports whether the current delivery is a row that does not contain mark, and the row's size.
// That takes a fraction of the time of decoding. It leaves all errors to stored.
func (s *source) lacks(mark []byte) (size int, _ bool) {
	if len(mark) == 0 || s.it == nil {
		return 0, false
	}
	v, _ := s.it.ValueAndErr()
	w, err := delivery.DecodeRow(v)
	return len(v), err == nil && !bytes.Contains(w.Record, mark)
}

// stored returns the current delivery, and the size of its stored row.
func (s *source) stored(snap *pebble.Snapshot) (f Stored, size int, err error) {
	f = Stored{Status: s.place.Status, place: s.place}
	if s.inMemory != nil {
		y := &s.inMemory[0]
		f.Row, f.message = delivery.Row{UpdatedAt: y.id.UnixMilli(), Record: y.record, HasBody: true, Body: y.body}, y.message
	} else if f.Row, size, err = s.row(snap); err != nil {
		err = fmt.Errorf("row of %s: %w", s.place.ID, err)
	}
	return f, size, err
}

// body returns the separately stored body of the current delivery, which is valid until the next call.
// Neighbouring bodies share a block, so an iterator is much faster than a lookup of each.
func (s *source) body(snap *pebble.Snapshot) (body []byte, isKept bool, err error) {
	if s.bodies == nil {
		if s.bodies, err = snap.NewIter(nil); err != nil {
			return nil, false, err
		}
	}
	key := s.place.AppendBody(nil)
	if !s.bodies.SeekGE(key) || !bytes.Equal(s.bodies.Key(), key) {
		return nil, false, s.bodies.Error()
	}
	body, err = s.bodies.ValueAndErr()
	return body, true, err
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
