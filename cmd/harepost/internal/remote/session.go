package remote

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// A Session makes the requests of one command. It retains the last response body, which --json
// prints, so that fields added by a newer server are not lost.
type Session struct {
	Flags
	API API

	// Client has the calls that do more than send a request. It shares the connections of API, and
	// its responses are retained too.
	*client.Client

	lastBody []byte
	warnings []string // from the headers of responses to Call
}

// Call makes one request, and decodes the response into out. in and out may be nil. Its error has
// advice and an exit status.
func (s *Session) Call(ctx context.Context, method string, route Route, in, out any) error {
	body, err := s.API.do(ctx, method, route.Path, in, out, func(text string) { s.warnings = append(s.warnings, text) })
	switch {
	case err == nil:
		s.lastBody = body
		return nil
	case route.kind != "":
		return s.ExplainFor(route.kind, route.id, err)
	}
	return s.Explain(err)
}

// TakeWarnings returns the warnings in the headers of the responses since its last call.
func (s *Session) TakeWarnings() []string {
	taken := s.warnings
	s.warnings = nil
	return taken
}

// Get reads a path into out, which may be nil, beside the command's own request. It does not retain
// the body, and does not explain its error.
func (s *Session) Get(ctx context.Context, path string, out any) error {
	_, err := s.API.Do(ctx, http.MethodGet, path, nil, out)
	return err
}

// BaseURL returns the server's URL, without /v1 or a slash at the end.
func (s *Session) BaseURL() string { return s.API.Base }

// Raw returns the last response body, or {} if it was not JSON.
func (s *Session) Raw() json.RawMessage {
	if !json.Valid(s.lastBody) {
		return json.RawMessage("{}")
	}
	return s.lastBody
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
