package engine

import (
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/state"
)

// A MessageRequest is one message of a batch, and MessageBatchOptions are that batch's options.
type (
	MessageRequest      = messages.Request
	MessageBatchOptions = messages.BatchOptions
)

// intake adapts the engine to the interfaces messages.Intake and schedules.Intake.
type intake struct{ *Engine }

func (in intake) Admit(a AccountID) error {
	if err := in.Ready(); err != nil {
		return err
	}
	return in.admit(a)
}

func (in intake) TakeTokens(a AccountID, n int) error { return in.takeTokens(a, n, in.opts.Now()) }

func (in intake) CountOverload(err error) { in.countOverload(err) }

func (in intake) NextID(now time.Time) DeliveryID { return in.ids.next(in.core.Stamp(now)) }

// probeEndpoint implements messages.Options.Probe.
func (e *Engine) probeEndpoint(a AccountID, endpoint fanout.ID) {
	e.dispatcher().Probe(state.LaneOfEndpoint(a, endpoint))
}
