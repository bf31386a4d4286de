package stats

import (
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
)

// A failure is the part of a delivery that says where its end as a dead letter was counted.
type failure struct {
	destination ReceiverKey
	app         fanout.ID // zero for a send
	minute      int64
}

// recount follows the changes of deliveries that an entry has made. The caller holds mu.
func (c *Collector) recount(e *state.Entry) {
	var revived map[failure]int64 // a job's step has hundreds with the same few values
	for _, change := range e.Effect.Recounts {
		rec := decodeRecord(change.Record)
		a, app := account.ID(rec.Account), fanout.ID(rec.Message.App)
		destination, ev := OfDestination(a, rec.Destination()), event{Attempted: state.Attempted{Account: a, At: change.At}, accepted: 1}
		switch {
		case rec.Message.Test:
		case change.Kind == state.Revived:
			if revived == nil {
				revived = make(map[failure]int64)
			}
			revived[failure{destination, app, minuteOf(change.At)}]++
		case change.Kind == state.Created:
			c.countAt(c.receiverOfApp(&ev, app), e.Index, &ev)
			c.countInSeries(c.seriesOf(Server), e.Index, &ev, false)
			c.countInSeries(c.seriesOf(a), e.Index, &ev, true)
			fallthrough
		default:
			c.countAt(c.receiverOf(destination, change.Record), e.Index, &ev)
		}
	}
	for f, n := range revived {
		c.uncount(f, n, e.Index)
	}
}

// uncount takes n dead letters out of the buckets that have counted them.
func (c *Collector) uncount(f failure, n int64, index uint64) {
	hour := f.minute / hourMinutes
	minutes := make([]int64, 0, maxLateMinutes+3)
	for late := range int64(maxLateMinutes + 1) { // see takesMinute
		minutes = append(minutes, f.minute+late)
	}
	for _, s := range [...]*series{c.series[Server], c.series[f.destination.Account]} {
		if s != nil && (c.caughtUp || index > s.loadedIndex) {
			s.index, c.dirty = index, true
			s.others = withoutFailures(s.others, &s.current, n, hour, hour-hour%blockHours)
			if m := s.minutes; m != nil {
				m.earlier = withoutFailures(m.earlier, &m.current, n, minutes...)
			}
		}
	}
	minutes = append(minutes, f.minute-f.minute%hourMinutes, f.minute-f.minute%blockMinutes)
	for _, r := range [...]*receiver{c.receivers.byKey[f.destination], c.receivers.byKey[OfApp(f.destination.Account, f.app)]} {
		if r != nil && (c.caughtUp || index > r.loadedIndex) {
			r.index, c.dirty = index, true
			c.receivers.setEarlier(r, withoutFailures(r.earlier, &r.current, n, minutes...))
		}
	}
}

// withoutFailures takes up to n failed deliveries from current and from the encoded buckets before it. It tries
// the slots in their order, and returns a new encoding.
func withoutFailures(encoded []byte, current *bucket, n int64, slots ...int64) []byte {
	buckets := slices.Collect(eachBucket(encoded, *current))
	for _, slot := range slots {
		for i := range buckets {
			if b := &buckets[i]; b.slot == slot {
				taken := min(n, b.failed)
				b.failed, n = b.failed-taken, n-taken
			}
		}
	}
	last, changed := len(buckets)-1, make([]byte, 0, cap(encoded))
	for i := range last {
		changed = buckets[i].append(changed)
	}
	*current = buckets[last]
	return changed
}
