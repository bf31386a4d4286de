package state

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/history"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// Sizes estimates how many bytes each kind of data takes in the state's tables. It omits what is not flushed.
type Sizes struct {
	Finished int64 // delivered and canceled deliveries without Bodies, and the index of keys
	Bodies   int64 // those of their bodies that are stored separately
	Dead     int64
	Pending  int64
	Messages int64                   // with their attempts and indexes, without Payloads
	Payloads map[time.Duration]int64 // by the time for which their messages keep them
	Keys     int64                   // the hashes for duplicates that are not in that index

	// HistorySince is when the largest account's oldest history was accepted, or zero if there is none.
	HistorySince time.Time
}

// History returns the size of all that has ended, except the dead letters.
func (z *Sizes) History() int64 {
	sum := z.Finished + z.Bodies + z.Messages + z.Keys
	for _, n := range z.Payloads {
		sum += n
	}
	return sum
}

// MeasureSizes returns the sizes. Its cost grows with the number of accounts.
func (s *State) MeasureSizes() (Sizes, error) {
	m := sizer{state: s, Sizes: Sizes{Payloads: make(map[time.Duration]int64)}}
	m.add(&m.Keys, []byte{keys.SpaceIdempotency})
	m.add(&m.Finished, []byte{keys.SpaceKeyIndex})
	var largest account.ID
	var largestBytes int64
	for _, a := range s.dir.Accounts() {
		before := m.History()
		m.addAccount(a)
		if n := m.History() - before; n > largestBytes {
			largest, largestBytes = a, n
		}
	}
	if m.err == nil && largestBytes > 0 {
		m.HistorySince, m.err = s.historySince(largest)
	}
	if m.err != nil {
		return Sizes{}, fmt.Errorf("state: sizes: %w", m.err)
	}
	return m.Sizes, nil
}

// A sizer sums key ranges. After an error it does nothing.
type sizer struct {
	Sizes
	state *State
	err   error
}

func (m *sizer) add(sum *int64, prefix []byte) {
	if m.err == nil {
		var n int64
		n, m.err = m.state.diskBytesUnder(prefix)
		*sum += n
	}
}

func (m *sizer) addAccount(a account.ID) {
	in := func(space byte, rest ...byte) []byte { return append(keys.AppendAccount(nil, space, a), rest...) }
	rows := [...]*int64{keys.ClassPending: &m.Pending, keys.ClassDone: &m.Finished, keys.ClassDead: &m.Dead}
	for _, st := range delivery.Statuses {
		m.add(rows[keys.ClassOf(st)], in(keys.SpaceRow, byte(st)))
		m.add(rows[keys.ClassOf(st)], in(keys.SpaceLateRow, byte(st)))
	}
	for class, sum := range [...]*int64{keys.ClassPending: &m.Pending, keys.ClassDone: &m.Bodies, keys.ClassDead: &m.Dead} {
		m.add(sum, in(keys.SpaceBody, byte(class)))
		m.add(sum, in(keys.SpaceLateBody, byte(class)))
	}
	m.add(&m.Pending, in(keys.SpaceQueue))
	m.add(&m.Pending, in(keys.SpaceTurn))
	for _, space := range keys.HistorySpaces {
		if space != keys.SpacePayload && space != keys.SpaceRequest {
			m.add(&m.Messages, in(space))
		}
	}
	var ranges []history.PayloadRange
	if m.err == nil {
		ranges, m.err = history.NewReader(m.state.db).PayloadRanges(a)
	}
	for _, r := range ranges {
		sum := m.Payloads[r.Kept]
		m.add(&sum, r.Prefix)
		m.Payloads[r.Kept] = sum
	}
}

// diskBytesUnder estimates the disk size of the keys with a prefix. It measures from the first key, because an
// empty range would count a block of its neighbours, and dropped keys take space until they are compacted.
func (s *State) diskBytesUnder(prefix []byte) (int64, error) {
	end := keys.Successor(prefix)
	first, err := s.db.FirstKey(prefix, end)
	if err != nil || first == nil {
		return 0, err
	}
	n, err := s.db.EstimateDiskUsage(first, end)
	return int64(n), err
}

// historySince returns when an account's oldest message was accepted, or its oldest delivery that has arrived on time.
// A late delivery may be far older than the rest.
func (s *State) historySince(a account.ID) (since time.Time, _ error) {
	f := Finished{Oldest: lastID.UnixMilli()}
	if err := s.addHistory(&f, a); err != nil {
		return since, err
	}
	prefix := (&keys.Place{Account: a, Status: delivery.Delivered}).AppendRowPrefix(nil)
	first, err := s.db.FirstKey(prefix, keys.Successor(prefix))
	if p, ok := keys.ParseRow(first); ok {
		f.Oldest = min(f.Oldest, p.ID.UnixMilli())
	}
	if f.Oldest < lastID.UnixMilli() {
		since = time.UnixMilli(f.Oldest)
	}
	return since, err
}
