package state

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// maxExamined bounds the rows read for one page. A selective filter yields a short page and a
// cursor, so the time of a call does not grow with the account.
const maxExamined = 2000

// maxExaminedBytes ends a page earlier if its rows hold many failed responses. It applies after
// minExamined rows, so that a page of the API is always full without a filter.
const (
	maxExaminedBytes = 8 << 20
	minExamined      = 128
)

// List reads a page of an account's deliveries, newest first. It starts after the given id, or at
// the newest delivery if after is zero. It examines a bounded number of rows, so a filtered page
// may be short although more follow.
func (s *State) List(a account.ID, f *delivery.Filter, after delivery.ID, limit int) (delivery.Page, error) {
	l := lister{filter: f, limit: limit}
	l.bounds(after)
	// Read memory before taking the snapshot. A delivery that moves to Pebble in between then
	// appears in both, and is never missed.
	if f.Wants(delivery.Queued) {
		l.addYoung(&s.young, a)
	}
	snap := s.db.NewSnapshot()
	defer snap.Close()
	err := l.addStored(snap, a)
	if err == nil {
		err = l.run()
	}
	if err := errors.Join(err, l.close()); err != nil {
		return delivery.Page{}, fmt.Errorf("state: list: %w", err)
	}
	return l.page, nil
}

// lister merges sorted sources, the largest id first.
type lister struct {
	filter  *delivery.Filter
	limit   int
	lower   delivery.ID // inclusive
	upper   delivery.ID // exclusive
	sources []*source
	bytes   int // size of the stored rows examined
	page    delivery.Page
}

// A source iterates over deliveries of one status by descending id, in Pebble or in memory.
type source struct {
	status delivery.Status
	id     delivery.ID // the current delivery

	it    *pebble.Iterator // nil for in-memory deliveries
	young []delivery.Delivery
}

var lastID = delivery.MakeID(1<<64-1, 1<<64-1)

func (l *lister) bounds(after delivery.ID) {
	l.upper = lastID
	if !after.IsZero() {
		l.upper = after
	}
	if !l.filter.Until.IsZero() {
		if u := delivery.FirstID(l.filter.Until); compareIDs(u, l.upper) < 0 {
			l.upper = u
		}
	}
	if !l.filter.Since.IsZero() {
		l.lower = delivery.FirstID(l.filter.Since)
	}
}

// addYoung adds a copy of the account's newest in-memory deliveries as a source. It copies one more
// than maxExamined, so that run can detect that more follow.
func (l *lister) addYoung(young *youngSet, a account.ID) {
	var records []youngRecord
	young.mu.RLock()
	if list := young.lists[a]; list != nil {
		for y := list.last; y != nil && len(records) <= maxExamined && compareIDs(y.ID, l.lower) >= 0; y = y.prev {
			if compareIDs(y.ID, l.upper) < 0 {
				records = append(records, youngRecord{y.ID, y.Accept.Record})
			}
		}
	}
	young.mu.RUnlock()
	src := &source{status: delivery.Queued}
	for _, r := range records {
		w := delivery.Row{UpdatedAt: r.id.UnixMilli(), Record: r.record}
		d, err := delivery.View(delivery.Queued, &w)
		if err != nil {
			panic(fmt.Sprintf("state: in-memory delivery %s cannot be decoded: %v", r.id, err))
		}
		src.young = append(src.young, d)
	}
	if len(src.young) > 0 {
		src.id = src.young[0].ID
		l.sources = append(l.sources, src)
	}
}

type youngRecord struct {
	id     delivery.ID
	record []byte
}

func (l *lister) addStored(snap *pebble.Snapshot, a account.ID) error {
	for _, st := range delivery.Statuses {
		if !l.filter.Wants(st) {
			continue
		}
		if err := l.addRange(snap, keys.Place{Account: a, Status: st}); err != nil {
			return err
		}
		if !st.Final() {
			continue
		}
		days, err := lateDays(snap, a, st)
		if err != nil {
			return err
		}
		for _, day := range days {
			if err := l.addRange(snap, keys.Place{Account: a, Status: st, Late: true, Day: day}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *lister) addRange(snap *pebble.Snapshot, p keys.Place) error {
	prefix := p.AppendRowPrefix(nil)
	it, err := snap.NewIter(&pebble.IterOptions{
		LowerBound: append(bytes.Clone(prefix), l.lower[:]...),
		UpperBound: append(bytes.Clone(prefix), l.upper[:]...),
	})
	if err != nil {
		return err
	}
	src := &source{status: p.Status, it: it}
	if !src.loadID(it.Last()) {
		return errors.Join(it.Error(), it.Close())
	}
	l.sources = append(l.sources, src)
	return nil
}

// loadID reads the id at the iterator's position if ok is true, and returns ok.
func (s *source) loadID(ok bool) bool {
	if ok {
		key := s.it.Key()
		copy(s.id[:], key[len(key)-len(s.id):])
	}
	return ok
}

// next advances the source and reports whether it has another delivery.
func (s *source) next() bool {
	if s.it != nil {
		return s.loadID(s.it.Prev())
	}
	s.young = s.young[1:]
	if len(s.young) == 0 {
		return false
	}
	s.id = s.young[0].ID
	return true
}

// view decodes the current delivery of a source.
func (l *lister) view(s *source) (delivery.Delivery, error) {
	if s.it == nil {
		return s.young[0], nil
	}
	v, err := s.it.ValueAndErr()
	if err != nil {
		return delivery.Delivery{}, err
	}
	l.bytes += len(v)
	w, err := delivery.DecodeRow(bytes.Clone(v))
	if err != nil {
		return delivery.Delivery{}, fmt.Errorf("row of %s: %w", s.id, err)
	}
	return delivery.View(s.status, &w)
}

// run fills the page. It looks for one extra delivery to learn whether the page is the last.
func (l *lister) run() error {
	var last delivery.ID
	for examined := 0; len(l.sources) > 0; examined++ {
		if examined == maxExamined || examined >= minExamined && l.bytes > maxExaminedBytes {
			l.page.Next = last
			return nil
		}
		i := l.largest()
		src := l.sources[i]
		last = src.id
		d, err := l.view(src)
		if err != nil {
			return err
		}
		if l.filter.Match(&d) {
			if len(l.page.Deliveries) == l.limit {
				l.page.Next = l.page.Deliveries[l.limit-1].ID
				return nil
			}
			l.page.Deliveries = append(l.page.Deliveries, d)
		}
		if err := l.skip(last); err != nil {
			return err
		}
	}
	return nil
}

// largest returns the index of the source with the newest delivery. If that delivery is both in
// memory and in the snapshot, the snapshot wins.
func (l *lister) largest() int {
	best := 0
	for i, src := range l.sources[1:] {
		if c := compareIDs(src.id, l.sources[best].id); c > 0 || c == 0 && src.it != nil {
			best = i + 1
		}
	}
	return best
}

// skip advances every source that is positioned at id.
func (l *lister) skip(id delivery.ID) error {
	for i := 0; i < len(l.sources); {
		src := l.sources[i]
		if src.id != id || src.next() {
			i++
			continue
		}
		l.sources = append(l.sources[:i], l.sources[i+1:]...)
		if src.it != nil {
			if err := errors.Join(src.it.Error(), src.it.Close()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *lister) close() (err error) {
	for _, src := range l.sources {
		if src.it != nil {
			err = errors.Join(err, src.it.Close())
		}
	}
	return err
}

func compareIDs(a, b delivery.ID) int { return bytes.Compare(a[:], b[:]) }
