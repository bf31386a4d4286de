package jsondec

import (
	"strconv"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
)

// Warnings collects the warnings of a successful response. Their number is limited, because a
// request may have a hundred thousand unknown fields.
type Warnings struct {
	List    []string
	Limit   int // maximum length of List
	Dropped int // warnings beyond Limit
}

func (w *Warnings) reset() {
	clear(w.List)
	w.List, w.Dropped = w.List[:0], 0
}

// Warn adds a warning.
func (w *Warnings) Warn(text string) {
	if len(w.List) == w.Limit {
		w.Dropped++
		return
	}
	w.List = append(w.List, text)
}

// UnknownField warns about an ignored field. prefix is the path of its object, such as "delivery.".
func (w *Warnings) UnknownField(prefix string, name []byte) {
	w.Warn("unknown field " + problem.Quote(append([]byte(prefix), name...)) + " ignored")
}

// UnknownParameter warns about an ignored query parameter.
func (w *Warnings) UnknownParameter(name string) {
	w.Warn("unknown query parameter " + problem.Quote([]byte(name)) + " ignored")
}

// InsertInto inserts the warnings into the JSON object at the end of b.
func (w *Warnings) InsertInto(b []byte) []byte {
	return append(w.AppendWarnings(b[:len(b)-1]), '}')
}

// AppendWarnings appends `,"warnings":[...]`, or nothing.
func (w *Warnings) AppendWarnings(b []byte) []byte {
	if len(w.List) == 0 {
		return b
	}
	b = append(b, `,"warnings":[`...)
	for i, text := range w.List {
		if i > 0 {
			b = append(b, ',')
		}
		b = jsonenc.AppendString(b, text)
	}
	if w.Dropped > 0 {
		b = append(b, ',')
		b = jsonenc.AppendString(b, "and "+strconv.Itoa(w.Dropped)+" more")
	}
	return append(b, ']')
}
