// Package params declares the parameters of a send that are stored as optional fields.
package params

import (
	"time"

	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/internal/redaction"
)

// Params holds the parameters that sends have gained since release 0.2.0. A send, its stored record
// and its delivery embed it, so a field that is added here and to fields reaches all three. The API
// shows a field with a delivery, by its JSON tag. The fields are not encrypted.
//
// The earlier parameters stay fields of those three types, because programs name them in literals.
type Params struct {
	// Queue names the queue in which the delivery takes its turn.
	Queue string `json:"queue,omitzero"`

	// RetryDelay is an expression for the delay before a retry. It replaces the policy's backoff.
	RetryDelay string `json:"retry_delay,omitzero"`

	// For the run of a schedule: its id, and the time for which the run was planned.
	ScheduleID string    `json:"schedule_id,omitzero"`
	PlannedAt  time.Time `json:"planned_at,omitzero"`

	// NextRunAt is when the schedule's next run is due, for a run that names no number of attempts.
	NextRunAt time.Time `json:"next_run_at,omitzero"`

	// CallbackOf is the id of the delivery whose attempt this one reports.
	CallbackOf string `json:"callback_of,omitzero"`

	// Credential names the stored credential with which the requests are made.
	Credential string `json:"credential,omitzero"`

	// Traceparent is a W3C trace context. A send has its caller's, and a delivery has the context of
	// the span that accepted it. An unsampled trace is stored only to be sent to the receiver.
	Traceparent string `json:"traceparent,omitzero"`

	QStash QStash `json:"-"`

	// KeyID is the account.KeyID of the API key that made the send, or 0. It needs protocol.Release0_4.
	// Nearly every send has one, so the record stores it outside the tagged fields, without allocating.
	KeyID uint64 `json:"-"`

	// WithholdResponse keeps the receiver's headers and body out of the callbacks. It is decided on
	// acceptance, because the sender's key may be revoked before the attempt.
	WithholdResponse bool `json:"-"`
}

// HidesBody reports whether no API shows or searches the body. That holds for every callback in
// QStash's form, because it repeats the headers and the body of another send.
func (p *Params) HidesBody() bool {
	redacted, _ := redaction.Parse(p.QStash.Redact)
	return redacted.Body || p.QStash.Enabled && p.CallbackOf != ""
}

// QStash holds the parameters that only QStash's API sets and shows.
type QStash struct {
	// Enabled gives the requests QStash's headers and signature, and its rules for responses.
	Enabled bool

	Group, Endpoint string // the URL group that the send was published to, and its endpoint's name
	CallerIP        string
	Redact          string // the fields that no API shows, as in the header Upstash-Redact-Fields
	FlowValue       string // the flow's limits as the send gave them

	// HideHeaders keeps QStash's headers and signature out of the requests, but not out of the callbacks.
	HideHeaders bool
}

// fields names each field of p with [codec.Coder.Optional].
func fields(c *codec.Coder, p *Params) {
	if c.Optional(1, protocol.Release0_3, "queues", p.Queue != "") {
		c.String(&p.Queue)
	}
	if c.Optional(2, protocol.Release0_3, "retry_delay", p.RetryDelay != "") {
		c.String(&p.RetryDelay)
	}
	if c.Optional(3, protocol.Release0_3, "schedules", p.ScheduleID != "" || !p.PlannedAt.IsZero()) {
		c.String(&p.ScheduleID)
		c.Time(&p.PlannedAt)
	}
	if c.Optional(4, protocol.Release0_3, "callbacks", p.CallbackOf != "") {
		c.String(&p.CallbackOf)
	}
	if q := &p.QStash; c.Optional(5, protocol.Release0_3, "QStash's API", *q != QStash{}) {
		c.Bool(&q.Enabled)
		c.String(&q.Group)
		c.String(&q.Endpoint)
		c.String(&q.CallerIP)
		c.String(&q.Redact)
		c.String(&q.FlowValue)
	}
	if c.Optional(6, protocol.Release0_3, "stored credentials", p.Credential != "") {
		c.String(&p.Credential)
	}
	if c.Optional(7, protocol.Release0_3, "traces", p.Traceparent != "") {
		c.String(&p.Traceparent)
	}
	if c.Optional(8, protocol.Release0_4, "a callback with a credential, for a key without payload access", p.WithholdResponse) {
		c.Bool(&p.WithholdResponse)
	}
	if c.Optional(9, protocol.Release0_4, "Upstash-Hide-Headers", p.QStash.HideHeaders) {
		c.Bool(&p.QStash.HideHeaders)
	}
	if c.Optional(10, protocol.Release0_12, "retries until the next run", !p.NextRunAt.IsZero()) {
		c.Time(&p.NextRunAt)
	}
}

// Encode returns the stored form of p except KeyID, and what the nodes of a cluster need to read it.
// If no other field is set, it returns nil and does not allocate.
func Encode(p *Params) ([]byte, protocol.Need) {
	if *p == (Params{KeyID: p.KeyID}) {
		return nil, protocol.Need{}
	}
	c := codec.Encoder(make([]byte, 0, 96), nil)
	fields(&c, p)
	return c.Encoded(), c.Need
}

// Decode reverses Encode into a zero p. Strings alias data.
func Decode(data []byte, p *Params) error {
	c := codec.Decoder(data, nil)
	fields(&c, p)
	_, err := c.Finish()
	return err
}
