package stats

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// The bounds of a ranking.
const (
	MaxRanked    = 512           // subjects of a past hour
	maxCounters  = 4 * MaxRanked // subjects of the current hour
	maxPastHours = 2 * Buckets   // a wrong clock can add hours
)

// A Subject is an application or an endpoint.
type Subject struct {
	Account account.ID
	ID      fanout.ID
}

func (s *Subject) compare(o *Subject) int {
	return cmp.Or(cmp.Compare(s.Account, o.Account), bytes.Compare(s.ID[:], o.ID[:]))
}

// A ranking counts events by subject and hour, in bounded memory.
//
// A full hour drops the lower half of its counters, and a past hour keeps only its highest. A count
// is therefore never too high, and exact unless an hour has had more than MaxRanked subjects.
type ranking struct {
	hour     int64 // since 1970
	counters []counter
	index    map[Subject]int32 // into counters
	floor    int64             // the highest rank that this hour has dropped

	past []byte // see appendHour; replaced, never changed
}

// A counter counts a subject's events since it entered the current hour.
type counter struct {
	Subject
	count int64

	// missed is the most that the subject can have had before. It counts when counters are dropped, so
	// that a frequent subject overtakes those that began earlier (Metwally et al., "Space-Saving", 2005).
	missed int64
}

func (c *counter) rank() int64 { return c.count + c.missed }

// add counts an event. It allocates only when the hour changes, or has more subjects than any before.
func (r *ranking) add(s Subject, hour int64, trusted func() time.Time) {
	if hour != r.hour && hour != r.hour-1 { // the times in the log are not strictly in order
		r.moveTo(hour, hourOf(trusted().UnixMilli()))
	}
	if i, ok := r.index[s]; ok {
		r.counters[i].count++
		return
	}
	if len(r.counters) == maxCounters {
		r.dropLowerHalf()
	}
	r.insert(counter{s, 1, r.floor})
}

func (r *ranking) insert(c counter) {
	if r.index == nil {
		r.index = make(map[Subject]int32)
	}
	r.index[c.Subject] = int32(len(r.counters))
	r.counters = append(r.counters, c)
}

// dropLowerHalf drops the counters up to the median of a sample.
func (r *ranking) dropLowerHalf() {
	var sample [32]int64
	for i := range sample {
		sample[i] = r.counters[i*len(r.counters)/len(sample)].rank()
	}
	slices.Sort(sample[:])
	r.floor = max(r.floor, sample[len(sample)/2])
	all := r.counters
	r.counters = all[:0]
	clear(r.index)
	for _, c := range all {
		if c.rank() > r.floor {
			r.insert(c)
		}
	}
}

// moveTo begins an hour. It keeps the same past hours as series.moveTo.
func (r *ranking) moveTo(hour, trusted int64) {
	slices.SortFunc(r.counters, func(x, y counter) int { return cmp.Or(cmp.Compare(y.count, x.count), x.compare(&y.Subject)) })
	if len(r.counters) > MaxRanked {
		r.floor, r.counters = max(r.floor, r.counters[MaxRanked].count), r.counters[:MaxRanked]
	}
	var past []byte
	kept := 0
	for h := range rankedHours(append(r.appendHour(nil), r.past...)) {
		if len(h.counters) > 0 && (withinDay(h.hour, hour) || withinDay(h.hour, trusted)) && kept < maxPastHours {
			past, kept = codec.Append(past, &h, rankedHourFields), kept+1
		}
	}
	r.hour, r.floor, r.counters, r.past = hour, 0, r.counters[:0], bytes.Clone(past)
	clear(r.index)
}

// A rankedHour is one hour of a ranking, with its counters encoded.
type rankedHour struct {
	hour, floor int64
	counters    []byte // see counterFields
}

func rankedHourFields(c *codec.Coder, h *rankedHour) {
	c.Int64(&h.hour)
	c.Int64(&h.floor)
	c.SharedBytes(&h.counters)
}

func counterFields(c *codec.Coder, v *counter) {
	c.Uvarint((*uint64)(&v.Account))
	c.Fixed(v.ID[:])
	c.Int64(&v.count)
	c.Int64(&v.missed)
}

// currentHour returns the current hour, encoded like the past ones.
func (r *ranking) currentHour() rankedHour {
	h := rankedHour{hour: r.hour, floor: r.floor}
	for i := range r.counters {
		h.counters = codec.Append(h.counters, &r.counters[i], counterFields)
	}
	return h
}

// appendHour appends the current hour as a rankedHour.
func (r *ranking) appendHour(dst []byte) []byte {
	return codec.Append(dst, new(r.currentHour()), rankedHourFields)
}

// rankedHours iterates over encoded hours.
func rankedHours(encoded []byte) func(yield func(rankedHour) bool) {
	return func(yield func(rankedHour) bool) {
		for r := wire.NewReader(encoded); len(r.Rest()) > 0 && r.Err() == nil && yield(codec.Read(&r, rankedHourFields)); {
		}
	}
}

// each iterates over the hour's counters.
func (h *rankedHour) each(yield func(counter) bool) {
	for r := wire.NewReader(h.counters); len(r.Rest()) > 0; {
		if c := codec.Read(&r, counterFields); r.Err() != nil || !yield(c) {
			return
		}
	}
}

func rankingFields(c *codec.Coder, r *ranking) {
	current := r.currentHour()
	rankedHourFields(c, &current)
	c.Bytes(&r.past)
	if !c.Decoding() {
		return
	}
	r.hour, r.floor = current.hour, current.floor
	for counter := range current.each {
		if len(r.counters) < maxCounters {
			r.insert(counter)
		}
	}
}

// sumDay adds up the encoded hours that belong to the day which ends with an hour.
func sumDay(encoded []byte, last int64) (counts map[Subject]int64, exact bool) {
	counts, exact = make(map[Subject]int64), true
	for h := range rankedHours(encoded) {
		if h.hour <= last-Buckets || h.hour > last {
			continue
		}
		exact = exact && h.floor == 0
		for c := range h.each {
			counts[c.Subject] += c.count
		}
	}
	return counts, exact
}
