// Package profile holds the rules that differ between the attempts of a send, of a message and of a
// QStash message. Instead of checking which API accepted a delivery, code reads a field of the
// delivery's [Profile].
//
// A profile is derived from the stored record, so deliveries that earlier releases stored have a
// profile too. A QStash message is a send with a flag. The flag selects the profile, here and in
// package transport, and decides which sends count as duplicates. All other code treats a QStash
// message as an ordinary send. Its tests are in package engine.
package profile

import (
	"sync"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A Profile is the rules for one kind of delivery. It must not be modified.
type Profile struct {
	Signer Signer

	// RetryDelay is the retry expression of a send that has none. Empty means the policy's backoff.
	RetryDelay string

	// TrustsRetryAfter means that a Retry-After replaces the delay after any number of failures, as QStash
	// documents it. Otherwise see scheduler.ObeyRetryAfter.
	TrustsRetryAfter bool

	// Unpaced means that a result concerns only its own delivery; see scheduler.Item.
	Unpaced bool

	// MayBeJob means that a receiver which uses a long timeout is working, and not in trouble.
	MayBeJob bool

	// ReportsRequest gives callbacks the headers and the body of the request.
	ReportsRequest bool

	// How to raise the timeout: of a delivery, of a schedule's run, and of a callback.
	raise, raiseRun, raiseCallback string

	maxTimeout time.Duration // the longest timeout without --max-timeout; 0 if that flag does not apply
}

// A Signer names the keys, and the form, of a request's signature.
type Signer uint8

// The signers.
const (
	AccountSecrets  Signer = iota // if the send asks for a signature
	EndpointSecrets               // in Svix's headers
	QStashKeys                    // in QStash's headers
)

// maxJobTimeout is the longest timeout of a schedule or a QStash message without --max-timeout.
const maxJobTimeout = 15 * time.Minute

var (
	send = Profile{
		Signer: AccountSecrets, MayBeJob: true, maxTimeout: 30 * time.Second,
		raise:         "raise the send's delivery.timeout_ms (--attempt-timeout)",
		raiseRun:      "raise the schedule's send.delivery.timeout_ms (harepost schedules set ID --attempt-timeout)",
		raiseCallback: "raise delivery.timeout_ms in the send's callback",
	}
	message = Profile{
		Signer: EndpointSecrets,
		raise:  "respond before doing slow work", // customers read it
	}
	qstash = Profile{
		Signer: QStashKeys, TrustsRetryAfter: true, Unpaced: true, MayBeJob: true, ReportsRequest: true, maxTimeout: maxJobTimeout,
		RetryDelay:    "1000 * exp(2.5 * (retried + 1))", // 12 s, 148 s, 30 min, 6 h, and then a day
		raise:         "publish with a higher Upstash-Timeout",
		raiseRun:      "create the schedule again with a higher Upstash-Timeout",
		raiseCallback: "publish with a higher Upstash-Callback-Timeout or Upstash-Failure-Callback-Timeout",
	}
)

// Of returns the profile of a delivery.
func Of(rec *delivery.Record) *Profile {
	switch {
	case rec.OfMessage():
		return &message
	case rec.QStash.Enabled:
		return &qstash
	}
	return &send
}

// IsUnpaced returns Profile.Unpaced for an encoded record, or false if that is malformed.
func IsUnpaced(record []byte) bool {
	if !delivery.HasParams(record) {
		return false
	}
	rec, r := records.Get().(*delivery.Record), wire.NewReader(record)
	defer records.Put(rec)
	delivery.ReadRecord(&r, rec)
	return r.Err() == nil && Of(rec).Unpaced
}

// records spares the allocations of IsUnpaced, which runs for each accepted delivery.
var records = sync.Pool{New: func() any { return new(delivery.Record) }}
