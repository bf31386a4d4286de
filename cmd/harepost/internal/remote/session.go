package remote

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// A Session is a client that retains the last response body. --json prints that body, so fields
// added by a newer server are not lost.
type Session struct {
	*client.Client
	Flags
	lastBody []byte
}

// Raw returns the last response body, or {} if it was not JSON.
func (s *Session) Raw() json.RawMessage {
	if !json.Valid(s.lastBody) {
		return json.RawMessage("{}")
	}
	return s.lastBody
}

// Printf prints the last response with --json, and otherwise the text.
func (s *Session) Printf(w io.Writer, format string, args ...any) error {
	if s.JSON {
		return terminal.PrintJSON(w, s.Raw())
	}
	_, err := fmt.Fprintf(w, format, args...)
	return err
}

// Rows returns the elements of the last response, which must be a page of a list.
func (s *Session) Rows() ([]json.RawMessage, error) {
	var page struct{ Data []json.RawMessage }
	err := json.Unmarshal(s.Raw(), &page)
	return page.Data, err
}

// ReplaceRows replaces the elements of the retained page.
func (s *Session) ReplaceRows(rows []json.RawMessage) error {
	page := map[string]any{}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(s.Raw(), &fields); err != nil {
		return err
	}
	for name, value := range fields {
		page[name] = value
	}
	page["data"] = rows
	var text bytes.Buffer
	if err := terminal.EncodeJSON(&text, page, ""); err != nil {
		return err
	}
	s.lastBody = text.Bytes()
	return nil
}
