package jobs

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
)

// A walk is the direction in which a bulk operation visits deliveries. Replays go oldest first, which
// keeps their order. Others go newest first, so that a cancellation starts no waiting delivery, and a
// change reaches the waiting deliveries before it replays the dead letter that blocks them.
type walk struct{ oldestFirst bool }

// oldestFirstBit marks the cursor of a walk that goes oldest first. To release 0.3.0, which goes only
// newest first, such a cursor is an id of the far future. It thus starts again, and misses nothing.
const oldestFirstBit = 0x80

// walkFrom returns the walk that continues after a cursor, or starts if that is zero. A replay that
// release 0.3.0 has begun keeps its direction.
func walkFrom(cursor delivery.ID, replays bool) walk {
	return walk{replays && (cursor.IsZero() || cursor[0]&oldestFirstBit != 0)}
}

// flip converts an id to the cursor after it, and back. Zero stays zero.
func (w walk) flip(id delivery.ID) delivery.ID {
	if w.oldestFirst && !id.IsZero() {
		id[0] ^= oldestFirstBit
	}
	return id
}

// page returns the deliveries after a cursor. Its Next is a cursor too.
func (s *Service) page(w walk, a account.ID, f *delivery.Filter, cursor delivery.ID, limit int) (page delivery.Page, err error) {
	err = s.core.Read(func(st *state.State) (err error) {
		list := st.List
		if w.oldestFirst {
			list = st.ListOldestFirst
		}
		page, err = list(a, f, w.flip(cursor), limit)
		return err
	})
	page.Next = w.flip(page.Next)
	return page, err
}
