package events

import (
	"cmp"
	"time"

	"github.com/harepost/harepost/engine/delivery"
)

// Options configure which problems are reported to the operator, and where. The zero value of
// a field selects its default.
type Options struct {
	// Target receives the events, as deliveries of the operator's account. Its host needs no
	// verified domain, but the address guard applies. If it is nil, events are only logged.
	Target *delivery.Target

	// Secret signs the events and immediately replaces the previous secret. If it is empty, the
	// stored secret is kept or a new one is generated.
	Secret string

	// FailingAfter lists, in ascending order, the durations without a success after which a
	// destination is reported. Default 1 h, 6 h and 24 h. An empty non-nil slice disables the
	// event.
	FailingAfter []time.Duration

	// Lag is how long a due delivery may wait for capacity before it is reported. Default 5 min. A
	// negative value disables the event.
	Lag time.Duration

	// DeadLetters is how many deliveries, across all accounts, may become dead letters or be
	// rejected within an hour before that is reported. Default 100. A negative value disables the
	// event.
	DeadLetters int
}

func (o *Options) withDefaults() {
	if o.FailingAfter == nil {
		o.FailingAfter = []time.Duration{time.Hour, 6 * time.Hour, 24 * time.Hour}
	}
	o.Lag = cmp.Or(o.Lag, 5*time.Minute)
	o.DeadLetters = cmp.Or(o.DeadLetters, 100)
}
