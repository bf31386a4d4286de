package engine

import (
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
)

// intake adapts the engine to the interfaces messages.Intake and schedules.Intake.
type intake struct{ *Engine }

func (in intake) Admit(a AccountID) error {
	if err := in.Ready(); err != nil {
		return err
	}
	return in.admit(a)
}

func (in intake) TakeToken(a AccountID) error { return in.takeToken(a, in.opts.Now()) }

func (in intake) CountOverload(err error) { in.countOverload(err) }

func (in intake) NextID(now time.Time) DeliveryID { return in.ids.next(now) }

// probeEndpoint implements messages.Options.Probe.
func (e *Engine) probeEndpoint(a AccountID, endpoint fanout.ID) {
	e.dispatcher().Probe(state.LaneOfEndpoint(a, endpoint))
}
