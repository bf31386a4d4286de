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
)

// Cutoffs specify which data one retention pass drops. The times are in Unix milliseconds.
type Cutoffs struct {
	// Before is the time before which messages and attempts are dropped. A cutoff at the start of a day
	// is the cheapest, because the indexes are keyed by day.
	Before int64

	// Expired drops the payloads that expired before this time, unless their message has a pending
	// delivery.
	Expired int64

	// Arrived drops the payloads of the messages that had been delivered to all their endpoints by this
	// time, unless a delivery is pending. It applies only to messages with Message.Tracked.
	Arrived int64

	// EventIDs also deletes the eventId key of each dropped message, which requires reading the
	// messages. Otherwise eventId keys are deleted only when their whole period is before the cutoff.
	EventIDs bool

	// Remembered, if not 0, is the start of the window for duplicate detection. A message from this
	// time on keeps its eventId reserved, even if the message is older than Before. Such a message
	// keeps only its row, and loses its payload and attempts. Remembered requires EventIDs.
	Remembered int64
}

const (
	// rangesPerCommand is the approximate maximum number of deletions in one command. The limit keeps
	// the command quick to apply.
	rangesPerCommand = 2048

	// minRangeKeys is the minimum number of keys that share a range tombstone. Fewer keys are deleted
	// individually, because a range tombstone slows reads more than a few point deletions do.
	minRangeKeys = 16
)

// PlanDrop finds the data of an account that the cutoffs drop. It passes the deletions to commit in
// commands of bounded size, and does not call commit if there is nothing to drop. inMemory lists, in
// ascending order, the ids of the messages that have in-memory deliveries. diskBytes estimates the size
// on disk of the dropped data.
func (r Reader) PlanDrop(a account.ID, c Cutoffs, inMemory []delivery.ID, commit func(*command.DropHistory) error) (diskBytes int64, err error) {
	err = r.read(a, func(v *view) {
		p := planner{pending: pending{v, inMemory}, cutoffs: c, before: firstID(c.Before), commit: commit}
		p.forgotten = firstID(min(c.Before, cmp.Or(c.Remembered, c.Before)))
		payloads := v.payloadPrefixes()
		// Drop the index entries first, so that lists need not skip entries of dropped messages.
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

// payloadPrefixes returns a key prefix for each retention period under which the account has payloads
// or transformed requests.
func (v *view) payloadPrefixes() (prefixes [][]byte) {
	for _, space := range [...]byte{keys.SpacePayload, keys.SpaceRequest} {
		c := v.in(space)
		prefixes = slices.AppendSeq(prefixes, c.groups(c.prefix, keptEnd))
	}
	return prefixes
}

// valuePrefixes returns the prefixes of all key ranges that hold data of messages: rows, payloads,
// transformed requests, attempts and responses. In each key, the message's id follows the prefix.
func (v *view) valuePrefixes(payloads [][]byte) [][]byte {
	return append(v.contentPrefixes(payloads), keys.AppendAccount(nil, keys.SpaceMessage, v.account))
}

// contentPrefixes is like valuePrefixes, but omits the prefix of the messages' rows.
func (v *view) contentPrefixes(payloads [][]byte) [][]byte {
	return append(slices.Clone(payloads),
		keys.AppendAccount(nil, keys.SpaceAttempt, v.account), keys.AppendAccount(nil, keys.SpaceResponse, v.account))
}

// A planner collects the deletions of one retention pass over one account. It groups key ranges into
// drops (see command.Drop), and drops into commands.
type planner struct {
	pending
	cutoffs   Cutoffs
	before    delivery.ID
	forgotten delivery.ID // messages before this id also lose their eventIds; never above before
	commit    func(*command.DropHistory) error

	ranges    []command.KeyRange // the key ranges of the drop that is being built
	drops     []command.Drop     // the finished drops of the command that is being built
	count     int                // the number of key ranges in drops
	diskBytes int64
}

// planIndexes drops the index entries before the cutoff, and the expired eventId keys. In each index,
// all whole days take one key range. The day of the cutoff takes one range for each series.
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
	// With EventIDs the cutoff may be recent, but an inbox needs its keys for duplicate detection even
	// after their messages are dropped.
	if p.cutoffs.EventIDs {
		forgotten -= fanout.DuplicateWindow.Milliseconds()
	}
	for _, space := range EventIDSpaces {
		p.dropAlways(p.in(space.Letter).prefix, appendDay(nil, space.Letter, p.account, keys.DayOf(forgotten)/periodDays))
	}
}

// planDaysWithPending drops the index of endpoints' messages, from its start through the last day
// before end that has a pending delivery. It keeps the index entries of pending deliveries. It returns
// the key at which it stopped.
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

// listsPending reports whether a series in the index of endpoints' messages lists messages whose
// delivery is pending.
func listsPending(series []byte) bool { return class(series[listEnd]) <= sending }

// planMessages drops all data of the messages before p.forgotten, except for the messages that have a
// pending delivery. Each run of consecutive finished messages becomes one drop.
func (p *planner) planMessages(prefixes [][]byte) {
	for from := (delivery.ID{}); p.err == nil; {
		if from = p.firstFinished(prefixes, from, p.forgotten); from == p.forgotten {
			return
		}
		to := p.firstPending(from, p.forgotten)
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

// addEventIDs adds the eventId keys of the messages in [from, to) to the current drop. It stops early
// if the drop is full, and returns the id at which it stopped. An eventId key is deleted in the same
// drop as its message, so no newer message can have reused the eventId before the deletion.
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

// planRemembered drops the data of the messages in [p.forgotten, p.before), which are past the cutoff
// but within the window for duplicate detection; see Cutoffs.Remembered. Unlike planMessages, it keeps
// the row of each message that has an eventId. Each run starts at a message that still has a payload or
// an attempt, so that the rows that earlier passes have kept are not read again.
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

// addRowsWithoutEventID adds the rows of the messages in [from, to) that have no eventId to the current
// drop. It stops early if the drop is full, and returns the id at which it stopped.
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

// planExpired drops the expired payloads, except for the payloads of messages that have a pending
// delivery. Each run of consecutive finished messages becomes one drop.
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

// planArrived drops the payloads of the messages that were delivered to all their endpoints before
// Cutoffs.Arrived. A message that has failed at an endpoint, or that an endpoint has missed, keeps its
// payload. So every later pass finds that payload, and reads the message's attempts again.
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

// arrivedBefore reports whether a message had reached all its endpoints before end. It requires a
// successful attempt before end at each endpoint that has attempts of the message, and at each endpoint
// that missed the message because the endpoint was disabled. A delivery that ends without a request is
// recorded as a failed or canceled attempt. If an endpoint's filter or transformation has declined the message,
// that endpoint needs no successful attempt.
func (v *view) arrivedBefore(id, end delivery.ID) bool {
	m, ok := v.message(id)
	arrived := make(map[fanout.ID]bool)
	for _, skip := range m.Skipped {
		// An endpoint with an undecided filter has attempts if the message has passed the filter.
		if skip.Reason != fanout.SkippedUndecided {
			arrived[skip.Endpoint] = skip.Reason == fanout.SkippedFiltered || v.isForListen(m.App, skip.Endpoint)
		}
	}
	c := v.in(keys.SpaceAttempt)
	for key := range c.under(withID(c.prefix, id)) {
		at := c.attempt()
		arrived[at.Endpoint] = arrived[at.Endpoint] || at.Status != fanout.Fail && !at.isWithdrawal() && compareIDs(lastID(key), end) < 0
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
		// Estimate the size from the first live key and not from lower, because the keys that earlier
		// passes have deleted take space until they are compacted.
		n, err := p.reader.db.EstimateDiskUsage(p.ranges[start].Lower, upper)
		p.check(lower, err)
		p.ranges, size = append(p.ranges[:start], command.KeyRange{Lower: lower, Upper: upper}), int(n)
		break
	}
	p.diskBytes += int64(size)
}

// dropAlways drops the keys in [lower, upper), even if their messages have pending deliveries.
func (p *planner) dropAlways(lower, upper []byte) {
	p.add(lower, upper)
	p.endDrop(delivery.ID{}, delivery.ID{})
}

// endDrop completes the current drop, which covers the messages in [from, to). It commits the command
// if the command is full.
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

// flush commits the current command. After a failed read it discards the command instead, because the
// planner may have missed a pending delivery, whose message must be kept.
func (p *planner) flush() {
	if len(p.drops) > 0 && p.err == nil {
		p.err = p.commit(&command.DropHistory{Account: p.account, Before: p.before, Drops: p.drops})
	}
	p.drops, p.count = nil, 0
}
