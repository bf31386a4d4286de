package history

import (
	"encoding/binary"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// Stats counts an endpoint's attempts from since to until, both included. It reads a counter for
// each whole minute with attempts, and the index for the partial minutes at both ends.
//
// It also counts the messages of that time that wait at the endpoint, at the cost of an index entry
// each. Pass the endpoint's in-memory deliveries to With first.
func (r Reader) Stats(a account.ID, app, endpoint fanout.ID, since, until time.Time) (stats fanout.Stats, err error) {
	w := between(since, until)
	from, to := w.lower.UnixMilli(), w.upper.UnixMilli()
	wholeFrom := min((from+minuteMillis-1)/minuteMillis*minuteMillis, to)
	wholeTo := max(to/minuteMillis*minuteMillis, wholeFrom)
	list := hashOf(app, endpoint, "")
	var sum, withheld pebbledb.Counts
	err = r.read(a, func(v *view) {
		v.countEntries(&sum, &withheld, list, endpoint, from, wholeFrom)
		v.countMinutes(list.ofCanceled(), wholeFrom, wholeTo, func(int64) *pebbledb.Counts { return &withheld })
		v.countMinutes(list, wholeFrom, wholeTo, func(int64) *pebbledb.Counts { return &sum })
		v.countEntries(&sum, &withheld, list, endpoint, wholeTo, to)
		v.countWaiting(&stats, list, w, endpoint, r.inMemory)
	})
	stats.Success, stats.Fail, stats.Canceled = int64(sum[0]), int64(sum[attemptFailed]), int64(withheld[0])
	return stats, err
}

// Hours counts an endpoint's attempts in each of n hours. first must be a whole minute.
func (r Reader) Hours(a account.ID, app, endpoint fanout.ID, first time.Time, n int) ([]fanout.Stats, error) {
	const hourMillis = 60 * minuteMillis
	from, sums := first.UnixMilli(), make([]pebbledb.Counts, n)
	err := r.read(a, func(v *view) {
		v.countMinutes(hashOf(app, endpoint, ""), from, from+int64(n)*hourMillis, func(at int64) *pebbledb.Counts {
			return &sums[(at-from)/hourMillis]
		})
	})
	hours := make([]fanout.Stats, n)
	for i, sum := range sums {
		hours[i] = fanout.Stats{Success: int64(sum[0]), Fail: int64(sum[attemptFailed])}
	}
	return hours, err
}

// countEntries adds the attempts in [from, to), which lies within one minute.
func (v *view) countEntries(sum, withheld *pebbledb.Counts, list hash, endpoint fanout.ID, from, to int64) {
	if from >= to {
		return
	}
	s := search{space: keys.SpaceAttemptIndex, list: list, classes: anyClass}
	c := v.in(s.space)
	for prefix := range s.series(c, keys.DayOf(from)) {
		for key := range c.scan(withID(prefix, firstID(from)), withID(prefix, firstID(to)), true) {
			switch class := prefix[listEnd]; {
			case c.isUncounted():
			case class == canceledClass:
				withheld[0]++
			case class != attemptFailed || !v.isUnsent(c.idValue(), endpoint, lastID(key)):
				sum[class&attemptFailed]++
			}
		}
	}
}

// isUnsent reports whether an attempt stands for no request. In the index, it has the class of a failure without a response.
func (v *view) isUnsent(message delivery.ID, endpoint fanout.ID, id delivery.ID) bool {
	at, _ := v.attempt(withID(endpointPrefix(keys.SpaceAttempt, v.account, message, endpoint), id), true) // the response may be the error
	return at.isUnsent()
}

// countMinutes adds each counter in [from, to), which consists of whole minutes, to the sum for its time.
func (v *view) countMinutes(list hash, from, to int64, sumAt func(unixMilli int64) *pebbledb.Counts) {
	if from >= to {
		return
	}
	c := v.in(keys.SpaceCounter)
	for day := range c.days(keys.DayOf(from), keys.DayOf(to-1), true) {
		start := int64(day) * keys.DayMillis
		first := appendCounterKey(nil, v.account, list, max(from, start))
		last := appendCounterKey(nil, v.account, list, min(to, start+keys.DayMillis)-1)
		for key := range c.scan(first, keys.Successor(last), true) {
			v.check(key, sumAt(start+int64(binary.BigEndian.Uint16(key[listEnd:]))*minuteMillis).Add(c.value()))
		}
	}
}
