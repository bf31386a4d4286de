package history

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/internal/inbox"
)

// Cutoffs specify what a pass of retention drops. The times are in Unix milliseconds.
type Cutoffs struct {
	Before  int64 // earlier messages and attempts are dropped; a whole day costs least
	Expired int64 // payloads that expired earlier are dropped, unless a delivery is pending
	Arrived int64 // so are those of tracked messages that had arrived everywhere by then

	// EventIDs frees the space of each dropped message's eventId, at the cost of reading the
	// messages. Otherwise that happens when its period has passed.
	EventIDs bool

	// Remembered, if not 0, is the time from which an eventId stays in use although its message is
	// before the cutoff. Such a message keeps only its row. It requires EventIDs.
	Remembered int64
}

const (
	// rangesPerCommand is about how many deletions a command has, so that it applies quickly.
	rangesPerCommand = 2048

	// minRangeKeys is the minimum number of keys that share a range tombstone. Fewer are deleted
	// one by one, because a range tombstone slows reads more.
	minRangeKeys = 16
)

// PlanDrop finds an account's data to drop and passes it to commit in bounded commands, or in none
// if there is no such data. inMemory lists the messages of in-memory deliveries in order. The
// result estimates the disk size of the data.
func (r Reader) PlanDrop(a account.ID, c Cutoffs, inMemory []delivery.ID, commit func(*command.DropHistory) error) (diskBytes int64, err error) {
	err = r.read(a, func(v *view) {
		p := planner{pending: pending{v, inMemory}, cutoffs: c, before: firstID(c.Before), commit: commit}
		p.forgotten = firstID(min(c.Before, cmp.Or(c.Remembered, c.Before)))
		payloads := v.payloadPrefixes()
		// The indexes go first, so that lists need not skip over dropped messages.
		p.planIndexes()
		p.planPolled()
		p.planMessages(v.valuePrefixes(payloads))
		p.planRemembered(v.contentPrefixes(payloads))
		p.planExpired(payloads)
		p.planArrived(payloads)
		p.flush()
		diskBytes = p.diskBytes
	})
	return diskBytes, err
}

// payloadPrefixes returns a prefix for each period for which payloads or requests are kept.
func (v *view) payloadPrefixes() (prefixes [][]byte) {
	for _, space := range [...]byte{keys.SpacePayload, keys.SpaceRequest} {
		c := v.in(space)
		prefixes = slices.AppendSeq(prefixes, c.groups(c.prefix, keptEnd))
	}
	return prefixes
}

// valuePrefixes returns the prefixes under which a message's data follows its id.
func (v *view) valuePrefixes(payloads [][]byte) [][]byte {
	return append(v.contentPrefixes(payloads), keys.AppendAccount(nil, keys.SpaceMessage, v.account))
}

// contentPrefixes is valuePrefixes without the messages' rows.
func (v *view) contentPrefixes(payloads [][]byte) [][]byte {
	return append(slices.Clone(payloads),
		keys.AppendAccount(nil, keys.SpaceAttempt, v.account), keys.AppendAccount(nil, keys.SpaceResponse, v.account))
}

// A planner collects the deletions of one pass over one account.
type planner struct {
	pending
	cutoffs   Cutoffs
	before    delivery.ID
	forgotten delivery.ID // earlier eventIds are freed; at most before
	commit    func(*command.DropHistory) error

	ranges    []command.KeyRange // of the current drop
	drops     []command.Drop     // of the current command
	count     int                // ranges in drops
	diskBytes int64
}

// planIndexes drops whole days with one range. The cutoff's own day takes a range for each series.
func (p *planner) planIndexes() {
	day := dayOf(p.before)
	for _, space := range [...]byte{keys.SpaceMessageIndex, keys.SpaceAttemptIndex, keys.SpaceProgressIndex, keys.SpaceCounter} {
		c, partial := p.in(space), appendDay(nil, space, p.account, day)
		from := c.prefix
		if space == keys.SpaceProgressIndex {
			from = p.planDaysWithPending(day)
		}
		p.dropAlways(from, partial)
		if p.before.UnixMilli()%keys.DayMillis == 0 {
			continue
		}
		prefixBytes, cut := seriesEnd, p.before[:]
		if space == keys.SpaceCounter {
			prefixBytes, cut = listEnd, appendMinute(nil, p.before.UnixMilli())
		}
		for prefix := range c.groups(partial, prefixBytes) {
			if space != keys.SpaceProgressIndex || !listsPending(prefix) {
				p.dropAlways(prefix, slices.Concat(prefix, cut))
			}
		}
	}
	forgotten := p.forgotten.UnixMilli()
	if p.cutoffs.EventIDs { // the cutoff may be recent, and the keys of inboxes outlast their messages
		forgotten -= inbox.DuplicateWindow.Milliseconds()
	}
	for _, space := range EventIDSpaces {
		p.dropAlways(p.in(space.Letter).prefix, appendDay(nil, space.Letter, p.account, keys.DayOf(forgotten)/periodDays))
	}
}

// planDaysWithPending drops the index of endpoints' messages up to the last day before end that has
// a pending delivery, except for the entries of those deliveries. It returns the key at which it
// stopped.
func (p *planner) planDaysWithPending(end uint32) []byte {
	c, last := p.in(keys.SpaceProgressIndex), firstID(int64(end)*keys.DayMillis)
	from := c.prefix
	for id := p.firstPending(delivery.ID{}, last); id != last; {
		day := appendDay(nil, keys.SpaceProgressIndex, p.account, dayOf(id))
		p.dropAlways(from, day)
		for prefix := range c.groups(day, seriesEnd) {
			if !listsPending(prefix) {
				p.dropAlways(prefix, keys.Successor(prefix))
			}
		}
		from, id = keys.Successor(day), p.firstPending(firstID(int64(dayOf(id)+1)*keys.DayMillis), last)
	}
	return from
}

// listsPending reports whether a series of the index of endpoints' messages is of pending ones.
func listsPending(series []byte) bool { return class(series[listEnd]) <= sending }

// planMessages drops the runs of messages between those with pending deliveries.
func (p *planner) planMessages(prefixes [][]byte) {
	for from := (delivery.ID{}); compareIDs(from, p.forgotten) < 0 && p.err == nil; {
		from = p.skipPending(from, p.forgotten)
		to := p.firstPending(from, p.forgotten)
		if to == from {
			from = nextID(from) // a pending delivery whose message is not stored
			continue
		}
		if p.cutoffs.EventIDs {
			to = p.addEventIDs(from, to)
		}
		for _, prefix := range prefixes {
			p.add(withID(prefix, from), withID(prefix, to))
		}
		p.endDrop(from, to)
		from = to
	}
}

// addEventIDs adds the eventIds of the messages in [from, to), and returns the id at which it
// stopped. They share a drop with their messages, so no newer message can own them yet.
func (p *planner) addEventIDs(from, to delivery.ID) delivery.ID {
	if c, old := p.in(keys.SpaceEventID), p.in(keys.SpaceOldEventID); !c.find(c.prefix) && !old.find(old.prefix) {
		return to
	}
	c := p.in(keys.SpaceMessage)
	for key := range c.scan(withID(c.prefix, from), withID(c.prefix, to), true) {
		if len(p.ranges) == rangesPerCommand {
			return messageOf(key)
		}
		m, err := decodeMessage(p.account, messageOf(key), c.value())
		if p.check(key, err) && m.EventID != "" && !m.Received {
			p.ranges = append(p.ranges, command.KeyRange{Lower: m.appendEventIDKey(nil)})
		}
	}
	return to
}

// planRemembered is planMessages for the messages whose eventIds stay in use. It starts each run at
// a payload or an attempt, so that it does not read the rows that earlier passes have left.
func (p *planner) planRemembered(content [][]byte) {
	for from := p.forgotten; ; {
		if from = p.firstFinished(content, from, p.before); from == p.before {
			return
		}
		to := p.addRowsWithoutEventID(from, p.firstPending(from, p.before))
		for _, prefix := range content {
			p.add(withID(prefix, from), withID(prefix, to))
		}
		p.endDrop(from, to)
		from = to
	}
}

// addRowsWithoutEventID adds the rows of the messages in [from, to) that have no eventId, and
// returns the id at which it stopped.
func (p *planner) addRowsWithoutEventID(from, to delivery.ID) delivery.ID {
	c := p.in(keys.SpaceMessage)
	for len(p.ranges) < rangesPerCommand && compareIDs(from, to) < 0 {
		kept, empty := to, true
		for key := range c.scan(withID(c.prefix, from), withID(c.prefix, to), true) {
			m, err := decodeMessage(p.account, messageOf(key), c.value())
			if !p.check(key, err) || m.EventID != "" {
				kept = messageOf(key)
				break
			}
			empty = false
		}
		if !empty {
			p.add(withID(c.prefix, from), withID(c.prefix, kept))
		}
		if kept == to {
			return to
		}
		from = nextID(kept)
	}
	return from
}

// planExpired drops the runs of expired payloads between those with pending deliveries.
func (p *planner) planExpired(payloads [][]byte) {
	for _, prefix := range payloads {
		end := firstID(p.cutoffs.Expired - periodOf(prefix).millis())
		for from := (delivery.ID{}); ; {
			if from = p.firstFinished([][]byte{prefix}, from, end); from == end {
				break
			}
			to := p.firstPending(from, end)
			p.add(withID(prefix, from), withID(prefix, to))
			p.endDrop(from, to)
			from = to
		}
	}
}

// planArrived drops the runs of payloads whose messages have arrived everywhere. Each pass reads the
// attempts of the messages that have failed or were missed again.
func (p *planner) planArrived(payloads [][]byte) {
	end := firstID(p.cutoffs.Arrived)
	for _, prefix := range payloads {
		if periodOf(prefix)&trackedPeriod == 0 {
			continue
		}
		for from := p.before; ; {
			if from = p.firstFinished([][]byte{prefix}, from, end); from == end {
				break
			}
			to := p.firstPending(from, end)
			next := to
			for key := range p.in(prefix[0]).scan(withID(prefix, from), withID(prefix, to), true) {
				if id := delivery.ID(key[keptEnd:]); !p.arrivedBefore(id, end) {
					to, next = id, nextID(id)
					break
				}
			}
			if from != to {
				p.add(withID(prefix, from), withID(prefix, to))
				p.endDrop(from, to)
			}
			from = next
		}
	}
}

// arrivedBefore reports whether a message has a successful attempt before end at each endpoint that
// it has attempts at or was missed by. A delivery that ends without a request leaves a failed one.
// An endpoint whose filter or transformation has declined the message does not miss it.
func (v *view) arrivedBefore(id, end delivery.ID) bool {
	m, ok := v.message(id)
	arrived := make(map[fanout.ID]bool)
	for _, skip := range m.Skipped {
		if skip.Reason != fanout.SkippedUndecided { // such an endpoint has attempts if the message has passed
			arrived[skip.Endpoint] = skip.Reason == fanout.SkippedFiltered || v.isForListen(m.App, skip.Endpoint)
		}
	}
	c := v.in(keys.SpaceAttempt)
	for key := range c.under(withID(c.prefix, id)) {
		at := c.attempt()
		arrived[at.Endpoint] = arrived[at.Endpoint] || at.Status != fanout.Fail && compareIDs(lastID(key), end) < 0
	}
	for _, p := range m.Polled {
		arrived[p.Endpoint] = v.confirmed(m.App, p.Endpoint) >= p.Offset || v.isForListen(m.App, p.Endpoint)
	}
	for _, has := range arrived {
		ok = ok && has
	}
	return ok && v.err == nil
}

// add adds the keys in [lower, upper) to the current drop.
func (p *planner) add(lower, upper []byte) {
	c, start, size := p.in(lower[0]), len(p.ranges), 0
	for key := range c.scan(lower, upper, true) {
		p.ranges = append(p.ranges, command.KeyRange{Lower: bytes.Clone(key)})
		size += len(key) + len(c.value())
		if len(p.ranges)-start < minRangeKeys {
			continue
		}
		// Measure from the first key, because keys of earlier passes take space until compacted.
		n, err := p.reader.db.EstimateDiskUsage(p.ranges[start].Lower, upper)
		p.check(lower, err)
		p.ranges, size = append(p.ranges[:start], command.KeyRange{Lower: lower, Upper: upper}), int(n)
		break
	}
	p.diskBytes += int64(size)
}

// dropAlways drops the keys in [lower, upper), whatever deliveries are pending.
func (p *planner) dropAlways(lower, upper []byte) {
	p.add(lower, upper)
	p.endDrop(delivery.ID{}, delivery.ID{})
}

// endDrop completes the drop of the messages in [from, to).
func (p *planner) endDrop(from, to delivery.ID) {
	if len(p.ranges) == 0 {
		return
	}
	p.drops = append(p.drops, command.Drop{From: from, To: to, Ranges: p.ranges})
	p.count, p.ranges = p.count+len(p.ranges), nil
	if p.count >= rangesPerCommand {
		p.flush()
	}
}

// flush commits the current command. After a failed read it does not, since a hold may be missing.
func (p *planner) flush() {
	if len(p.drops) > 0 && p.err == nil {
		p.err = p.commit(&command.DropHistory{Account: p.account, Before: p.before, Drops: p.drops})
	}
	p.drops, p.count = nil, 0
}
