package delivery

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/weburl"
)

// A Delivery is the decoded view of an accepted send and its attempts. The caller may keep it; its
// strings and bytes alias immutable memory.
type Delivery struct {
	ID             ID
	Account        uint64
	Message        MessagePart // zero for a send
	Status         Status
	Target         string // the URL as given; for a message, the URL of its last attempt
	Scheme         string
	Host           string
	Port           uint16
	Method         string
	LastStatus     int // HTTP status of the last attempt, 0: none
	IdempotencyKey string
	OrderingKey    string // empty: none
	SkipFailed     bool   // as a dead letter it does not block its ordering key
	CreatedAt      time.Time
	UpdatedAt      time.Time
	NotBefore      time.Time // earliest time of the first attempt
	NextAttemptAt  time.Time // zero when final
	ReplayDue      time.Time // when the first attempt of its last replay was due; zero without a replay
	ExpiresAt      time.Time // zero: never
	MaxAttempts    int
	NamesAttempts  bool          // MaxAttempts counts exactly; see Tally
	AttemptsLeft   AttemptsLeft  // only of a pending send
	Timeout        time.Duration // of an attempt
	FlowKey        string        // empty: none
	Lane           uint64        // within the account, see Record.Destination
	BodyBytes      int
	Sealed         bool   // it is stored encrypted
	Metadata       []byte // raw JSON, nil: none
	Labels         []string
	Params
	Attempts      []Attempt
	WaitsForOrder bool   // it waits behind another delivery of its key; not set in lists
	WaitingFor    string // why the next attempt has not started; empty if in flight or final
	HeldBy        string // scope of WaitingFor: "url", "host", "flow", "queue" or empty

	// Callback and FailureCallback may be nil. They have their headers only together with Headers.
	Callback, FailureCallback *Callback

	// Set only on request.
	Headers     []Header
	Body        []byte
	BodyDropped bool // retention dropped the body
}

// View decodes a row into a delivery, without its body. Strings and bytes
// alias the row's.
func View(status Status, w *Row) (Delivery, error) {
	var rec Record
	if err := w.DecodeRecord(&rec); err != nil {
		return Delivery{}, err
	}
	attempts, err := w.DecodeAttempts()
	if err != nil {
		return Delivery{}, err
	}
	d := Delivery{
		ID:             rec.ID,
		Account:        rec.Account,
		Message:        rec.Message,
		Status:         status,
		Target:         rec.Target.URL,
		Scheme:         rec.Target.Scheme,
		Host:           rec.Target.Host,
		Port:           rec.Target.Port,
		Method:         rec.Method,
		IdempotencyKey: rec.IdempotencyKey,
		OrderingKey:    rec.OrderingKey,
		SkipFailed:     rec.SkipFailed,
		CreatedAt:      rec.ID.Time(),
		UpdatedAt:      time.UnixMilli(w.UpdatedAt).UTC(),
		NotBefore:      time.UnixMilli(rec.NotBefore).UTC(),
		MaxAttempts:    rec.Policy.MaxAttempts,
		NamesAttempts:  rec.Policy.Names(FieldAttempts),
		Timeout:        rec.Policy.Timeout,
		FlowKey:        rec.FlowKey,
		Lane:           rec.Destination(),
		BodyBytes:      rec.BodyBytes,
		Sealed:         rec.Sealed,
		Metadata:       rec.Metadata,
		Labels:         rec.Labels,
		Params:         rec.Params,
		Headers:        rec.Headers,
		Attempts:       attempts,
	}
	d.Callback, d.FailureCallback = rec.Callback, rec.FailureCallback
	if rec.ExpiresAt != 0 {
		d.ExpiresAt = time.UnixMilli(rec.ExpiresAt).UTC()
	}
	if w.Replayed {
		d.ReplayDue = time.UnixMilli(w.ReplayDue).UTC()
	}
	for i := range attempts {
		at := &attempts[i]
		d.LastStatus, at.URL = at.HTTPStatus, cmp.Or(at.URL, w.Amended.FirstURL, rec.Target.URL)
	}
	if n := len(attempts); n > 0 && rec.OfMessage() && attempts[n-1].URL != d.Target {
		d.retarget(attempts[n-1].URL)
	}
	if !status.Final() {
		d.NextAttemptAt = time.UnixMilli(w.NextDue(&rec, attempts)).UTC()
	}
	if !status.Final() && !rec.OfMessage() {
		d.AttemptsLeft = rec.attemptsLeft(w.Tally(attempts), d.NextAttemptAt)
	}
	return d, nil
}

// retarget sets the target to a URL that an endpoint has had.
func (d *Delivery) retarget(target string) {
	d.Target = target
	if u, err := weburl.Parse(target); err == nil {
		d.Scheme, d.Host = u.Scheme, strings.ToLower(u.Hostname())
		port, _ := strconv.ParseUint(u.Port(), 10, 16)
		d.Port = uint16(port)
		if port == 0 {
			d.Port = map[string]uint16{"http": 80, "https": 443}[u.Scheme]
		}
	}
}

// Destination returns the name of the delivery's lane: "scheme://host:port" or "flow:KEY".
func (d *Delivery) Destination() string {
	if d.FlowKey != "" {
		return "flow:" + d.FlowKey
	}
	return d.Scheme + "://" + net.JoinHostPort(d.Host, strconv.Itoa(int(d.Port)))
}

// Cause returns the error code of the last attempt, or "" if that succeeded or there is none.
func (d *Delivery) Cause() string {
	if len(d.Attempts) == 0 {
		return ""
	}
	code, _, _ := strings.Cut(d.Attempts[len(d.Attempts)-1].Error, ":")
	return code
}

// NextDue returns the due time of a pending delivery's next attempt, in Unix milliseconds.
func (w *Row) NextDue(rec *Record, attempts []Attempt) int64 {
	due := w.plannedDue(rec, attempts)
	if w.MovedFrom != 0 && due == w.MovedFrom && !w.Resends.Any() {
		return w.MovedTo
	}
	return due
}

// plannedDue is NextDue before any move.
func (w *Row) plannedDue(rec *Record, attempts []Attempt) int64 {
	n := len(attempts)
	switch {
	case w.Resends.Any():
		return w.Resends.Due
	case w.Replayed && n == w.Base:
		return w.ReplayDue
	case n > 0:
		return attempts[n-1].NextAttemptAt.UnixMilli()
	}
	return rec.NotBefore
}

// A Filter selects deliveries; a zero field selects all.
type Filter struct {
	Status         Status
	TargetPrefix   string
	Host           string
	Label          string
	IdempotencyKey string
	OrderingKey    string
	Since, Until   time.Time // Since <= CreatedAt < Until
	Dead           bool      // dead letters only: dead_letter and rejected
	Pending        bool      // queued and retrying only; together with Dead, either

	Failed         bool // retrying deliveries and dead letters only
	TargetContains string
	Destination    string // see Delivery.Destination
	Cause          string // see Delivery.Cause
	ResponseStatus string // of the last attempt: "503", a class such as "5xx", or NoResponse

	App, Endpoint [20]byte // see MessagePart
	EventType     string
	UpdatedSince  time.Time // UpdatedSince <= UpdatedAt
	FailedSince   time.Time // an attempt that failed has ended then or later

	Queue, ScheduleID, CallbackOf string // see Params
	KeyID                         uint64 // see Params

	// Payload is a text in the body, as in fanout.Search. Match ignores it, because a Delivery in a list has no body.
	Payload string

	// AsOf selects only the deliveries that also passed the filter just before that time.
	AsOf time.Time
}

// NoResponse is the Filter.ResponseStatus of deliveries whose last attempt got no response.
const NoResponse = "none"

// Wants reports whether deliveries of a status can pass the filter.
func (f *Filter) Wants(s Status) bool {
	return (f.Status == 0 || f.Status == s) && (!f.Dead && !f.Pending || f.Dead && s.Dead() || f.Pending && !s.Final()) &&
		(!f.Failed || s == Retrying || s.Dead())
}

// Match reports whether d passes the filter.
func (f *Filter) Match(d *Delivery) bool {
	return f.matchNow(d) && (f.AsOf.IsZero() || f.matchedEarlier(d))
}

// matchedEarlier reports whether d passed the filter just before AsOf. No row keeps its former states,
// so the state is derived from the attempts. A delivery that was finished then and has changed since
// does not pass.
func (f *Filter) matchedEarlier(d *Delivery) bool {
	switch {
	case !d.CreatedAt.Before(f.AsOf):
		return false
	case d.UpdatedAt.Before(f.AsOf):
		return true
	case !d.ReplayDue.Before(f.AsOf):
		return false
	}
	was := *d
	was.Status, was.LastStatus, was.UpdatedAt, was.Attempts = Queued, 0, d.CreatedAt, nil
	for i, a := range d.Attempts {
		if a.CreatedAt.Before(f.AsOf) {
			was.Status, was.LastStatus, was.UpdatedAt, was.Attempts = Retrying, a.HTTPStatus, a.CreatedAt, d.Attempts[:i+1]
		}
	}
	n := len(was.Attempts)
	wasFinished := n > 0 && was.Attempts[n-1].NextAttemptAt.IsZero() && d.ReplayDue.Before(was.UpdatedAt)
	return !wasFinished && f.matchNow(&was)
}

func (f *Filter) matchNow(d *Delivery) bool {
	switch {
	case !f.Wants(d.Status),
		!strings.HasPrefix(d.Target, f.TargetPrefix),
		f.Host != "" && d.Host != f.Host,
		f.IdempotencyKey != "" && d.IdempotencyKey != f.IdempotencyKey,
		f.OrderingKey != "" && strings.TrimSpace(d.OrderingKey) != f.OrderingKey, // an endpoint's ends with a space
		!f.Since.IsZero() && d.CreatedAt.Before(f.Since),
		!f.Until.IsZero() && !d.CreatedAt.Before(f.Until),
		!strings.Contains(d.Target, f.TargetContains),
		f.Cause != "" && d.Cause() != f.Cause,
		f.ResponseStatus != "" && !f.matchResponse(d),
		f.App != [20]byte{} && d.Message.App != f.App,
		f.Endpoint != [20]byte{} && d.Message.Endpoint != f.Endpoint,
		f.EventType != "" && d.Message.EventType != f.EventType,
		f.Queue != "" && d.Queue != f.Queue,
		f.ScheduleID != "" && d.ScheduleID != f.ScheduleID,
		f.CallbackOf != "" && d.CallbackOf != f.CallbackOf,
		f.KeyID != 0 && d.KeyID != f.KeyID,
		d.UpdatedAt.Before(f.UpdatedSince),
		!f.FailedSince.IsZero() && !slices.ContainsFunc(d.Attempts, f.matchFailure),
		f.Destination != "" && d.Destination() != f.Destination:
		return false
	}
	return f.Label == "" || slices.Contains(d.Labels, f.Label)
}

// Mark returns a text that is in the encoded record of every delivery that passes the filter. It is
// empty if the filter names none.
func (f *Filter) Mark() string {
	return cmp.Or(f.IdempotencyKey, f.CallbackOf, f.OrderingKey, f.Label, f.ScheduleID, f.Queue, f.EventType)
}

func (f *Filter) matchFailure(a Attempt) bool {
	return a.Error != "" && !a.CreatedAt.Before(f.FailedSince)
}

func (f *Filter) matchResponse(d *Delivery) bool {
	if d.LastStatus == 0 {
		return f.ResponseStatus == NoResponse && len(d.Attempts) > 0
	}
	if class, ok := strings.CutSuffix(f.ResponseStatus, "xx"); ok {
		return class == strconv.Itoa(d.LastStatus/100)
	}
	return f.ResponseStatus == strconv.Itoa(d.LastStatus)
}

// A Page is one page of a list, newest first. Next is the cursor for the following page, or zero on
// the last. A page examines a bounded number of rows, so with a filter it may be short or empty
// although Next is set.
type Page struct {
	Deliveries []Delivery
	Next       ID
}

// ChangedSince returns the earliest last change of a delivery that passes f, and is no earlier than the others.
func (f *Filter) ChangedSince(others ...time.Time) time.Time {
	return slices.MaxFunc(append([]time.Time{f.UpdatedSince, f.FailedSince}, others...), time.Time.Compare)
}
