package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/apicall"
)

// A Session is a client that retains the last response body. --json prints that body, so fields
// added by a newer server are not lost.
type Session struct {
	*client.Client
	Flags
	lastBody []byte

	base, bearer string
	http         *http.Client
}

// maxResponseBytes limits a response of Get.
const maxResponseBytes = 64 << 20

// Get reads a path for which the client has no call into out, which may be nil. It does not retain
// the body. A refusal is a *client.Error.
func (s *Session) Get(ctx context.Context, path string, out any) error {
	resp, err := apicall.Request{Method: http.MethodGet, URL: s.base + path, Bearer: s.bearer, UserAgent: UserAgent()}.Start(ctx, *s.http)
	if err != nil {
		return err
	}
	body, err := apicall.Read(resp, maxResponseBytes)
	if err != nil {
		return err
	}
	if resp.StatusCode == http.StatusOK {
		return apicall.Decode(resp, body, out)
	}
	var text struct{ Error string }
	_ = json.Unmarshal(body, &text) // a proxy's page has none
	return &client.Error{
		Status: resp.StatusCode, Message: cmp.Or(text.Error, http.StatusText(resp.StatusCode)), Detail: apicall.Detail(body),
		RetryAfter: apicall.RetryAfter(resp), RequestID: apicall.RequestID(resp), Body: body,
	}
}

// BaseURL returns the server's URL, without /v1 or a slash at the end.
func (s *Session) BaseURL() string { return s.base }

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
