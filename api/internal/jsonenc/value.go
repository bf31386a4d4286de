package jsonenc

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"iter"
	"time"
	"unicode/utf8"
)

// If returns v if given is true, and null otherwise.
func If[T any](given bool, v T) *T {
	if !given {
		return nil
	}
	return new(v)
}

// OrNull returns null for 0 or the empty string.
func OrNull[T string | int | int64 | float64](v T) *T { return If(v != *new(T), v) }

// TimeOrNull returns null for the zero time.
func TimeOrNull(t time.Time) *time.Time { return If(!t.IsZero(), t) }

// ListOrNull returns null for an empty list.
func ListOrNull(list []string) *[]string { return If(len(list) > 0, list) }

// CountOrNull returns null for a negative count, which is not known.
func CountOrNull(n int64) *int64 { return If(n >= 0, n) }

// Millis returns d in milliseconds, to the microsecond: 1.25, 0.08, 84.
func Millis(d time.Duration) float64 {
	return float64(max(d, 0).Round(time.Microsecond).Microseconds()) / 1000
}

// MillisOrNull returns null unless d is positive.
func MillisOrNull(d time.Duration) *float64 { return If(d > 0, Millis(d)) }

// Bytes returns raw as text, in base64 if it is not UTF-8.
func Bytes(raw []byte) (text *string, encoding string) {
	if utf8.Valid(raw) {
		return new(string(raw)), ""
	}
	return new(base64.StdEncoding.EncodeToString(raw)), "base64"
}

// Each returns the view of each item.
func Each[T, V any](items []T, view func(*T) V) []V {
	views := make([]V, len(items))
	for i := range items {
		views[i] = view(&items[i])
	}
	return views
}

// Pairs is an object of strings whose names keep their order and may repeat.
type Pairs iter.Seq2[string, string]

// MarshalJSONTo implements json.MarshalerTo.
func (p Pairs) MarshalJSONTo(enc *jsontext.Encoder) error {
	tokens := []jsontext.Token{jsontext.BeginObject}
	for name, value := range p {
		tokens = append(tokens, jsontext.String(name), jsontext.String(value))
	}
	for _, token := range append(tokens, jsontext.EndObject) {
		if err := enc.WriteToken(token); err != nil {
			return err
		}
	}
	return nil
}
