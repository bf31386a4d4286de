package history

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// An Attempt is a stored attempt.
type Attempt struct {
	fanout.Attempt

	// Delivery is the delivery that made the attempt. It is stored only with a response's body or
	// headers.
	Delivery delivery.ID
	Sealed   bool // body and headers are encrypted under the id Delivery

	apart bool // the response has a key of its own
}

// inlineResponseBytes is the longest response that is stored inside its attempt.
const inlineResponseBytes = 256

// The flags of an attempt.
const (
	attemptFailed = 1 << iota
	attemptManual
	attemptExpunged
	attemptSealed
	attemptApart
	attemptHasNext
	attemptHasDelivery
	attemptHasRecord // from protocol.Release0_3 on; further fields belong in that record
)

// hasRecord reports whether Record is stored. A cancellation's record has the number 0.
func (at *Attempt) hasRecord() bool { return at.Record.Number != 0 || at.Record.Withheld }

// CanceledMeanwhile is the warning of a failed attempt that was in flight when its delivery was canceled.
const CanceledMeanwhile = "the delivery was canceled during this attempt"

// leaves returns the status of a message that has not arrived, and whose delivery has ended with the attempt.
func (at *Attempt) leaves() fanout.Status {
	if slices.Contains(at.Record.Warnings, CanceledMeanwhile) {
		return fanout.Canceled
	}
	return at.Status
}

// isWithdrawal reports whether the attempt leaves its message canceled by a person, and not by a script.
func (at *Attempt) isWithdrawal() bool {
	return at.leaves() == fanout.Canceled && (at.Status == fanout.Fail || fanout.IsCancellation(at.Record.Error))
}

// hasResponse reports whether there is anything to expunge.
func (at *Attempt) hasResponse() bool {
	return at.apart || len(at.Response) > 0 || len(at.Record.ResponseHeaders) > 0
}

// hasException reports whether the response is the exception of a transformation.
func (at *Attempt) hasException() bool {
	return at.HTTPStatus == 0 && at.hasRecord() && (at.apart || len(at.Response) > 0)
}

func (at *Attempt) append(dst []byte) []byte {
	dst = append(dst, flagIf(at.Status != fanout.Success, attemptFailed)|flagIf(at.Manual, attemptManual)|
		flagIf(at.Expunged, attemptExpunged)|flagIf(at.Sealed, attemptSealed)|flagIf(at.apart, attemptApart)|
		flagIf(!at.Next.IsZero(), attemptHasNext)|flagIf(!at.Delivery.IsZero(), attemptHasDelivery)|
		flagIf(at.hasRecord(), attemptHasRecord))
	dst = binary.AppendUvarint(dst, uint64(at.HTTPStatus))
	dst = wire.AppendString(dst, at.URL)
	dst = binary.AppendUvarint(dst, uint64(max(at.Duration.Milliseconds(), 0)))
	if !at.Next.IsZero() {
		dst = binary.AppendVarint(dst, at.Next.UnixMilli())
	}
	if !at.Delivery.IsZero() {
		dst = append(dst, at.Delivery[:]...)
	}
	if at.hasRecord() {
		dst = delivery.AppendAttempt(dst, &at.Record)
	}
	if at.apart {
		return dst
	}
	return append(dst, at.Response...)
}

// decodeAttempt decodes an attempt. Its strings and bytes alias value.
func decodeAttempt(key, value []byte) (at Attempt, err error) {
	at.ID, at.Message, at.Endpoint = fanout.IDOf(lastID(key)), fanout.IDOf(messageOf(key)), fanout.ID(key[messageEnd:])
	r := wire.NewReader(value)
	flags := r.Byte()
	if flags&attemptFailed != 0 {
		at.Status = fanout.Fail
	}
	at.Manual, at.Expunged = flags&attemptManual != 0, flags&attemptExpunged != 0
	at.Sealed, at.apart = flags&attemptSealed != 0, flags&attemptApart != 0
	at.HTTPStatus = r.Int(1 << 16)
	at.URL = r.String()
	at.Duration = time.Duration(r.Int(1<<41)) * time.Millisecond
	if flags&attemptHasNext != 0 {
		at.Next = time.UnixMilli(r.Varint()).UTC()
	}
	if flags&attemptHasDelivery != 0 {
		copy(at.Delivery[:], r.Fixed(idBytes))
	}
	if flags&attemptHasRecord != 0 {
		if at.Record = delivery.ReadAttempt(&r); at.Record.Withheld {
			at.Status = fanout.Canceled
		}
	}
	if len(r.Rest()) > 0 {
		if at.apart {
			r.Fail()
		}
		at.Response = r.Rest()
	}
	return at, r.Err()
}

// class returns the attempt's class in the index: the first digit of the HTTP status, and a bit
// for failure. That bit is also the attempt's position in a counter.
func (at *Attempt) class() byte {
	if at.Status == fanout.Canceled {
		return canceledClass
	}
	return byte(min(at.HTTPStatus/100, 9))<<1 | flagIf(at.Status == fanout.Fail, attemptFailed)
}

// canceledClass is above the classes of requests.
const canceledClass = 10 << 1

// attemptClasses returns a test for the classes of the attempts that f selects.
func attemptClasses(f *fanout.Filter) func(class byte) bool {
	return func(class byte) bool {
		status := fanout.Success
		if class&attemptFailed != 0 {
			status = fanout.Fail
		} else if class == canceledClass {
			status, class = fanout.Canceled, 0
		}
		return (f.Status == nil || *f.Status == status) && (f.StatusClass == nil || *f.StatusClass == int(class>>1)*100)
	}
}

func anyClass(byte) bool { return true }
