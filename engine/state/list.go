package state

import (
	"bytes"
	"container/heap"
	"errors"
	"fmt"
	"time"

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

// MaxSearchedBytes ends a page that searches bodies. The body that crosses it is still searched.
const MaxSearchedBytes = 8 << 20

// List reads a page of the deliveries of an account, or of account.All, newest first. It starts
// after the given id, or at the newest delivery if after is zero. It examines a bounded number of
// rows, so a filtered page may be short although more follow.
func (s *State) List(a account.ID, f *delivery.Filter, after delivery.ID, limit int) (delivery.Page, error) {
	return s.ListWith(ListOptions{}, a, f, after, limit)
}

// ListOptions change what a list does.
type ListOptions struct {
	OldestFirst bool // only for one account
	AsStored    bool // without the effect of [State.ShowAsCanceled]

	// Ended, unless it is zero, selects the deliveries that have ended in a period. It needs OldestFirst.
	Ended Period

	Into []delivery.Delivery // the page overwrites its array

	// Keep, if not nil, is a further filter. It spares the copies of the deliveries that the caller would drop.
	Keep func(delivery.Delivery) bool

	// MatchPayload applies Filter.Payload, which requires it, to a delivery that has passed the other
	// fields. The row of a send has its body, unless that was dropped.
	MatchPayload func(d *delivery.Delivery, f *Stored) (_ bool, searchedBytes int, _ error)
}

// A Period includes Since, and excludes Until.
type Period struct{ Since, Until time.Time }

// ListWith is List with options.
func (s *State) ListWith(o ListOptions, a account.ID, f *delivery.Filter, after delivery.ID, limit int) (delivery.Page, error) {
	switch {
	case o.OldestFirst && a == account.All:
		return delivery.Page{}, errors.New("state: a list of all accounts goes newest first")
	case f.Payload != "" && o.MatchPayload == nil:
		return delivery.Page{}, errors.New("state: this list cannot search payloads")
	}
	l := lister{filter: f, limit: limit, ascending: o.OldestFirst, keep: o.Keep, matchPayload: o.MatchPayload, ended: o.Ended}
	if !o.AsStored {
		l.deleted = s.deleted.load()
	}
	l.page.Deliveries = o.Into[:0]
	l.bounds(after)
	fill := l.scan
	if f.IdempotencyKey != "" {
		fill = l.listByKey
	}
	if err := fill(s, a); err != nil {
		return delivery.Page{}, fmt.Errorf("state: list: %w", err)
	}
	return l.page, nil
}

// lister merges sorted sources. Its bounds narrow as it passes deliveries.
type lister struct {
	ascending bool
	filter    *delivery.Filter
	limit     int
	lower     delivery.ID // inclusive
	upper     delivery.ID // exclusive

	ended     Period
	firstDone delivery.ID // the lowest id of a delivered or canceled row that has ended on time in that period

	keep         func(delivery.Delivery) bool
	matchPayload func(*delivery.Delivery, *Stored) (bool, int, error)

	deleted deletionTimes
	dir     *Directory
	snap    *pebble.Snapshot
	sources sourceHeap
	guide   *appGuide // nil if no index helps
	mark    []byte    // a row without it needs no decoding; empty with a guide, which must see each row

	examined int // rows, and other reads at their cost in rows
	bytes    int // size of the stored rows examined
	searched int // size of the bodies searched
	seeks    int // made to find the sources of all accounts
	page     delivery.Page

	// The arguments of matchPayload, which would otherwise be allocated for each row.
	current    delivery.Delivery
	currentRow Stored
}

// scan fills the page from the deliveries within the bounds.
func (l *lister) scan(s *State, a account.ID) (err error) {
	if compareIDs(l.lower, l.upper) >= 0 {
		return nil
	}
	if !l.ended.Since.IsZero() {
		if l.firstDone, err = s.firstEndingSince(a, l.ended.Since.UnixMilli()); err != nil {
			return err
		}
	}
	if !l.ascending {
		l.guide = s.guideFor(a, l.filter)
	}
	if l.guide == nil {
		l.mark = []byte(l.filter.Mark())
	}
	// Read memory before taking the snapshot. A delivery that moves to Pebble in between then
	// appears in both, and is never missed.
	if l.reads(delivery.Queued) {
		l.addInMemory(&s.inMemory, a)
	}
	l.dir, l.snap = s.dir, s.db.NewSnapshot()
	defer l.snap.Close()
	if a == account.All {
		err = errors.Join(l.addUnder([]byte{keys.SpaceRow}), l.addUnder([]byte{keys.SpaceLateRow}))
	} else {
		err = l.addAccount(a)
	}
	heap.Init(&l.sources)
	if err == nil {
		err = l.advance()
	}
	if err == nil {
		err = l.run()
	}
	for _, src := range l.sources {
		err = errors.Join(err, src.close())
	}
	return err
}

var lastID = delivery.MakeID(1<<64-1, 1<<64-1)

func (l *lister) bounds(after delivery.ID) {
	l.upper = lastID
	if !after.IsZero() {
		l.pass(after)
	}
	for _, until := range [...]time.Time{l.filter.Until, l.ended.Until} {
		if u := delivery.FirstID(until); !until.IsZero() && compareIDs(u, l.upper) < 0 {
			l.upper = u
		}
	}
	if since := delivery.FirstID(l.filter.Since); !l.filter.Since.IsZero() && compareIDs(since, l.lower) > 0 {
		l.lower = since
	}
}

// pass moves a bound beyond an id.
func (l *lister) pass(id delivery.ID) {
	if !l.ascending {
		l.upper = id
		return
	}
	for i := len(id) - 1; i >= 0 && id != lastID; i-- {
		id[i]++
		if id[i] != 0 {
			break
		}
	}
	l.lower = id
}

// reads reports whether the deliveries that are stored with a status can pass the filter.
func (l *lister) reads(st delivery.Status) bool {
	if !st.Final() && !l.ended.Until.IsZero() {
		return false
	}
	return l.filter.Wants(st) || !st.Final() && len(l.deleted) > 0 && l.filter.Wants(delivery.Canceled)
}

func (l *lister) contains(id delivery.ID) bool {
	return compareIDs(id, l.lower) >= 0 && compareIDs(id, l.upper) < 0
}

// lowerOf returns the smallest id that can pass the filter in the range of p, or lastID. The key of
// a finished delivery says roughly when it last changed.
func (l *lister) lowerOf(p *keys.Place) delivery.ID {
	accepted := delivery.FirstID(l.changedSince().Add(-keys.LateAfter))
	if keys.ClassOf(p.Status) == keys.ClassDone && compareIDs(l.firstDone, accepted) > 0 {
		accepted = l.firstDone
	}
	switch isAfterEnd := !l.ended.Until.IsZero() && p.Day > keys.DayOf(l.ended.Until.UnixMilli()); {
	case !l.reads(p.Status), p.Late && (p.Day < l.firstDay() || isAfterEnd):
		return lastID
	case p.Status.Final() && !p.Late && compareIDs(accepted, l.lower) > 0:
		return accepted
	}
	return l.lower
}

// changedSince returns the earliest last change that can pass the filter.
func (l *lister) changedSince() time.Time {
	return l.filter.ChangedSince(l.ended.Since)
}

// firstDay returns the first day whose late rows can be in the list.
func (l *lister) firstDay() uint32 {
	return keys.DayOf(max(l.changedSince().UnixMilli(), l.lower.UnixMilli()))
}

// addInMemory adds the first in-memory deliveries of each selected account as a source.
func (l *lister) addInMemory(inMemory *inMemorySet, a account.ID) {
	inMemory.mu.RLock()
	defer inMemory.mu.RUnlock()
	if a != account.All {
		l.addInMemoryList(inMemory.lists[a])
		return
	}
	for _, list := range inMemory.lists {
		l.addInMemoryList(list)
	}
}

// addInMemoryList copies one record more than maxExamined, so that run can detect that more follow.
// It leaves out those that the guide would skip, which must not use up that number.
func (l *lister) addInMemoryList(list *inMemoryList) {
	if list == nil {
		return
	}
	var records []inMemoryRecord
	y, next := list.last, func(y *InMemory) *InMemory { return y.prev }
	if l.ascending {
		y, next = list.first, func(y *InMemory) *InMemory { return y.next }
	}
	for ; y != nil && len(records) <= maxExamined && (l.ascending || compareIDs(y.ID, l.lower) >= 0); y = next(y) {
		if m := y.message; l.contains(y.ID) && (l.guide == nil || m != nil && l.guide.selects(m.App, m.EventType)) {
			records = append(records, inMemoryRecord{y.ID, y.Accept.Record, y.Accept.Body, y.message})
		}
	}
	if len(records) > 0 {
		l.sources = append(l.sources, &source{place: keys.Place{Status: delivery.Queued, ID: records[0].id}, inMemory: records, ascending: l.ascending})
	}
}

// addAccount adds a source for each of an account's ranges that has rows for the list.
func (l *lister) addAccount(a account.ID) error {
	for _, st := range delivery.Statuses {
		places := []keys.Place{{Account: a, Status: st}}
		switch {
		case !st.Final() || !l.filter.Wants(st):
		case l.ascending: // any day may have the oldest id
			days, err := lateDays(l.snap, a, st, l.firstDay())
			if err != nil {
				return err
			}
			for _, day := range days {
				places = append(places, keys.Place{Account: a, Status: st, Late: true, Day: day})
			}
		default:
			if err := l.addUnder(keys.LateRows(a, st)); err != nil {
				return err
			}
		}
		for _, p := range places {
			src := &source{place: p, lower: l.lowerOf(&p), ascending: l.ascending}
			if ok, err := src.moveInto(l); err != nil {
				return err
			} else if ok {
				l.sources = append(l.sources, src)
			}
		}
	}
	return nil
}

// addUnder is addRanges for the keys with a prefix.
func (l *lister) addUnder(prefix []byte) error { return l.addRanges(prefix, keys.Successor(prefix)) }

// addRanges adds a source for each range of rows between two keys, for a list that goes newest first.
// Of the late rows of an account and status it adds one day, and a placeholder for the earlier days.
//
// A single iterator passes the ranges that have rows, with one or two seeks for each. It reads no row,
// and an empty range costs nothing.
func (l *lister) addRanges(from, to []byte) error {
	it, err := l.snap.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	var target []byte
	for ok := it.Last(); ok; ok = it.SeekLT(target) {
		l.seeks++
		p, valid := keys.ParseRow(it.Key())
		if !valid {
			return errors.Join(fmt.Errorf("key %x: malformed", it.Key()), it.Close())
		}
		target = p.AppendRowPrefix(target[:0])
		switch lower := l.lowerOf(&p); {
		case lower == lastID, !l.dir.Has(p.Account): // a deleted account is swept in steps
		case compareIDs(p.ID, lower) < 0:
			continue
		case compareIDs(p.ID, l.upper) >= 0:
			target = append(target, l.upper[:]...)
			continue
		default:
			heap.Push(&l.sources, &source{place: p, lower: lower})
			if p.Late {
				p.ID = delivery.FirstID(time.UnixMilli(int64(p.Day) * keys.DayMillis))
				heap.Push(&l.sources, &source{place: p, earlierDays: true})
			}
		}
		if p.Late {
			target = keys.LateRows(p.Account, p.Status)
		}
	}
	return it.Close()
}

// run fills the page. It looks for one extra delivery to learn whether the page is the last.
func (l *lister) run() error {
	for last := (delivery.ID{}); len(l.sources) > 0; l.examined++ {
		if l.examined >= maxExamined || l.examined >= minExamined && l.bytes > maxExaminedBytes || l.searched > MaxSearchedBytes {
			l.page.Next = l.upper
			if l.ascending {
				l.page.Next = last
			}
			return nil
		}
		last = l.sources[0].place.ID
		l.pass(last)
		if isFull, err := l.examine(l.sources[0]); isFull || err != nil {
			return err
		}
		if err := l.advance(); err != nil {
			return err
		}
	}
	return nil
}

// examine adds the current delivery of a source to the page, if it matches and the page has space.
func (l *lister) examine(src *source) (isFull bool, err error) {
	if size, lacks := src.lacks(l.mark); lacks {
		l.bytes += size
		return false, nil
	}
	found, size, err := src.stored(l.snap)
	if err != nil {
		return false, err
	}
	l.bytes += size
	if !l.ended.Until.IsZero() && !l.hasEndedInPeriod(src.place.ID, &found) {
		return false, nil
	}
	d, err := l.deleted.view(found.Status, &found.Row)
	if err != nil {
		return false, err
	}
	if l.guide != nil && !l.guide.selects(d.Message.App, d.Message.EventType) {
		return false, l.guide.skip(l)
	}
	isMatch := l.filter.Match(&d) && (l.keep == nil || l.keep(d))
	if isMatch && l.filter.Payload != "" {
		l.current, l.currentRow = d, found
		isMatch, err = l.search(src, &l.current, &l.currentRow)
	}
	switch {
	case !isMatch || err != nil:
		return false, err
	case len(l.page.Deliveries) == l.limit:
		l.page.Next = l.page.Deliveries[l.limit-1].ID
		return true, nil
	}
	l.page.Deliveries = append(l.page.Deliveries, d)
	return false, nil
}

func (l *lister) hasEndedInPeriod(id delivery.ID, f *Stored) bool {
	end := EndOf(id, f.Row.UpdatedAt)
	return f.Status.Final() && end >= l.ended.Since.UnixMilli() && end < l.ended.Until.UnixMilli()
}

// search applies Filter.Payload.
func (l *lister) search(src *source, d *delivery.Delivery, found *Stored) (isMatch bool, err error) {
	if !found.Row.HasBody {
		if found.Row.Body, found.Row.HasBody, err = src.body(l.snap); err != nil {
			return false, fmt.Errorf("body of %s: %w", d.ID, err)
		}
	}
	isMatch, searchedBytes, err := l.matchPayload(d, found)
	l.searched += searchedBytes
	return isMatch, err
}

// seekCost is the time of a seek, in rows.
const seekCost = 3

// advance moves the sources until the one on top has a delivery within the bounds.
func (l *lister) advance() error {
	for len(l.sources) > 0 && (l.sources[0].earlierDays || !l.contains(l.sources[0].place.ID)) {
		if l.sources[0].earlierDays {
			p := heap.Pop(&l.sources).(*source).place
			if err := l.addRanges(keys.LateRows(p.Account, p.Status), p.AppendRowPrefix(nil)); err != nil {
				return err
			}
			continue
		}
		if !l.ascending && l.sources[0].place.ID != l.upper {
			l.examined += seekCost
		}
		switch ok, err := l.sources[0].moveInto(l); {
		case err != nil:
			return err
		case ok:
			heap.Fix(&l.sources, 0)
		default:
			heap.Pop(&l.sources)
		}
	}
	return nil
}

func compareIDs(a, b delivery.ID) int { return bytes.Compare(a[:], b[:]) }
