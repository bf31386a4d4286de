package events

import (
	"cmp"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
)

// Options configure which problems are reported to the operator, and where. The zero value of
// a field selects its default.
type Options struct {
	// Target receives the events, as deliveries of the operator's account. Its host needs no
	// verified domain, and its address may be private unless it is link-local. If it is nil, events are only logged.
	Target *delivery.Target

	// Secret signs the events and immediately replaces the previous secret. If it is empty, the
	// stored secret is kept or a new one is generated.
	Secret string

	// FailingAfter lists, in ascending order, the durations without a success after which a
	// destination is reported. Default 1 h, 6 h and 24 h, and for a customer's endpoint only 1 h. An
	// empty non-nil slice disables the event.
	FailingAfter []time.Duration

	// Lag is how long a due delivery may wait for capacity before it is reported. Default 5 min. A
	// negative value disables the event. A value above the default also postpones the warning about
	// untried deliveries at a configured limit.
	Lag time.Duration

	// DeadLetters is how many deliveries, across all accounts, may become dead letters or be
	// rejected within an hour before that is reported. Customers' messages do not count. Default 100.
	// A negative value disables the event.
	DeadLetters int
}

var defaultFailingAfter = []time.Duration{time.Hour, 6 * time.Hour, 24 * time.Hour}

// failingAfter returns FailingAfter, or its default for an owner.
func (o *Options) failingAfter(owner condition.Owner) []time.Duration {
	switch {
	case o.FailingAfter != nil:
		return o.FailingAfter
	case owner == condition.CustomerOwner:
		return defaultFailingAfter[:1]
	}
	return defaultFailingAfter
}

func (o *Options) withDefaults() {
	o.Lag = cmp.Or(o.Lag, 5*time.Minute)
	o.DeadLetters = cmp.Or(o.DeadLetters, 100)
}
