package engine

import (
	"context"
	"slices"
	"sync"

	"github.com/harepost/harepost/internal/tracing"
)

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

// sendCopies saves an allocation for each traced send.
var sendCopies = sync.Pool{New: func() any { return new(Send) }}

// traceSend is Send for a copy of s with the traceparent that its delivery stores, since s is the caller's.
func (e *Engine) traceSend(ctx context.Context, a AccountID, s *Send) (Receipt, error) {
	trace, own := e.core.BeginAcceptance(s.Traceparent), sendCopies.Get().(*Send)
	*own = *s
	own.Traceparent = trace.Traceparent
	r, err := e.send(ctx, a, own)
	if trace.Span != nil {
		e.endTrace(trace.Span, a, s, r, err)
	}
	*own = Send{}
	sendCopies.Put(own)
	return r, err
}

// endTrace records the span of a send.
func (e *Engine) endTrace(span *Span, a AccountID, s *Send, r Receipt, err error) {
	span.AddText("harepost.target.host", s.Target.Host)
	e.core.EndAcceptance(span, "send", a, r.ID.String(), r.Duplicate, err)
}

// beginTraces gives the sends of a batch the traceparents that their deliveries store, and returns the
// sampled spans by index. It changes only copies, since the sends and their list are the caller's.
func (b *batch) beginTraces() (spans map[int]*Span) {
	var copies []Send
	b.eachUndecided(func(i int, s *Send) {
		trace := b.engine.core.BeginAcceptance(s.Traceparent)
		if trace.Traceparent == s.Traceparent && trace.Span == nil {
			return
		}
		if copies == nil {
			b.sends, copies, spans = slices.Clone(b.sends), make([]Send, len(b.sends)), make(map[int]*Span)
		}
		copies[i], b.sends[i] = *s, &copies[i]
		copies[i].Traceparent = trace.Traceparent
		if trace.Span != nil {
			spans[i] = trace.Span
		}
	})
	return spans
}
