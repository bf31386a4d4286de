package engine

import (
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/chance"
	"github.com/harepost/harepost/engine/delivery"
)

// idSource generates ids that ascend within the process, even if the clock jitters.
//
// If the clock is set back by more than idsAhead, the ids follow it. An id is also the due time of
// the first attempt, which must not be delayed by the clock's error. The random half keeps such
// ids distinct from earlier ones.
type idSource struct{ last atomic.Uint64 }

// idsAhead is how far the time in an id may be ahead of the clock.
const idsAhead = time.Second

func (s *idSource) next(now time.Time) DeliveryID {
	want, limit := delivery.Sequence(now), delivery.Sequence(now.Add(idsAhead))
	for {
		last := s.last.Load()
		seq := max(want, last+1)
		if seq > limit {
			seq = want
		}
		if s.last.CompareAndSwap(last, seq) {
			return delivery.MakeID(seq, chance.Uint64())
		}
	}
}

// observe makes later ids larger than id.
func (s *idSource) observe(id DeliveryID) {
	if seq := id.Sequence(); seq > s.last.Load() {
		s.last.Store(seq)
	}
}
