package otlp

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/resource"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/harepost/harepost/internal/tracing"
)

// describeService returns the resource of all spans. The environment overrides o. After an error, the
// result has what could be read.
func describeService(o Options) (*resourcepb.Resource, error) {
	own := []attribute.KeyValue{attribute.String("service.name", "harepost"), attribute.String("service.version", o.Version)}
	if o.Node != "" {
		own = append(own, attribute.String("service.instance.id", o.Node))
	}
	found, err := resource.New(context.Background(), resource.WithAttributes(own...), resource.WithHost(), resource.WithFromEnv())
	described := new(resourcepb.Resource)
	for _, a := range found.Attributes() {
		described.Attributes = append(described.Attributes, encodeAttribute(tracing.Attribute{Key: string(a.Key), Value: a.Value.AsString()}))
	}
	return described, err
}

func encodeAttribute(a tracing.Attribute) *commonpb.KeyValue {
	value := new(commonpb.AnyValue)
	switch v := a.Value.(type) {
	case string:
		value.Value = &commonpb.AnyValue_StringValue{StringValue: validText(v)}
	case int64:
		value.Value = &commonpb.AnyValue_IntValue{IntValue: v}
	case bool:
		value.Value = &commonpb.AnyValue_BoolValue{BoolValue: v}
	}
	return &commonpb.KeyValue{Key: validText(a.Key), Value: value}
}

// validText replaces what is not UTF-8, for which protobuf would refuse the whole batch.
func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// encodeSpan returns a message that shares memory with s.
func encodeSpan(s *tracing.Span) *tracepb.Span {
	const sampled = 1
	out := &tracepb.Span{
		TraceId: s.Trace[:], SpanId: s.Span[:], Flags: sampled, Name: validText(s.Name), Kind: tracepb.Span_SpanKind(s.Kind),
		StartTimeUnixNano: uint64(s.Start.UnixNano()), EndTimeUnixNano: uint64(s.Start.UnixNano() + int64(s.End.Sub(s.Start))),
		Attributes: make([]*commonpb.KeyValue, len(s.Attributes)),
	}
	for i, a := range s.Attributes {
		out.Attributes[i] = encodeAttribute(a)
	}
	if s.Parent.IsValid() {
		out.ParentSpanId = s.Parent.Span[:]
	}
	if s.Link.IsValid() {
		out.Links = []*tracepb.Span_Link{{TraceId: s.Link.Trace[:], SpanId: s.Link.Span[:], Flags: sampled}}
	}
	if s.Failed {
		out.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR}
	}
	return out
}
