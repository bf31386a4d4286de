package delivery

import (
	"cmp"
	"net"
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

	IsResend bool // see Resends.IsChosen

	past past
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
	d.IsResend, d.past = w.Resends.IsChosen() || rec.Message.Manual, pastOf(w, &rec)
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

// A Page is one page of a list, newest first. Next is the cursor for the following page, or zero on
// the last. A page examines a bounded number of rows, so with a filter it may be short or empty
// although Next is set.
type Page struct {
	Deliveries []Delivery
	Next       ID
}
