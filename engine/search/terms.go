package search

import (
	"encoding/hex"
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/tracing"
)

// A Term is a text or one of its words, which may be a mark of a request.
type Term struct {
	Text    string
	IsWhole bool   // the text has no other word
	TraceID string // in lower case, if Text is one or is a traceparent
}

// IsPath reports whether the term is a whole text with a slash, which is looked for in URLs. A bare word or
// host would list most sends, beside the object that it names.
func (t *Term) IsPath() bool { return t.IsWhole && len(t.Text) > 1 && strings.Contains(t.Text, "/") }

// Terms are the terms of a text, the whole ones first.
type Terms []Term

// Add appends a term, unless it is known.
func (ts *Terms) Add(text string, isWhole bool) {
	if text == "" || slices.ContainsFunc(*ts, func(t Term) bool { return t.Text == text }) {
		return
	}
	t, lower := Term{Text: text, IsWhole: isWhole}, strings.ToLower(text)
	if id, err := hex.DecodeString(lower); err == nil && len(id) == len(tracing.Context{}.Trace) {
		t.TraceID = lower
	} else if c := tracing.Parse(lower); c.IsValid() {
		t.TraceID = hex.EncodeToString(c.Trace[:])
	}
	*ts = append(*ts, t)
}

// Marks are the texts by which a sender knows its request. Any may be empty.
type Marks struct {
	SourceKey, EventID, IdempotencyKey, OrderingKey, Traceparent string
	Labels, Tags                                                 []string
}

// Match returns the API's name for the mark that a term equals in any case, or "". The match is exact
// unless the term is one word of several, which may be a mark by chance.
func (ts Terms) Match(m *Marks) (field string, exact bool) {
	for i := range ts {
		t := &ts[i]
		equals := func(mark string) bool { return strings.EqualFold(mark, t.Text) }
		switch {
		case t.TraceID != "" && len(m.Traceparent) > 3 && strings.HasPrefix(m.Traceparent[3:], t.TraceID):
			return "trace_id", true
		case equals(m.SourceKey):
			field = "source_key"
		case equals(m.EventID):
			field = "event_id"
		case equals(m.IdempotencyKey):
			field = "idempotency_key"
		case equals(m.OrderingKey):
			field = "ordering_key"
		case slices.ContainsFunc(m.Labels, equals):
			field = "label"
		case slices.ContainsFunc(m.Tags, equals):
			field = "tag"
		default:
			continue
		}
		return field, t.IsWhole
	}
	return "", false
}
