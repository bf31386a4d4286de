package delivery

import (
	"encoding/binary"
	"iter"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A Timing holds the durations of an attempt's phases. A skipped phase, such as the dial of a
// reused connection, is zero.
type Timing struct {
	DNS, Connect, TLS, FirstByte time.Duration
	Reused                       bool // an idle connection was reused
	Resumed                      bool // the connection was new, and resumed a TLS session

	// Resent means that the first connection failed before any response, and that the request was
	// sent once more on a new one, which the other fields describe. The receiver may have got both.
	Resent bool
}

// An Attempt is the record of one attempt.
type Attempt struct {
	Number        int // from 1; 0 for the cancellation in the history of a message
	Outcome       Outcome
	Failure       Failure // only of a send; it needs protocol.Release0_12
	HTTPStatus    int     // 0: no response
	Latency       time.Duration
	Error         string // "code: text", empty on success
	StartedAt     time.Time
	CreatedAt     time.Time // when it ended
	NextAttemptAt time.Time // zero: no further attempt
	Timing        Timing
	RemoteIP      string
	ResponseBody  []byte // failures only; without HTTPStatus, the exception of a transformation
	BodyTruncated bool   // the response had more than ResponseBody holds

	// Tried has the addresses of a host name, if none of them has accepted a connection. The last is
	// RemoteIP. They are not in Error, which also reaches readers that may not see RemoteIP.
	Tried []string

	// HistoryTruncated is BodyTruncated for the history of a message, which keeps more of a body.
	HistoryTruncated bool

	// ResponseHeaders holds the headers that help explain a failure, as "Name: value\n" lines. See
	// transport.Result.
	ResponseHeaders []byte

	Manual   bool // a resend, a recovery or a change that keeps the retries asked for it
	Withheld bool // the message was canceled: by a person, or by its endpoint's transformation or filter

	// Confidential means that the response and RemoteIP may reveal a script's variables or URL.
	Confidential bool
	// HadCompanysVariables means that a script has run with variables that no customer may learn.
	HadCompanysVariables bool

	// URL is where the request went. An endpoint's URL can change while its deliveries wait. It is
	// stored only if it differs from the delivery's first target, and [View] fills it in.
	URL string

	Revision int // of the delivery when the attempt began; see [Amended]

	// Warnings say what was withheld from the request, or did not work as its script meant it.
	Warnings []string

	// The deliveries that report this attempt, or zero.
	CallbackID, FailureCallbackID ID
}

// Succeeded reports whether the receiver has accepted the request.
func (a Attempt) Succeeded() bool { return a.Outcome == OutcomeDelivered }

// IsUnsent reports whether the record only ends its delivery, which was canceled or has expired. It stands
// for no request, so no statistic counts it as an attempt.
func (a Attempt) IsUnsent() bool {
	return strings.HasPrefix(a.Error, "canceled:") || strings.HasPrefix(a.Error, "expired:")
}

// IsFinalFailure reports whether the attempt has failed, and has planned no retry.
func (a Attempt) IsFinalFailure() bool { return !a.Succeeded() && a.NextAttemptAt.IsZero() }

// AppendAttempt appends the encoding of a. Times are kept in milliseconds,
// durations in microseconds.
func AppendAttempt(dst []byte, a *Attempt) []byte {
	var buf [256]byte
	b := binary.AppendUvarint(buf[:0], uint64(a.Number))
	b = append(b, byte(a.Failure)<<failureShift|byte(a.Outcome))
	b = binary.AppendUvarint(b, uint64(a.HTTPStatus))
	b = binary.AppendVarint(b, a.StartedAt.UnixMilli())
	b = appendMicros(b, a.Latency)
	b = binary.AppendVarint(b, a.CreatedAt.UnixMilli())
	next := uint64(0)
	if !a.NextAttemptAt.IsZero() {
		next = 1 + uint64(max(a.NextAttemptAt.UnixMilli()-a.CreatedAt.UnixMilli(), 0))
	}
	b = binary.AppendUvarint(b, next)
	b = wire.AppendBool(b, a.Timing.Reused)
	b = appendMicros(b, a.Timing.DNS)
	b = appendMicros(b, a.Timing.Connect)
	b = appendMicros(b, a.Timing.TLS)
	b = appendMicros(b, a.Timing.FirstByte)
	b = wire.AppendString(b, a.Error)
	b = wire.AppendString(b, a.RemoteIP)
	b = wire.AppendBool(b, a.BodyTruncated)
	b = wire.AppendBytes(b, a.ResponseBody)
	// Each release ignores the fields after those that it knows.
	warnings := a.Warnings
	hasTried := len(a.Tried) > 1 || a.HadCompanysVariables
	if hasTried && len(warnings) == 0 {
		warnings = []string{triedWarning}
	}
	flags, hasIDs := a.flags(), !a.CallbackID.IsZero() || !a.FailureCallbackID.IsZero() || len(warnings) > 0
	hasURL := a.URL != "" || hasIDs
	if len(a.ResponseHeaders) > 0 || flags != 0 || hasURL {
		b = wire.AppendBytes(b, a.ResponseHeaders)
	}
	if flags != 0 || hasURL {
		b = append(b, flags)
	}
	if a.Revision != 0 {
		b = binary.AppendUvarint(b, uint64(a.Revision))
	}
	if hasURL {
		b = wire.AppendString(b, a.URL)
	}
	if hasIDs {
		b = append(append(b, a.CallbackID[:]...), a.FailureCallbackID[:]...)
	}
	if len(warnings) > 0 {
		b = wire.AppendString(b, strings.Join(warnings, "\n"))
	}
	if hasTried {
		b = wire.AppendString(b, strings.Join(a.Tried, " "))
	}
	if a.HadCompanysVariables {
		b = wire.AppendBool(b, true)
	}
	return wire.AppendBytes(dst, b)
}

// failureShift is the place of Failure in the byte that it shares with Outcome.
const failureShift = 4

// triedWarning fills the field of warnings if that is stored only because Tried follows it. Readers
// of this field would take an empty one for an empty warning.
const triedWarning = "several addresses were tried"

// The flags of an attempt. They cannot share the byte of Timing.Reused, because earlier releases
// refuse any value above 1 there.
const (
	attemptManual = 1 << iota
	attemptResumed
	attemptResent
	attemptHistoryTruncated
	attemptRevised // Revision follows; it needs protocol.Release0_3
	attemptWithheld
	attemptConfidential
	attemptTriedOne // Tried has only RemoteIP, and is not stored
)

func (a *Attempt) flags() (flags byte) {
	if a.Manual {
		flags |= attemptManual
	}
	if a.Timing.Resumed {
		flags |= attemptResumed
	}
	if a.Timing.Resent {
		flags |= attemptResent
	}
	if a.HistoryTruncated {
		flags |= attemptHistoryTruncated
	}
	if a.Revision != 0 {
		flags |= attemptRevised
	}
	if a.Withheld {
		flags |= attemptWithheld
	}
	if a.Confidential {
		flags |= attemptConfidential
	}
	if len(a.Tried) == 1 {
		flags |= attemptTriedOne
	}
	return flags
}

func appendMicros(dst []byte, d time.Duration) []byte {
	return binary.AppendUvarint(dst, uint64(max(d.Microseconds(), 0)))
}

// ReadAttempt decodes an attempt from r. Strings and bytes alias r's input.
func ReadAttempt(r *wire.Reader) Attempt {
	in := wire.NewReader(r.Bytes())
	var a Attempt
	a.Number = in.Int(1 << 20)
	result := in.Byte()
	a.Outcome, a.Failure = Outcome(result&(1<<failureShift-1)), Failure(result>>failureShift)
	a.HTTPStatus = in.Int(1 << 16)
	a.StartedAt = time.UnixMilli(in.Varint()).UTC()
	a.Latency = readMicros(&in)
	ended := in.Varint()
	a.CreatedAt = time.UnixMilli(ended).UTC()
	if next := in.Int(maxMillis); next != 0 {
		a.NextAttemptAt = time.UnixMilli(ended + int64(next) - 1).UTC()
	}
	a.Timing.Reused = in.Bool()
	a.Timing.DNS = readMicros(&in)
	a.Timing.Connect = readMicros(&in)
	a.Timing.TLS = readMicros(&in)
	a.Timing.FirstByte = readMicros(&in)
	a.Error = in.String()
	a.RemoteIP = in.String()
	a.BodyTruncated = in.Bool()
	a.ResponseBody = in.Bytes()
	if len(in.Rest()) > 0 {
		a.ResponseHeaders = in.Bytes()
	}
	if len(in.Rest()) > 0 {
		flags := in.Byte()
		a.Manual, a.Timing.Resumed, a.Timing.Resent = flags&attemptManual != 0, flags&attemptResumed != 0, flags&attemptResent != 0
		a.HistoryTruncated, a.Withheld = flags&attemptHistoryTruncated != 0, flags&attemptWithheld != 0
		a.Confidential = flags&attemptConfidential != 0
		if flags&attemptTriedOne != 0 {
			a.Tried = []string{a.RemoteIP}
		}
		if flags&attemptRevised != 0 {
			a.Revision = in.Int(maxRevision)
		}
	}
	if len(in.Rest()) > 0 {
		a.URL = in.String()
	}
	if len(in.Rest()) > 0 {
		copy(a.CallbackID[:], in.Fixed(len(ID{})))
		copy(a.FailureCallbackID[:], in.Fixed(len(ID{})))
	}
	if len(in.Rest()) > 0 {
		if warnings := in.String(); warnings != triedWarning {
			a.Warnings = strings.Split(warnings, "\n")
		}
	}
	if len(in.Rest()) > 0 {
		a.Tried = append([]string(nil), strings.Fields(in.String())...)
	}
	if len(in.Rest()) > 0 {
		a.HadCompanysVariables = in.Bool()
	}
	if in.Err() != nil || a.Number == 0 && !a.Withheld || a.Outcome < OutcomeDelivered || a.Outcome > OutcomeRejected || a.Failure > MayHaveWorked {
		r.Fail()
	}
	return a
}

// ReadLatency returns the Latency of an encoded attempt, without decoding the rest. The attempt must
// have been validated with ReadAttempt.
func ReadLatency(attempt []byte) time.Duration {
	r := wire.NewReader(attempt)
	r.Uvarint() // length
	r.Uvarint() // Number
	r.Byte()    // Outcome and Failure
	r.Uvarint() // HTTPStatus
	r.Varint()  // StartedAt
	return readMicros(&r)
}

func readMicros(r *wire.Reader) time.Duration {
	return time.Duration(r.Int(1<<50)) * time.Microsecond
}

// TimedOut reports whether the receiver was too slow, for the attempt or for a gateway in front of it.
func (a *Attempt) TimedOut() bool {
	code, _, _ := strings.Cut(a.Error, ":")
	return code == "timeout" || a.HTTPStatus == 504
}

// Headers returns the names and values in ResponseHeaders.
func (a *Attempt) Headers() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for line := range strings.Lines(string(a.ResponseHeaders)) {
			name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
			if !yield(name, value) {
				return
			}
		}
	}
}

// ResponseHeader returns the value of a header in ResponseHeaders, or "". name is case-sensitive.
func (a *Attempt) ResponseHeader(name string) string {
	for n, value := range a.Headers() {
		if n == name {
			return value
		}
	}
	return ""
}
