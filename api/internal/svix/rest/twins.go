package rest

import (
	"math"
	"slices"
	"time"

	"github.com/harepost/harepost/api/internal/fields"
)

// Twins are the values of a field with two names, one for each generation of Svix's libraries. Responses
// have both, so a client that writes one back may have changed either.
type Twins[T any] struct {
	Newer, Older T

	in           *fields.Object
	newer, older fields.Field
	same         func(a, b T) bool
	conflict     string // the rule that different values break
}

// NewTwins returns the twins with two names. The caller reads their values.
func NewTwins[T any](in *fields.Object, newer, older string, same func(a, b T) bool) Twins[T] {
	conflict := "is another name for " + newer + ", which has a different value: give both the same, or leave one out"
	return Twins[T]{in: in, newer: in.Field(newer), older: in.Field(older), same: same, conflict: conflict}
}

// ReadRate reads a number of messages per second.
func ReadRate(in *fields.Object) Twins[int] {
	t := NewTwins(in, "throttleRate", "rateLimit", func(a, b int) bool { return a == b })
	t.Newer, t.Older = t.newer.Int(1, math.MaxUint16), t.older.Int(1, math.MaxUint16)
	return t
}

// ReadSubscription reads the event types that an endpoint receives.
func (c *Call) ReadSubscription(in *fields.Object, minItems, maxItems int) Twins[[]string] {
	t := NewTwins(in, "eventTypes", "filterTypes", slices.Equal[[]string])
	t.Newer, t.Older = ReadSet(t.newer, minItems, maxItems, c.readSubscribedType), ReadSet(t.older, minItems, maxItems, c.readSubscribedType)
	return t
}

// Resolve returns the value that replaces stored: of two different ones, the one that the client has
// changed. It records an error if that is uncertain. updatedAt is the time of stored, and zero for a
// new object. partial means that an absent field keeps its value.
func (t Twins[T]) Resolve(stored T, updatedAt time.Time, partial bool) T {
	var none T
	readAt := t.in.Peek("updatedAt")
	isWrittenBack := readAt.Given() && !updatedAt.IsZero()
	switch {
	case partial && !t.newer.Present() && !t.older.Present():
		return stored
	case !t.older.Present() || t.same(t.Newer, t.Older):
		return t.Newer
	case !t.newer.Present():
		return t.Older
	case !isWrittenBack && (t.same(t.Newer, none) || t.same(t.Older, none)):
		// Typed clients send null for a name that they do not use. In a patch, it may also clear the value.
		value := t.Newer
		if t.same(value, none) {
			value = t.Older
		}
		if !partial || !t.same(value, stored) {
			return value
		}
	case isWrittenBack && !isTime(readAt, updatedAt):
		// The client has read another value than stored, so a repeat of its request would undo the change.
	case t.same(t.Older, stored):
		return t.Newer
	case isWrittenBack && t.same(t.Newer, stored): // without the time, it may repeat a change of the newer name
		return t.Older
	}
	t.older.Fail(t.conflict)
	return stored
}

// isTime reports whether a field has a time, to the millisecond that every client keeps.
func isTime(f fields.Field, want time.Time) bool {
	got, err := time.Parse(time.RFC3339, f.TextIfAny())
	return err == nil && got.UnixMilli() == want.UnixMilli()
}
