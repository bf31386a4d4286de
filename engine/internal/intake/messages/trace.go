package messages

import (
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/tracing"
)

// beginTrace gives a draft's message the traceparent that its deliveries store. It returns the span
// if that is sampled.
func (s *Service) beginTrace(d *draft) *tracing.Span {
	a := s.core.BeginAcceptance(d.message.Traceparent)
	d.message.Traceparent = a.Traceparent
	return a.Span
}

// endTrace records the span, unless it is nil. id belongs to the message that was created or repeated.
func (s *Service) endTrace(span *tracing.Span, d *draft, id fanout.ID, repeated bool, err error) {
	if span == nil {
		return
	}
	span.AddText("harepost.application.id", fanout.AppPrefix.Format(d.app))
	span.AddText("harepost.event_type", d.message.EventType)
	if err == nil && !repeated {
		span.AddNumber("harepost.deliveries", len(d.endpoints))
	}
	s.core.EndAcceptance(span, "message", d.account, fanout.MessagePrefix.Format(id), repeated, err)
}
