package source

import (
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/internal/phrase"
)

// dropsShownFor is how long a condition reports dropped messages.
const dropsShownFor = 24 * time.Hour

// A mark is how far a stream was read. JetStream does not report what it drops, so a reader stores a
// mark, as JSON, and compares the stream with it.
type mark struct {
	Stream, Consumer int64 // their times of creation, in Unix milliseconds

	// Position is the last message that the consumer has passed, and Delivery its last delivery.
	Position, Delivery uint64
	// Settled is the last message with none unread before it. The unread ones are newer than SettledAt.
	Settled   uint64
	SettledAt int64 // in Unix seconds

	Drops drops
}

// drops are the messages that a stream has dropped unread, also while the server was down. They miss
// the deletion of a stream, and with a subject filter also max_msgs_per_subject and the purge of a work
// queue. Servers that share a consumer can count too many after NATS has crashed.
type drops struct {
	Certain, Possible uint64
	First, Last       time.Time // when they were noticed
}

// A progress is what a session knows of its own reading.
type progress struct {
	accepted  uint64 // the last message that had a receipt at its start
	settled   uint64 // the last message that it has acknowledged
	settledAt time.Time
	firstHeld uint64 // 0 if it holds none
	isShared  bool
}

// advance moves the mark to the present, and reports whether messages were dropped. s must be older than c.
func (m *mark) advance(s *jetstream.StreamInfo, c *jetstream.ConsumerInfo, p progress, now time.Time) (dropped bool) {
	removed := max(s.State.FirstSeq, 1) - 1
	isWhole := s.Config.Mirror == nil && (len(filtersOf(c)) == 0 || len(s.Config.Subjects) == 1 && c.Config.FilterSubject == s.Config.Subjects[0])
	if m.Stream != s.Created.UnixMilli() {
		*m = mark{Stream: s.Created.UnixMilli(), SettledAt: s.Created.Unix(), Drops: m.Drops}
		if c.Delivered.Consumer > 0 { // by another server, or by a release without marks
			m.Consumer, m.Position, m.Delivery, m.Settled = c.Created.UnixMilli(), c.Delivered.Stream, c.Delivered.Consumer, c.Delivered.Stream
		} else if s.State.Consumers > 1 { // the others may have read them
			m.Settled = removed
		}
	}
	isSame := m.Consumer == c.Created.UnixMilli() && c.Delivered.Consumer >= m.Delivery
	position := max(c.Delivered.Stream, removed, m.Position, p.accepted)

	// Without a filter, each message that the consumer passes takes a delivery, to whichever reader.
	var certain, possible uint64
	if passed, deliveries := position-m.Position, c.Delivered.Consumer-m.Delivery; isWhole && isSame && passed > deliveries {
		certain = min(passed-deliveries, position-p.accepted) // a crash of NATS can forget the deliveries of accepted ones
	}
	// A message can also go after its delivery, or have another subject. Then the limits must decide.
	if isWhole {
		m.Settled = max(m.Settled, p.settled)
	}
	if p.firstHeld > 0 {
		removed = min(removed, p.firstHeld-1)
	}
	if removed > m.Settled && !p.isShared && m.couldDrop(s, isSame, now) {
		possible = removed - m.Settled
	}

	m.Consumer, m.Position, m.Delivery = c.Created.UnixMilli(), position, c.Delivered.Consumer
	m.Settled, m.SettledAt = max(m.Settled, removed, p.settled), max(m.SettledAt, p.settledAt.Unix())
	if c.NumPending == 0 && c.NumAckPending == 0 {
		m.Settled, m.SettledAt = max(m.Settled, s.State.LastSeq), now.Unix()
	}
	if certain+possible == 0 {
		return false
	}
	if now.Sub(m.Drops.Last) > dropsShownFor {
		m.Drops = drops{First: now}
	}
	m.Drops = drops{m.Drops.Certain + certain, m.Drops.Possible + possible, m.Drops.First, now}
	return true
}

// couldDrop reports whether anything but an acknowledgement can have removed a message after the mark.
func (m *mark) couldDrop(s *jetstream.StreamInfo, isSameConsumer bool, now time.Time) bool {
	limits, later := &s.Config, int64(s.State.LastSeq-m.Settled)
	discardsOld := limits.Discard == jetstream.DiscardOld
	return limits.Retention == jetstream.LimitsPolicy && isSameConsumer ||
		limits.Retention == jetstream.InterestPolicy && !isSameConsumer ||
		limits.MaxAge > 0 && now.Sub(time.Unix(m.SettledAt, 0)) > limits.MaxAge ||
		limits.MaxMsgsPerSubject > 0 && !limits.DiscardNewPerSubject && later > limits.MaxMsgsPerSubject ||
		discardsOld && limits.MaxMsgs > 0 && later > limits.MaxMsgs ||
		discardsOld && limits.MaxBytes > 0 && int64(s.State.Bytes) > limits.MaxBytes/10*9
}

// describe returns the number of the messages, and the end of a sentence about the source.
func (d *drops) describe(stream string) (count int64, text string) {
	if count = int64(d.Certain); count > 0 {
		return count, fmt.Sprintf("has lost at least %s, which the stream %s has dropped unread", phrase.Plural(count, "message", "messages"), stream)
	}
	count = int64(d.Possible)
	return count, fmt.Sprintf("may have lost up to %s, which the stream %s has dropped before the source reached them", phrase.Plural(count, "message", "messages"), stream)
}

// waysToLose returns the settings with which a stream can lose unread messages, or "". It leaves out a
// single replica, and that NATS acknowledges before it syncs: every two minutes, or one in NATS 2.9.
func waysToLose(s *jetstream.StreamConfig) string {
	var ways []string
	add := func(has bool, format string, args ...any) {
		if has {
			ways = append(ways, fmt.Sprintf(format, args...))
		}
	}
	add(s.Storage == jetstream.MemoryStorage, "storage in memory")
	add(s.Retention == jetstream.InterestPolicy, "interest retention")
	add(s.MaxAge > 0, "max_age %v", s.MaxAge)
	add(s.MaxMsgs > 0 && s.Discard == jetstream.DiscardOld, "max_msgs %d with discard old", s.MaxMsgs)
	add(s.MaxBytes > 0 && s.Discard == jetstream.DiscardOld, "max_bytes %d with discard old", s.MaxBytes)
	add(s.MaxMsgsPerSubject > 0 && !s.DiscardNewPerSubject, "max_msgs_per_subject %d", s.MaxMsgsPerSubject)
	return strings.Join(ways, ", ")
}
