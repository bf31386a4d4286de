package jsondec

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"strconv"
)

// Warnings collects the warnings of a successful response. Their number is limited, because a
// request may have thousands of headers that are not forwarded.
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

// Texts returns the warnings as a response lists them.
func (w *Warnings) Texts() []string {
	if w.Dropped == 0 || len(w.List) == 0 {
		return w.List
	}
	return append(slices.Clip(w.List), "and "+strconv.Itoa(w.Dropped)+" more")
}

// MarshalJSONTo makes w the last part of a response: the member "warnings", or none.
func (w *Warnings) MarshalJSONTo(enc *jsontext.Encoder) error {
	return json.MarshalEncode(enc, struct {
		Warnings []string `json:"warnings,omitempty"`
	}{w.Texts()})
}
