// Package job defines bulk operations on an account's deliveries, and their encoding.
package job

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log/slog"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/amend"
)

// ID identifies a job. Its text form is "job_" and 13 characters of lower-case
// base32.
type ID uint64

const idPrefix = "job_"

// String returns the text form of the id.
func (id ID) String() string { return account.FormatID(idPrefix, uint64(id)) }

// LogValue returns the text form of the id.
func (id ID) LogValue() slog.Value { return slog.StringValue(id.String()) }

// ParseID parses the text form of a job id.
func ParseID(s string) (ID, error) {
	v, err := account.ParseIDText(idPrefix, s)
	return ID(v), err
}

// NewID returns a random id.
func NewID() (ID, error) {
	var b [8]byte
	if _, err := rand.Read(b[:]); err != nil {
		return 0, fmt.Errorf("job: generate an id: %w", err)
	}
	return ID(max(binary.BigEndian.Uint64(b[:]), 1)), nil
}

// Kind is the operation that a job applies to each delivery. The numbers are part of the format.
type Kind uint8

// The kinds.
const (
	Replay  Kind = 1 // dead letters are tried again
	Cancel  Kind = 2 // pending deliveries are cancelled
	Purge   Kind = 3 // dead letters are removed
	Resend  Kind = 4 // messages get one more attempt at an endpoint; see Job.Messages
	Expunge Kind = 5 // the messages of an application lose their payloads and responses
	Change  Kind = 6 // pending deliveries are changed; see Job.Change
)

// String returns the name used in the API.
func (k Kind) String() string {
	switch k {
	case Replay:
		return "replay"
	case Cancel:
		return "cancel"
	case Purge:
		return "purge"
	case Resend:
		return "resend"
	case Expunge:
		return "expunge"
	case Change:
		return "change"
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

// Valid reports whether k is a known kind.
func (k Kind) Valid() bool { return k >= Replay && k <= Change }

// OfMessages reports whether a job of this kind visits messages instead of deliveries.
func (k Kind) OfMessages() bool { return k == Resend || k == Expunge }

// Status is the state of a job. The numbers are part of the format.
type Status uint8

// The statuses.
const (
	Running  Status = 1
	Done     Status = 2
	Canceled Status = 3

	// Counted marks the count of a dry run. It is stored like a job, but is none, and no list has it.
	Counted Status = 4
)

// String returns the name used in the API.
func (s Status) String() string {
	switch s {
	case Running:
		return "running"
	case Done:
		return "done"
	case Canceled:
		return "canceled"
	}
	return fmt.Sprintf("Status(%d)", uint8(s))
}

// A Job is one bulk operation. It visits each delivery that matches its filter and was accepted
// before the job began, once. A replay and a job of messages go oldest first, any other newest first.
type Job struct {
	ID            ID
	Account       account.ID
	Kind          Kind
	Filter        delivery.Filter // in the state, its Payload is encoded, and may be encrypted
	RatePerSecond int             // deliveries per second; 0 for no limit
	Status        Status
	Matched       int64       // deliveries that its dry run counted, or that matched at the start; -1 while being counted
	Done          int64       // deliveries that the job changed
	Skipped       int64       // deliveries that had changed before the job reached them
	After         delivery.ID // the cursor; zero at the start. For Expunge, the first id to spare
	CreatedAt     time.Time
	UpdatedAt     time.Time

	// Request identifies the selection and the action of a job or a count that has an AsOf. It is never shown,
	// and needs protocol.Release0_12.
	Request uint64

	// Change is set for that kind, without the values of its headers. It is shared and read-only.
	Change *amend.Change

	// Attempts is set for a job that asks for attempts, on the leader that has made it. It is not stored.
	Attempts *Attempts

	// Only a job of messages has these.
	Messages  *fanout.Selection // takes the place of Filter; shared and read-only
	Queued    bool              // it waits for an earlier job of its endpoint; not stored
	Throttled bool              // it waits for its customer's budget; not stored
	Error     string            // why the server canceled it
}

// Attempts counts the results of the attempts that a job has asked for, for its first 1,000 deliveries.
type Attempts struct{ Delivered, Failed, Waiting int }

// DeletesQueue reports whether the job cancels the deliveries of Filter.Queue until that is empty, and
// then deletes it. No other cancellation has a period without both ends, so this needs no stored
// field, and release 0.3.0 runs the job as a cancellation.
func (j *Job) DeletesQueue() bool {
	return j.Kind == Cancel && j.Filter.Queue != "" && j.Filter.Since.IsZero() && j.Filter.Until.IsZero()
}

// Remaining estimates how many matching deliveries the job has not visited.
func (j *Job) Remaining() int64 {
	if j.Status == Done {
		return 0
	}
	return max(j.Matched-j.Done-j.Skipped, 0)
}
