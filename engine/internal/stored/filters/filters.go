// Package filters lists the fields of a delivery.Filter, for all code that handles every field in the
// same way: the API's parser and responses, the audit trail, and the encoding of a job. If any of
// that code missed a field, a purge would match more deliveries than the user asked for.
//
// A new field needs a comparison in Filter.Match, and a row in [All] with the next unused tag.
package filters

import (
	"fmt"
	"reflect"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

type filter = delivery.Filter

// A Field describes one field of a filter.
type Field struct {
	Name string // in the API and the audit trail

	// In returns a pointer to the field in a filter.
	In func(*filter) any

	Protocol int    // the first version that stores it in a job; 0 for all versions
	Tag      uint64 // see codec.Coder.Optional; 0 for the fields of release 0.3.0, which have fixed places

	Implied bool          // the request gives it outside its filter, and it is never shown
	Hidden  bool          // its value may be a secret, so the audit trail has only its name
	prefix  fanout.Prefix // of an id
}

// All lists the fields in the order of the audit trail.
var All = []Field{
	{Name: "status", In: func(f *filter) any { return &f.Status }},
	{Name: "dead", In: func(f *filter) any { return &f.Dead }, Implied: true},
	{Name: "pending", In: func(f *filter) any { return &f.Pending }, Implied: true},
	{Name: "failed", In: func(f *filter) any { return &f.Failed }, Protocol: protocol.Records, Implied: true},
	{Name: "since", In: func(f *filter) any { return &f.Since }},
	{Name: "until", In: func(f *filter) any { return &f.Until }},
	{Name: "updated_since", In: func(f *filter) any { return &f.UpdatedSince }, Protocol: protocol.Release0_3},
	{Name: "failed_since", In: func(f *filter) any { return &f.FailedSince }, Protocol: protocol.Release0_3},
	{Name: "app", In: func(f *filter) any { return &f.App }, Protocol: protocol.Release0_3, prefix: fanout.AppPrefix},
	{Name: "endpoint", In: func(f *filter) any { return &f.Endpoint }, Protocol: protocol.Release0_3, prefix: fanout.EndpointPrefix},
	{Name: "event_type", In: func(f *filter) any { return &f.EventType }, Protocol: protocol.Release0_3},
	{Name: "queue", In: func(f *filter) any { return &f.Queue }, Protocol: protocol.Release0_3},
	{Name: "schedule_id", In: func(f *filter) any { return &f.ScheduleID }, Protocol: protocol.Release0_3},
	{Name: "callback_of", In: func(f *filter) any { return &f.CallbackOf }, Protocol: protocol.Release0_3},
	{Name: "key_id", In: func(f *filter) any { return (*account.KeyID)(&f.KeyID) }, Protocol: protocol.Release0_4, Tag: 1},
	{Name: "as_of", In: func(f *filter) any { return &f.AsOf }, Protocol: protocol.Release0_11, Tag: 2, Implied: true},
	{Name: "host", In: func(f *filter) any { return &f.Host }},
	{Name: "destination", In: func(f *filter) any { return &f.Destination }, Protocol: protocol.Records},
	{Name: "label", In: func(f *filter) any { return &f.Label }},
	{Name: "cause", In: func(f *filter) any { return &f.Cause }, Protocol: protocol.Records},
	{Name: "response_status", In: func(f *filter) any { return &f.ResponseStatus }, Protocol: protocol.Records},
	{Name: "target", In: func(f *filter) any { return &f.TargetPrefix }, Hidden: true},
	{Name: "target_contains", In: func(f *filter) any { return &f.TargetContains }, Protocol: protocol.Records, Hidden: true},
	{Name: "payload", In: func(f *filter) any { return &f.Payload }, Protocol: protocol.Release0_11, Tag: 3, Hidden: true},
	{Name: "hidden_urls", In: func(f *filter) any { return &f.HidesURLs }, Protocol: protocol.Release0_12, Tag: 4, Implied: true},
	{Name: "idempotency_key", In: func(f *filter) any { return &f.IdempotencyKey }, Hidden: true},
	{Name: "ordering_key", In: func(f *filter) any { return &f.OrderingKey }, Hidden: true},
}

// IsSet reports whether the field narrows a filter.
func (d *Field) IsSet(f *delivery.Filter) bool {
	if t, ok := d.In(f).(*time.Time); ok {
		return !t.IsZero() // in any zone
	}
	return !reflect.ValueOf(d.In(f)).Elem().IsZero()
}

// Text returns the field's value as the API shows it, or "" if it is not set. A time keeps its precision.
func (d *Field) Text(f *delivery.Filter) string {
	if !d.IsSet(f) {
		return ""
	}
	switch v := d.In(f).(type) {
	case *time.Time:
		return v.UTC().Format(time.RFC3339Nano)
	case *[20]byte:
		return d.prefix.Format(*v)
	default:
		return fmt.Sprint(reflect.ValueOf(v).Elem())
	}
}

// Need returns what the nodes of a cluster need to read a job with a filter. Older nodes refuse such a
// job, and so never run it with a wider filter.
func Need(f *delivery.Filter) (need protocol.Need) {
	for _, field := range All {
		if field.IsSet(f) {
			need.Raise(protocol.Need{Version: field.Protocol, Feature: "a job with " + field.Name})
		}
	}
	return need
}
