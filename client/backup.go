package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// ErrBackupIncomplete means that the backup stream was truncated. Discard the output.
var ErrBackupIncomplete = errors.New("backup is incomplete")

// Backup writes a consistent copy of the server's data to w, as a tar stream for "harepost
// restore". It requires Options.AdminToken, which may be a token with ScopeBackup. Options.Timeout
// limits the wait for the response to start; after that only ctx applies. Backup checks that the
// archive is complete, and "harepost check" verifies its contents. It returns ErrConflict while
// another backup runs.
func (c *Client) Backup(ctx context.Context, w io.Writer) error {
	if err := c.backup(ctx, w); err != nil {
		if _, responded := errors.AsType[*Error](err); responded {
			return err
		}
		return fmt.Errorf("client: backup: %w", err)
	}
	return nil
}

func (c *Client) backup(ctx context.Context, w io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	resp, err := c.beginBackup(ctx, cancel)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		response, err := apicall.Read(resp, maxResponseBytes)
		if err != nil {
			return fmt.Errorf("read response with status %d: %w", resp.StatusCode, err)
		}
		return newError(resp, response)
	}
	var end tarEnd
	if _, err := io.Copy(io.MultiWriter(w, &end), resp.Body); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return fmt.Errorf("%w: %w", ErrBackupIncomplete, err)
		}
		return err
	}
	if !end.reached() {
		return fmt.Errorf("%w: the archive has no end marker", ErrBackupIncomplete)
	}
	return nil
}

// beginBackup sends the request and waits for the response headers, up to the client's timeout.
func (c *Client) beginBackup(ctx context.Context, cancel func()) (*http.Response, error) {
	req := c.request(call{method: http.MethodGet, path: "/v1/backup", bearer: c.options.AdminToken})
	req.Accept = "application/x-tar, application/json"
	untimed := c.http
	untimed.Timeout = 0
	late := func() bool { return false }
	if c.http.Timeout > 0 {
		timer := time.AfterFunc(c.http.Timeout, cancel)
		late = func() bool { return !timer.Stop() }
	}
	resp, err := req.Start(ctx, untimed)
	if late() {
		if err == nil { // the response raced with the timer and is already cancelled
			resp.Body.Close()
		}
		return nil, fmt.Errorf("no response within %s: %w", c.http.Timeout, context.DeadlineExceeded)
	}
	return resp, err
}

// A tarEnd detects the two zero blocks that end a complete tar stream. A server that fails
// mid-stream may have no other way to signal the failure.
type tarEnd struct {
	bytes int64
	zeros int64 // number of trailing zero bytes
}

const tarBlock = 512

// Write counts the bytes of p and discards them.
func (e *tarEnd) Write(p []byte) (int, error) {
	e.bytes += int64(len(p))
	tail := len(p) - len(bytes.TrimRight(p, "\x00"))
	if tail < len(p) {
		e.zeros = 0
	}
	e.zeros += int64(tail)
	return len(p), nil
}

func (e *tarEnd) reached() bool { return e.bytes%tarBlock == 0 && e.zeros >= 2*tarBlock }
