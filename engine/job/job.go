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
	"github.com/harepost/harepost/engine/internal/amend"
	"github.com/harepost/harepost/engine/wire"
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
	Filter        delivery.Filter
	RatePerSecond int // deliveries per second; 0 for no limit
	Status        Status
	Matched       int64       // deliveries that matched at the start; -1 while being counted
	Done          int64       // deliveries that the job changed
	Skipped       int64       // deliveries that had changed before the job reached them
	After         delivery.ID // the cursor; zero at the start. For Expunge, the first id to spare
	CreatedAt     time.Time
	UpdatedAt     time.Time

	// Change is set for that kind, without the values of its headers. It is shared and read-only.
	Change *amend.Change

	// Only a job of messages has these.
	Messages  *fanout.Selection // takes the place of Filter; shared and read-only
	Queued    bool              // it waits for an earlier job of its endpoint; not stored
	Throttled bool              // it waits for its customer's budget; not stored
	Error     string            // why the server canceled it
}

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

const (
	version         = 1
	orderedVersion  = 2 // adds the ordering key to the filter's strings
	extendedVersion = 3 // adds the fields of HasExtendedFilter at the end
	resendVersion   = 4 // has Messages and Error instead of the filter
	customerVersion = 5 // adds the fields of HasCustomerFilter to extendedVersion
	keyVersion      = 6 // adds Filter.KeyID to customerVersion; it needs protocol.Turns
)

// HasExtendedFilter reports whether the filter has a field that older releases lack. They
// refuse to decode such a job, and so never run it with a wider filter.
func (j *Job) HasExtendedFilter() bool {
	f := &j.Filter
	return f.Failed || f.TargetContains != "" || f.Destination != "" || f.Cause != "" || f.ResponseStatus != ""
}

// HasCustomerFilter is HasExtendedFilter for the fields that release 0.2.0 lacks.
func (j *Job) HasCustomerFilter() bool {
	f := &j.Filter
	return f.App != [20]byte{} || f.Endpoint != [20]byte{} || f.EventType != "" || !f.UpdatedSince.IsZero() || !f.FailedSince.IsZero() ||
		f.Queue != "" || f.ScheduleID != "" || f.CallbackOf != "" || f.KeyID != 0
}

// Append appends the encoding of j.
func (j *Job) Append(dst []byte) []byte {
	if dst = j.appendCommon(dst); j.Kind == Change { // older releases refuse the kind
		dst = wire.AppendBytes(dst, amend.Encode(*j.Change, j.Status == Running))
	}
	return dst
}

func (j *Job) appendCommon(dst []byte) []byte {
	f := &j.Filter
	strings := []string{f.TargetPrefix, f.Host, f.Label, f.IdempotencyKey}
	switch {
	case j.Kind.OfMessages():
		dst = append(dst, resendVersion)
	case f.KeyID != 0:
		dst, strings = append(dst, keyVersion), append(strings, f.OrderingKey)
	case j.HasCustomerFilter():
		dst, strings = append(dst, customerVersion), append(strings, f.OrderingKey)
	case j.HasExtendedFilter():
		dst, strings = append(dst, extendedVersion), append(strings, f.OrderingKey)
	case f.OrderingKey != "":
		dst, strings = append(dst, orderedVersion), append(strings, f.OrderingKey)
	default:
		dst = append(dst, version)
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(j.ID))
	dst = binary.BigEndian.AppendUint64(dst, uint64(j.Account))
	dst = append(dst, byte(j.Kind), byte(j.Status))
	dst = binary.AppendUvarint(dst, uint64(j.RatePerSecond))
	dst = binary.AppendVarint(dst, j.Matched)
	dst = binary.AppendVarint(dst, j.Done)
	dst = binary.AppendVarint(dst, j.Skipped)
	dst = append(dst, j.After[:]...)
	dst = binary.AppendVarint(dst, j.CreatedAt.UnixMilli())
	dst = binary.AppendVarint(dst, j.UpdatedAt.UnixMilli())
	if j.Kind.OfMessages() {
		return wire.AppendString(appendSelection(dst, j.Messages), j.Error)
	}
	dst = append(dst, byte(f.Status))
	dst = wire.AppendBool(dst, f.Dead)
	dst = wire.AppendBool(dst, f.Pending)
	for _, s := range strings {
		dst = wire.AppendString(dst, s)
	}
	dst = appendTime(appendTime(dst, f.Since), f.Until)
	if !j.HasExtendedFilter() && !j.HasCustomerFilter() {
		return dst
	}
	for _, s := range []string{f.TargetContains, f.Destination, f.Cause, f.ResponseStatus} {
		dst = wire.AppendString(dst, s)
	}
	if dst = wire.AppendBool(dst, f.Failed); !j.HasCustomerFilter() {
		return dst
	}
	dst = append(append(dst, f.App[:]...), f.Endpoint[:]...)
	for _, s := range []string{f.EventType, f.Queue, f.ScheduleID, f.CallbackOf} {
		dst = wire.AppendString(dst, s)
	}
	if dst = appendTime(appendTime(dst, f.UpdatedSince), f.FailedSince); f.KeyID == 0 {
		return dst
	}
	return binary.BigEndian.AppendUint64(dst, f.KeyID)
}

// Read decodes a job from r. Strings alias r's input.
func (j *Job) Read(r *wire.Reader) {
	if j.readCommon(r); j.Kind == Change {
		var err error
		if j.Change, err = amend.Decode(r.Bytes()); err != nil {
			r.Fail()
		}
	}
}

func (j *Job) readCommon(r *wire.Reader) {
	version := r.Byte()
	if version < 1 || version > keyVersion {
		r.Fail()
	}
	j.ID, j.Account = ID(r.Uint64()), account.ID(r.Uint64())
	j.Kind, j.Status = Kind(r.Byte()), Status(r.Byte())
	if !j.Kind.Valid() || j.Kind.OfMessages() != (version == resendVersion) || j.Status < Running || j.Status > Canceled {
		r.Fail()
	}
	j.RatePerSecond = r.Int(1 << 40)
	j.Matched, j.Done, j.Skipped = r.Varint(), r.Varint(), r.Varint()
	copy(j.After[:], r.Fixed(len(j.After)))
	j.CreatedAt, j.UpdatedAt = time.UnixMilli(r.Varint()).UTC(), time.UnixMilli(r.Varint()).UTC()
	if version == resendVersion {
		j.Messages, j.Error = readSelection(r), r.String()
		return
	}
	f := &j.Filter
	f.Status = delivery.Status(r.Byte())
	f.Dead, f.Pending = r.Bool(), r.Bool()
	f.TargetPrefix, f.Host, f.Label, f.IdempotencyKey = r.String(), r.String(), r.String(), r.String()
	if version >= orderedVersion {
		f.OrderingKey = r.String()
	}
	f.Since, f.Until = readTime(r), readTime(r)
	if version >= extendedVersion {
		f.TargetContains, f.Destination, f.Cause, f.ResponseStatus = r.String(), r.String(), r.String(), r.String()
		f.Failed = r.Bool()
	}
	if version >= customerVersion {
		copy(f.App[:], r.Fixed(len(f.App)))
		copy(f.Endpoint[:], r.Fixed(len(f.Endpoint)))
		f.EventType, f.Queue, f.ScheduleID, f.CallbackOf = r.String(), r.String(), r.String(), r.String()
		f.UpdatedSince, f.FailedSince = readTime(r), readTime(r)
	}
	if version == keyVersion {
		if f.KeyID = r.Uint64(); f.KeyID == 0 {
			r.Fail()
		}
	}
}

// appendTime appends a time that may be zero. It keeps nanoseconds, so a filter is stored exactly.
func appendTime(dst []byte, t time.Time) []byte {
	dst = wire.AppendBool(dst, !t.IsZero())
	if t.IsZero() {
		return dst
	}
	dst = binary.AppendVarint(dst, t.Unix())
	return binary.AppendUvarint(dst, uint64(t.Nanosecond()))
}

func readTime(r *wire.Reader) time.Time {
	if !r.Bool() {
		return time.Time{}
	}
	return time.Unix(r.Varint(), int64(r.Int(1e9-1))).UTC()
}
