package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"sort"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A Lookup asks for the messages of an account that have one of some names as their eventId or as a
// tag, in any case and in any application.
type Lookup struct {
	Account account.ID
	Names   []string
	Limit   int // for each name, of the messages by eventId and of the ones by tag

	// Apps have a limit of their own, so that others cannot crowd out their messages. That needs the
	// name in its exact case.
	Apps []fanout.ID
}

// A Budget is the work that lookups may still do.
type Budget struct {
	Seeks    int // in the periods of eventIds, and for the messages that are found
	TagSeeks int // in the days of the index of messages
	Rows     int // of messages that release 0.2.0 wrote
	Exceeded bool
}

func (b *Budget) take(left *int) bool {
	*left--
	b.Exceeded = b.Exceeded || *left < 0
	return *left >= 0
}

// A Match is a message that a Lookup has found.
type Match struct {
	Message
	Name  int // the index in Lookup.Names
	ByTag bool
}

// LookUp returns the matches of q in no particular order, some of them repeatedly. It prefers the
// recent ones.
func (r Reader) LookUp(q *Lookup, b *Budget) (matches []Match, err error) {
	err = r.read(q.Account, func(v *view) {
		l := looker{view: v, query: q, budget: b}
		for i := range q.Names {
			l.findEventID(i)
			l.findTag(i)
		}
		l.scanOldMessages()
		matches = l.matches
	})
	return matches, err
}

// A looker runs a Lookup.
type looker struct {
	*view
	query   *Lookup
	budget  *Budget
	matches []Match
}

// add adds the messages that really have the name, since unrelated names can share a group.
func (l *looker) add(ids []delivery.ID, name int, byTag bool) {
	isName := func(s string) bool { return strings.EqualFold(s, l.query.Names[name]) }
	for _, id := range ids {
		if !l.budget.take(&l.budget.Seeks) {
			return
		}
		m, ok := l.message(id)
		hasTag := ok && byTag && slices.ContainsFunc(m.Tags, isName)
		hasEventID := ok && !byTag && isName(m.EventID)
		if hasTag || hasEventID {
			l.matches = append(l.matches, Match{m, name, byTag})
		}
	}
}

func (l *looker) findEventID(name int) {
	c, group := l.in(keys.SpaceEventID), groupOf(l.query.Names[name])
	var ids []delivery.ID
	for prefix := range l.daysWith(c, group[:], &l.budget.Seeks) {
		for range c.under(prefix) {
			if ids = append(ids, c.idValue()); len(ids) == l.query.Limit {
				break
			}
		}
		if len(ids) == l.query.Limit {
			break
		}
	}
	l.add(ids, name, false)
	for _, app := range l.query.Apps {
		m, err := l.reader.EventID(l.account, app, l.query.Names[name])
		if !errors.Is(err, fanout.ErrNotFound) && l.check(c.prefix, err) {
			l.matches = append(l.matches, Match{Message: m, Name: name})
		}
	}
}

func (l *looker) findTag(name int) {
	group := groupOf(l.query.Names[name])
	ids := l.newestUnder(group[:])
	l.add(ids, name, true)
	if len(ids) < l.query.Limit {
		return
	}
	for _, app := range l.query.Apps {
		list := tagList(app, fanout.ID{}, l.query.Names[name])
		l.add(l.newestUnder(list[:]), name, true)
	}
}

// newestUnder returns the newest messages in the lists that begin with start. Of a day with very
// many such lists, it reads only the first.
func (l *looker) newestUnder(start []byte) (ids []delivery.ID) {
	c, best := l.in(keys.SpaceMessageIndex), ranking{limit: l.query.Limit}
	for prefix := range l.daysWith(c, start, &l.budget.TagSeeks) {
		seriesLeft := 2 * best.limit // a pooled message is in two
		for series := range c.groups(prefix, seriesEnd) {
			for key := range c.scan(series, keys.Successor(series), false) {
				if !best.offer(hit{id: lastID(key)}) {
					break
				}
			}
			seriesLeft--
			if seriesLeft == 0 {
				break
			}
		}
		if len(best.hits) == best.limit {
			break
		}
	}
	for _, h := range best.hits {
		ids = append(ids, h.id)
	}
	return ids
}

// daysWith yields, for each day or period that has hashes beginning with start, the prefix of their
// keys. It goes back in time with one seek for each that has any keys. The loop's body may move c.
func (l *looker) daysWith(c *cursor, start []byte, seeks *int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for day := ^uint32(0); l.budget.take(seeks); {
			prefix := append(appendDay(nil, c.prefix[0], l.account, day), start...)
			if !c.last(c.prefix, keys.Successor(prefix)) {
				return
			}
			if landed := binary.BigEndian.Uint32(c.key()[accountEnd:]); landed < day {
				day = landed
			} else if bytes.HasPrefix(c.key(), prefix) && !yield(prefix) || day == 0 {
				return
			} else {
				day--
			}
		}
	}
}

// scanOldMessages finds the eventIds that release 0.2.0 wrote, whose keys are not grouped. It reads
// their messages from the newest back.
func (l *looker) scanOldMessages() {
	first, last := l.periodsOf(keys.SpaceOldEventID)
	if first > last {
		return
	}
	const periodMinutes = periodDays * keys.DayMillis / minuteMillis
	c := l.in(keys.SpaceMessage)
	keyAt := func(minute int) []byte { return withID(c.prefix, firstID(int64(minute)*minuteMillis)) }
	// The last period may end with any number of later messages, which a binary search skips.
	end := int(last) * periodMinutes
	end += sort.Search(periodMinutes, func(minute int) bool {
		return !c.first(keyAt(end+minute), nil) || len(c.value()) > 0 && c.value()[0]&messageTracked != 0
	})
	counts := make([]int, len(l.query.Names))
	for key := range c.scan(keyAt(int(first)*periodMinutes), keyAt(end+1), false) {
		m, err := decodeMessage(l.account, messageOf(key), c.value())
		if !l.check(key, err) || !l.budget.take(&l.budget.Rows) {
			return
		}
		for i, name := range l.query.Names {
			if !m.Tracked && len(name) == len(m.EventID) && counts[i] < l.query.Limit && strings.EqualFold(name, m.EventID) {
				own, _ := decodeMessage(l.account, m.ID, bytes.Clone(c.value()))
				l.matches, counts[i] = append(l.matches, Match{Message: own, Name: i}), counts[i]+1
			}
		}
	}
}
