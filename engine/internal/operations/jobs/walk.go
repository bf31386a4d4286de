package jobs

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// A walk is the direction in which a bulk operation visits deliveries. Replays go oldest first, which
// keeps their order. Cancellations go newest first, so that they start no waiting delivery. For changes,
// see changePage.
type walk struct{ oldestFirst bool }

// oldestFirstBit marks the cursor of a walk that goes oldest first. To release 0.3.0, which goes only
// newest first, such a cursor is an id of the far future. It thus starts again, and misses nothing.
const oldestFirstBit = 0x80

// walkFrom returns the walk that continues after a cursor, or starts if that is zero. A walk that an
// older release has begun newest first keeps its direction.
func walkFrom(cursor delivery.ID, oldestFirst bool) walk {
	return walk{oldestFirst && (cursor.IsZero() || cursor[0]&oldestFirstBit != 0)}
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
	page, err = s.reader.ListWith(state.ListOptions{OldestFirst: w.oldestFirst}, a, f, w.flip(cursor), limit)
	page.Next = w.flip(page.Next)
	return page, err
}

// changePage returns the next page of a job that changes deliveries, and the walk that it belongs to.
//
// A change of the time alone goes oldest first, like a replay. Any other change walks twice. It visits
// the pending deliveries newest first, so that none gets its turn before it is changed. Then it visits
// the dead letters oldest first.
func (s *Service) changePage(j *job.Job, c *amend.Change, limit int) (page delivery.Page, w walk, err error) {
	f, err := s.openFilter(j)
	if err != nil {
		return page, w, err
	}
	w = walkFrom(j.After, !c.ChangesSend() || !j.After.IsZero())
	if c.ChangesSend() {
		f.Pending, f.Dead = !w.oldestFirst, w.oldestFirst
	}
	page, err = s.page(w, j.Account, &f, j.After, limit)
	if page.Next.IsZero() && c.Replay && !f.Dead {
		page.Next = delivery.ID{oldestFirstBit}
	}
	return page, w, err
}
