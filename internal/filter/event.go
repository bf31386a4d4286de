package filter

import (
	"bytes"
	"encoding/json/v2"
	"time"
	"unicode/utf8"
)

// An Event is what filters test. Its fields must not change after the first Match.
type Event struct {
	ID, Topic      string // an empty ID is missing
	Time           time.Time
	Channels, Tags []string // under "metadata"
	Data           []byte   // missing if it is text other than JSON

	fields map[string]*value
	data   value
	steps  int // taken by all filters so far

	// unreadable means that Data may have fields that cannot be read. It is binary, or begins like
	// JSON and is malformed or too deep.
	unreadable bool
}

// field returns a field of the event, or nil.
func (e *Event) field(name string) *value {
	if name == "data" {
		return e.payload()
	}
	if v, ok := e.fields[name]; ok || name == "id" && e.ID == "" {
		return v
	}
	var content any
	switch name {
	case "id":
		content = e.ID
	case "topic":
		content = e.Topic
	case "time":
		content = e.Time.UTC().Format(time.RFC3339)
	default:
		content = map[string][]string{"channels": e.Channels, "tags": e.Tags}
	}
	raw, _ := json.Marshal(content, lenient...) // strings cannot fail
	if e.fields == nil {
		e.fields = make(map[string]*value)
	}
	e.fields[name] = &value{raw: raw}
	return e.fields[name]
}

// payload returns the field "data", or nil if that is not JSON.
func (e *Event) payload() *value {
	if v := &e.data; v.raw == nil {
		v.raw = bytes.TrimSpace(bytes.TrimPrefix(e.Data, []byte("\uFEFF")))
		if v.isContainer() {
			e.unreadable = v.open() == nil
		} else if !isValid(v.raw) {
			e.unreadable, v.raw = !utf8.Valid(v.raw) || bytes.IndexByte(v.raw, 0) >= 0, []byte{}
		}
	}
	if len(e.data.raw) == 0 || e.unreadable {
		return nil
	}
	return &e.data
}
