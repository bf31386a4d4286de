package engine

import "github.com/harepost/harepost/internal/tracing"

// The types of tracing.
type (
	// A Tracer samples and receives the spans of acceptances and attempts.
	Tracer = tracing.Tracer

	Span          = tracing.Span
	SpanKind      = tracing.Kind
	SpanAttribute = tracing.Attribute
	TraceContext  = tracing.Context
)

// IsTracing reports whether the engine has a Tracer. Otherwise it ignores every traceparent.
func (e *Engine) IsTracing() bool { return e.core.Tracer != nil }

// beginTrace returns s with the traceparent that its delivery stores, and its span if that is sampled.
// The result may be a copy, because s belongs to the caller.
func (e *Engine) beginTrace(s *Send) (*Send, *Span) {
	a := e.core.BeginAcceptance(s.Traceparent)
	if a.Traceparent != s.Traceparent {
		s = new(*s)
		s.Traceparent = a.Traceparent
	}
	return s, a.Span
}

// endTrace records the span of a send.
func (e *Engine) endTrace(span *Span, a AccountID, s *Send, r Receipt, err error) {
	span.AddText("harepost.target.host", s.Target.Host)
	e.core.EndAcceptance(span, "send", a, r.ID.String(), r.Duplicate, err)
}

// beginTraces is beginTrace for the sends of a batch. It replaces b.sends, whose array belongs to the caller.
func (b *batch) beginTraces() (spans map[int]*Span) {
	given := b.sends
	b.eachUndecided(func(i int, s *Send) {
		traced, span := b.engine.beginTrace(s)
		if traced != s {
			if &b.sends[0] == &given[0] {
				b.sends = append([]*Send(nil), given...)
			}
			b.sends[i] = traced
		}
		if span != nil {
			if spans == nil {
				spans = make(map[int]*Span)
			}
			spans[i] = span
		}
	})
	return spans
}
