// Package tracing declares spans, and decides which to record. It has no I/O and no goroutines.
//
// A span's ids are chosen when its work begins, because they are stored or sent. The span itself is
// built afterwards, and only if it is sampled. An unsampled send thus costs two random numbers and no
// allocation, and only the server's exporter links OpenTelemetry's libraries.
package tracing

import (
	"encoding/binary"
	"strings"
	"time"
)

// A Tracer holds the settings of tracing. It is safe for concurrent use.
type Tracer struct {
	// Ratio is the share of the traces to sample, from 0 to 1.
	Ratio float64

	// FollowParent lets a caller's traceparent decide instead of Ratio.
	FollowParent bool

	// ToReceivers adds a traceparent to the requests of deliveries.
	ToReceivers bool

	// Record takes over a finished span. It must not block.
	Record func(*Span)
}

// Begin returns the Context for work that parent has asked for. Without a parent, a sampled span
// begins a trace. For an unsampled span the result is the parent, which may be zero.
func (t *Tracer) Begin(parent Context) Context {
	c := parent
	if !parent.IsValid() {
		c.Trace = newTraceID()
	}
	if !parent.IsValid() || !t.FollowParent {
		// This is the rule of OpenTelemetry's Go SDK, so services with one ratio sample the same traces.
		c.Sampled = binary.BigEndian.Uint64(c.Trace[8:])>>1 < uint64(t.Ratio*(1<<63))
	}
	parent.Sampled = false
	if !c.Sampled {
		return parent
	}
	return c.Child()
}

// NewTrace returns the Context for the first span of a sampled trace.
func NewTrace() Context { return Context{Trace: newTraceID(), Sampled: true}.Child() }

// A Kind is a span's role. The values are the numbers that OTLP defines.
type Kind int32

// The kinds in use.
const (
	Internal Kind = 1
	Client   Kind = 3
	Producer Kind = 4
)

// A Span is one finished operation. It must have no URL path, header or body, and no text of an
// error, which may quote those.
type Span struct {
	Context
	Parent     Context // in the same trace, or zero
	Link       Context // in another trace, or zero
	Name       string
	Kind       Kind
	Start, End time.Time
	Attributes []Attribute
	Failed     bool
}

// An Attribute is a named string, int64 or bool.
type Attribute struct {
	Key   string
	Value any
}

// AddText adds a copy of a value, unless it is empty. The original may share memory with a payload.
func (s *Span) AddText(key, value string) {
	if value != "" {
		s.Attributes = append(s.Attributes, Attribute{key, strings.ToValidUTF8(strings.Clone(value), "?")})
	}
}

// AddNumber adds a value, unless it is 0.
func (s *Span) AddNumber(key string, value int) {
	if value != 0 {
		s.Attributes = append(s.Attributes, Attribute{key, int64(value)})
	}
}

// AddFlag adds a value, unless it is false.
func (s *Span) AddFlag(key string, value bool) {
	if value {
		s.Attributes = append(s.Attributes, Attribute{key, true})
	}
}

// Fail marks the span as failed. class must be one of a few fixed words, or a status code.
func (s *Span) Fail(class string) {
	s.Failed = true
	s.AddText("error.type", class)
}
