package fanout

import (
	"errors"
	"time"
)

// PollingURL stands for the URL of a polling endpoint, because client libraries require one. It is never called.
const PollingURL = "https://" + PollingHost + "/"

// PollingHost is the host of PollingURL.
const PollingHost = "polling.invalid"

// MaxConsumers bounds the consumers of one endpoint.
const MaxConsumers = 100

// The uid and the description of the endpoint that `harepost listen` creates.
const (
	ListenUID         = "listen"
	ListenDescription = "harepost listen"
)

// IsForListen reports whether an endpoint is the endpoint that `harepost listen` creates. A developer's
// tool must not affect the application, so message statuses, erasures and conditions do not wait for
// this endpoint's consumers.
func IsForListen(isPolling bool, uid, description string) bool {
	return isPolling && uid == ListenUID && description == ListenDescription
}

// Errors that the API translates.
var (
	ErrNoAttempts    = errors.New("a polling endpoint makes no attempts: to read messages again, move its consumer back with seek")
	ErrUnknownOffset = errors.New("belongs to no message of this endpoint, so nothing was confirmed: poll again. " +
		"Offsets end with their message's retention, and when the server is restored from a backup")
)

// A Position lies directly after a message of an endpoint. The zero value lies before all.
type Position struct {
	Offset uint64
	Number uint64 // how many messages the endpoint has had up to there
}

// OffsetsPerMilli relates offsets to time: an offset is at least its message's Unix time in these units.
const OffsetsPerMilli = 1024

// A Tail is the end of an endpoint's messages. It is zero before the first.
type Tail struct {
	Position
	Lineage   uint64 // in which the last message was accepted
	Inherited uint64 // the last offset of the lineage before

	// The payload with the shortest life, of those that have not expired. The times are in milliseconds.
	ShortOffset           uint64
	ShortMillis, ShortEnd int64
}

// Time returns about when the last message was accepted. It is never too early.
func (t *Tail) Time() time.Time { return time.UnixMilli(int64(t.Offset / OffsetsPerMilli)).UTC() }

// A Consumer is one reader of an endpoint.
type Consumer struct {
	App, Endpoint [20]byte
	Name          string
	Position      // it has confirmed everything up to here

	CreatedAt   time.Time
	ConfirmedAt time.Time // zero before its first commit

	Missed   uint64    // messages that retention has dropped before it read them
	MissedAt time.Time // when a poll last found such messages
}

// A Lag describes the messages after a position.
type Lag struct {
	Waiting uint64    // that are still stored
	Dropped uint64    // by retention
	Oldest  time.Time // when the first waiting message was accepted
	DropsAt time.Time // the earliest time at which retention may drop a waiting one
}

// IsAtRisk reports whether waiting messages have used up half of the time for which they are kept.
func (l *Lag) IsAtRisk(now time.Time) bool {
	return l.Waiting > 0 && now.After(l.Oldest.Add(l.DropsAt.Sub(l.Oldest)/2))
}

// A ConsumerStatus is a consumer with its lag.
type ConsumerStatus struct {
	Consumer
	Lag
}

// A PollQuery asks for the next messages of an endpoint.
type PollQuery struct {
	Consumer string // empty: the caller keeps the position
	Limit    int
	MaxBytes int // of a page's payloads; 0 for no limit

	// Iterator, if not nil, is the offset of an earlier page. A consumer confirms it first.
	Iterator *uint64

	// These are for a consumer.
	Lease  time.Duration // how long the page keeps the consumer's other polls empty, unless it is confirmed
	Latest bool          // a new consumer starts after the newest message

	// These are for a caller without a consumer.
	After              time.Time // where to start without an iterator
	EventType, Channel string
}

// A PollTooLargeError reports that the next message alone exceeds PollQuery.MaxBytes. The poll has had no
// effect on it.
type PollTooLargeError struct{ Bytes int }

func (e *PollTooLargeError) Error() string { return "the next message is larger than a page may be" }
