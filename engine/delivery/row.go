package delivery

import (
	"encoding/binary"
	"slices"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

const (
	rowVersion        = 1
	retargetedVersion = 2 // adds RetargetedAt and RetargetedAgain to Amended; since protocol.Release0_12

	maxAttempts = 1 << 16
	maxRevision = 1 << 50
)

// The flags of a row.
const (
	rowBody     = 1 << iota // the body is inside
	rowReplayed             // Base and ReplayDue follow UpdatedAt, as varints
	rowOrdered              // then OrderNumber, as a varint
	rowResent               // then Resends: Waiting, Made, Due, their flags, and Plan
	rowArrived
	rowMoved // then MovedFrom and MovedTo, as varints
	rowCutShort
	rowAmended // then Amended: Edited, Timed and FirstURL
)

// The flags of Resends.
const (
	resendsHavePlan = 1 << iota
	resendsByCustomer
	resendsByChange // since protocol.Release0_7
	resendsFlagsEnd
)

// A Row is the stored form of a delivery: its record, its attempts and, if short, its body. The
// status is in the row's key. The parts stay encoded, so a change of status only copies them.
type Row struct {
	UpdatedAt int64  // Unix milliseconds
	Record    []byte // see AppendRecord
	Count     int    // attempts
	Attempts  []byte // Count attempts one after another, see AppendAttempt
	HasBody   bool   // the body is inside the row
	Body      []byte

	// Replayed means that the retry budget restarted after attempt Base, and that attempt Base+1 is
	// due at ReplayDue. A replayed delivery no longer expires.
	Replayed  bool
	Base      int
	ReplayDue int64 // Unix milliseconds

	// OrderNumber orders the deliveries of an ordering key or a named queue. It is 0 for others.
	OrderNumber uint64

	// An attempt that was planned for MovedFrom is due at MovedTo instead. Both are Unix
	// milliseconds, or 0. They do not apply once there are Resends, which have their own due time.
	MovedFrom, MovedTo int64

	Amended Amended

	Resends Resends
	Arrived bool // an earlier attempt of its message has succeeded, so the delivery ends as delivered

	// CutShort means that it is delivered because it was canceled after it had arrived. As with any
	// canceled delivery, an attempt may still be in flight.
	CutShort bool
}

// WasDelivered reports whether an attempt has succeeded. Malformed attempts have not.
func (w *Row) WasDelivered() bool {
	attempts, err := w.DecodeAttempts()
	return err == nil && slices.ContainsFunc(attempts, Attempt.Succeeded)
}

// Amended notes the changes that were requested for a delivery. They are numbered from 1, as its
// revisions. An attempt stores the revision that it has read, so its record shows whether a change
// has overtaken it.
type Amended struct {
	Edited int // the last revision that replaced the record, or 0
	Timed  int // the last revision that moved the next attempt, or 0

	FirstURL string // the target that was accepted; empty until that changes

	RetargetedAt    int64 // when the target last changed, in Unix milliseconds; 0 if that is not known
	RetargetedAgain bool  // the target before that change was not FirstURL
}

// Revision returns the number of the last change, or 0.
func (a *Amended) Revision() int { return max(a.Edited, a.Timed) }

// Resends is the state of a delivery's manual attempts. They are made immediately, are not retried,
// and do not count against the retry policy.
type Resends struct {
	Waiting int   // asked for, and not recorded yet
	Made    int   // recorded since Row.Base
	Due     int64 // of the delivery's next attempt of either kind, Unix milliseconds

	// HasPlan means that an ordinary attempt is due at Plan, unless a manual one succeeds.
	HasPlan bool
	Plan    int64

	ByCustomer bool // the application's customer asked for the last of them
	ByChange   bool // a change that keeps the retries asked for it, and no resend to this endpoint
}

// Any reports whether the delivery has been resent.
func (r *Resends) Any() bool { return r.Waiting > 0 || r.Made > 0 }

// IsChosen reports whether a person has asked for the next attempt of this message at this endpoint.
func (r *Resends) IsChosen() bool { return r.Waiting > 0 && !r.ByChange }

func (r *Resends) append(dst []byte) []byte {
	flags := byte(0)
	if r.HasPlan {
		flags = resendsHavePlan
	}
	if r.ByCustomer {
		flags |= resendsByCustomer
	}
	if r.ByChange {
		flags |= resendsByChange
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(r.Waiting)), uint64(r.Made))
	return binary.AppendVarint(append(binary.AppendVarint(dst, r.Due), flags), r.Plan)
}

func readResends(r *wire.Reader) Resends {
	rs := Resends{Waiting: r.Int(maxAttempts), Made: r.Int(maxAttempts), Due: r.Varint()}
	flags := r.Byte()
	if flags >= resendsFlagsEnd {
		r.Fail()
	}
	rs.HasPlan, rs.ByCustomer, rs.Plan = flags&resendsHavePlan != 0, flags&resendsByCustomer != 0, r.Varint()
	rs.ByChange = flags&resendsByChange != 0
	return rs
}

// AppendRow appends the encoding of w.
func AppendRow(dst []byte, w *Row) []byte {
	flags := byte(0)
	if w.HasBody {
		flags = rowBody
	}
	if w.Replayed {
		flags |= rowReplayed
	}
	if w.OrderNumber != 0 {
		flags |= rowOrdered
	}
	if w.Resends.Any() {
		flags |= rowResent
	}
	if w.Arrived {
		flags |= rowArrived
	}
	if w.MovedFrom != 0 {
		flags |= rowMoved
	}
	if w.CutShort {
		flags |= rowCutShort
	}
	if w.Amended.Revision() != 0 {
		flags |= rowAmended
	}
	dst = slices.Grow(dst, len(w.Record)+len(w.Attempts)+len(w.Body)+32)
	version := byte(rowVersion)
	if w.Amended.RetargetedAt != 0 {
		version = retargetedVersion
	}
	dst = append(dst, version, flags)
	dst = binary.AppendVarint(dst, w.UpdatedAt)
	if w.Replayed {
		dst = binary.AppendUvarint(dst, uint64(w.Base))
		dst = binary.AppendVarint(dst, w.ReplayDue)
	}
	if w.OrderNumber != 0 {
		dst = binary.AppendUvarint(dst, w.OrderNumber)
	}
	if rs := &w.Resends; rs.Any() {
		dst = rs.append(dst)
	}
	if w.MovedFrom != 0 {
		dst = binary.AppendVarint(binary.AppendVarint(dst, w.MovedFrom), w.MovedTo)
	}
	a := &w.Amended
	if flags&rowAmended != 0 {
		dst = wire.AppendString(binary.AppendUvarint(binary.AppendUvarint(dst, uint64(a.Edited)), uint64(a.Timed)), a.FirstURL)
	}
	if version == retargetedVersion {
		dst = wire.AppendBool(binary.AppendVarint(dst, a.RetargetedAt), a.RetargetedAgain)
	}
	dst = wire.AppendBytes(dst, w.Record)
	dst = binary.AppendUvarint(dst, uint64(w.Count))
	dst = wire.AppendBytes(dst, w.Attempts)
	if w.HasBody {
		dst = append(dst, w.Body...)
	}
	return dst
}

// DecodeRow decodes a row. The parts alias b.
func DecodeRow(b []byte) (Row, error) {
	r := wire.NewReader(b)
	version := r.Byte()
	if version != rowVersion && version != retargetedVersion {
		r.Fail()
	}
	flags := r.Byte()
	w := Row{UpdatedAt: r.Varint(), HasBody: flags&rowBody != 0, Replayed: flags&rowReplayed != 0}
	w.Arrived, w.CutShort = flags&rowArrived != 0, flags&rowCutShort != 0
	if w.Replayed {
		w.Base, w.ReplayDue = r.Int(maxAttempts), r.Varint()
	}
	if flags&rowOrdered != 0 {
		if w.OrderNumber = r.Uvarint(); w.OrderNumber == 0 {
			r.Fail()
		}
	}
	if flags&rowResent != 0 {
		if w.Resends = readResends(&r); !w.Resends.Any() {
			r.Fail()
		}
	}
	if flags&rowMoved != 0 {
		if w.MovedFrom, w.MovedTo = r.Varint(), r.Varint(); w.MovedFrom == 0 {
			r.Fail()
		}
	}
	if flags&rowAmended != 0 {
		if w.Amended = (Amended{Edited: r.Int(maxRevision), Timed: r.Int(maxRevision), FirstURL: r.String()}); w.Amended.Revision() == 0 {
			r.Fail()
		}
	}
	a := &w.Amended
	if version == retargetedVersion {
		if a.RetargetedAt, a.RetargetedAgain = r.Varint(), r.Bool(); a.RetargetedAt == 0 {
			r.Fail()
		}
	}
	w.Record = r.Bytes()
	w.Count = r.Int(maxAttempts)
	w.Attempts = r.Bytes()
	if w.HasBody {
		w.Body = r.Rest()
	} else if len(r.Rest()) > 0 {
		r.Fail()
	}
	return w, r.Err()
}

// DecodeRecord reads the row's record into rec.
func (w *Row) DecodeRecord(rec *Record) error {
	r := wire.NewReader(w.Record)
	ReadRecord(&r, rec)
	if len(r.Rest()) > 0 {
		r.Fail()
	}
	return r.Err()
}

// DecodeAttempts reads the row's attempts, in order.
func (w *Row) DecodeAttempts() ([]Attempt, error) {
	r := wire.NewReader(w.Attempts)
	attempts := make([]Attempt, 0, min(w.Count, 32))
	for range w.Count {
		a := ReadAttempt(&r)
		if r.Err() != nil {
			return nil, r.Err()
		}
		attempts = append(attempts, a)
	}
	if len(r.Rest()) > 0 {
		return nil, wire.ErrMalformed
	}
	return attempts, nil
}
