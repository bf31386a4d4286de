package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// An Export selects the deliveries that have ended in a period. Periods that meet miss no delivery and share none.
type Export struct {
	Filter     Filter    // without Limit and AccountID; Cursor continues an export that has failed
	EndedSince time.Time // zero: from the oldest that is stored
	EndedUntil time.Time // excluded; zero: now

	IncludePayload bool // adds headers, bodies and responses
}

// ErrExportIncomplete means that an export was cut off.
var ErrExportIncomplete = errors.New("the export is incomplete")

// exportLineStart begins the line of every delivery.
const exportLineStart = `{"queue_id":"`

// Export writes the deliveries to w, one JSON object per line. It writes only whole lines, and returns the id in the
// last, which is the Filter.Cursor from which an export continues after an error. If the server has deleted a part
// of the period, Export writes the rest, and returns an [*Error] with the status 410.
//
// The client's timeout applies only to the start of the response.
func (c *Client) Export(ctx context.Context, x Export, w io.Writer) (lastID string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	resp, err := c.beginStream(ctx, cancel, call{method: http.MethodGet, path: "/v1/deliveries/export" + x.query(), bearer: c.key}, "application/x-ndjson")
	if err != nil {
		return "", fmt.Errorf("client: export: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != "application/x-ndjson" {
		body, _ := apicall.Read(resp, 1<<20) // the status is enough
		return "", fmt.Errorf("client: export: %w", newError(resp, body))
	}
	out := bufio.NewWriterSize(w, 64<<10)
	lastID, err = copyExport(out, resp)
	if failure := out.Flush(); failure != nil {
		return "", failure
	}
	return lastID, err
}

func (x *Export) query() string {
	q := x.Filter.query()
	for name, t := range map[string]time.Time{"ended_since": x.EndedSince, "ended_until": x.EndedUntil} {
		if !t.IsZero() {
			q.Set(name, filterTime(t))
		}
	}
	if x.IncludePayload {
		q.Set("include", "payload")
	}
	return pageQuery(q, 0, x.Filter.Cursor)
}

// copyExport copies the lines of deliveries. Another line is the error that has ended the response.
func copyExport(w io.Writer, resp *http.Response) (lastID string, _ error) {
	for in := bufio.NewReaderSize(resp.Body, 64<<10); ; {
		line, err := in.ReadBytes('\n')
		rest, isDelivery := bytes.CutPrefix(line, []byte(exportLineStart))
		switch {
		case err == io.EOF && len(line) == 0:
			return lastID, nil
		case !isDelivery && json.Valid(line):
			return lastID, fmt.Errorf("client: export: %w", errorOfLine(resp, line))
		case err != nil:
			return lastID, fmt.Errorf("client: %w: %w", ErrExportIncomplete, err)
		case !isDelivery:
			return lastID, fmt.Errorf("client: %w: a line is no delivery", ErrExportIncomplete)
		}
		if _, err := w.Write(line); err != nil {
			return lastID, err
		}
		id, _, _ := bytes.Cut(rest, []byte(`"`))
		lastID = string(id)
	}
}

// errorOfLine returns the error in a stream's last line, with the status that it would have had as a response.
func errorOfLine(resp *http.Response, line []byte) error {
	var last struct{ Status int }
	_ = json.Unmarshal(line, &last) // a line without a status counts as 500
	failed := *resp
	failed.StatusCode = cmp.Or(last.Status, http.StatusInternalServerError)
	return newError(&failed, line)
}
