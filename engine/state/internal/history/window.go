package history

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// maxSpan is the longest time that one page covers.
const maxSpan = 90 * 24 * time.Hour

// A Query asks for a page of an application's messages or attempts, newest first.
type Query struct {
	Account account.ID
	App     fanout.ID
	Filter  fanout.Filter
	Cursor  fanout.Cursor[fanout.ID]
	Now     time.Time
}

// A window is the ids in [lower, upper), and the direction in which to read them.
type window struct {
	lower, upper delivery.ID
	ascending    bool
}

// window returns the ids that the page may hold. They span maxSpan up to Before, else up to the
// cursor, else up to now. A cursor that goes back starts the span instead. With After alone, the
// page is the oldest one.
func (q *Query) window() window {
	f, c := &q.Filter, &q.Cursor
	from, _ := c.From.Short()
	w, end := window{upper: endOfTime}, q.Now
	switch {
	case c.From.IsZero():
		// Ids may be ahead of a clock that was set back, so now is not the upper bound.
		w.ascending = !f.After.IsZero() && f.Before.IsZero()
	case c.Back:
		end = from.Time().Add(maxSpan)
		w = window{nextID(from), ceilID(end), true}
	default:
		w.upper, end = from, from.Time()
	}
	if !f.Before.IsZero() {
		if end = f.Before; compareIDs(ceilID(end), w.upper) < 0 {
			w.upper = ceilID(end)
		}
	}
	for _, start := range [...]time.Time{f.After, end.Add(-maxSpan)} {
		if compareIDs(ceilID(start), w.lower) > 0 {
			w.lower = ceilID(start)
		}
	}
	return w
}

// Ascending reports whether the page is filled from its oldest item. A caller that shortens such a
// page must remove the newest items, or the following page would leave a gap.
func (q *Query) Ascending() bool { return q.window().ascending }

// ceilID returns the smallest id whose time is not before t.
func ceilID(t time.Time) delivery.ID { return delivery.FirstID(t.Add(time.Millisecond - 1)) }

// between returns the ascending window that includes the milliseconds of since and until.
func between(since, until time.Time) window {
	return window{delivery.FirstID(since), firstID(until.UnixMilli() + 1), true}
}

func (w *window) empty() bool { return compareIDs(w.lower, w.upper) >= 0 }

func (w *window) contains(id delivery.ID) bool {
	return compareIDs(w.lower, id) <= 0 && compareIDs(id, w.upper) < 0
}

// pass shrinks the window to the ids that are read after id.
func (w *window) pass(id delivery.ID) {
	if w.ascending {
		w.lower = nextID(id)
	} else {
		w.upper = id
	}
}

// end returns the time at which reading the window ends.
func (w *window) end(now time.Time) time.Time {
	switch {
	case !w.ascending:
		return w.lower.Time()
	case compareIDs(ceilID(now), w.upper) < 0:
		return now
	}
	return w.upper.Time()
}

// reach shrinks the window so that id is read first.
func (w *window) reach(id delivery.ID) {
	if w.ascending {
		w.lower = id
	} else {
		w.upper = nextID(id)
	}
}
