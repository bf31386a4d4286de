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

// ErrBackupFailed means that the server has not made the backup that BackUpNow has requested.
var ErrBackupFailed = errors.New("the backup failed")

// A StoredBackup is a checked backup in the server's --backup-to.
type StoredBackup struct {
	Location  string    `json:"location"` // a path or URL for "harepost restore"
	CreatedAt time.Time `json:"created_at"`
	Bytes     int64     `json:"bytes"`
	Warning   string    `json:"-"` // why it has deleted no older backup, if it should have
}

// BackUpNow has the server make a backup into its --backup-to, and waits for it. It requires
// Options.AdminToken, which may be a token with ScopeBackup. It returns ErrConflict if the server
// has no such target, or a backup is running. If ctx ends first, the server continues.
func (c *Client) BackUpNow(ctx context.Context) (StoredBackup, error) {
	type status struct {
		Request, Error string
		Last           StoredBackup
	}
	s, err := decoded[status](ctx, c.doAdmin, http.MethodPost, "/v1/backups", nil)
	if err == nil {
		s, err = poll(ctx, s, func(ctx context.Context) (status, error) {
			return decoded[status](ctx, c.doAdmin, http.MethodGet, "/v1/backups", nil)
		}, func(s status) bool { return s.Request != "running" })
	}
	switch {
	case err != nil:
		return StoredBackup{}, err
	case s.Request == "failed":
		return StoredBackup{}, fmt.Errorf("%w, and the server retries it: %s", ErrBackupFailed, s.Error)
	case s.Request != "succeeded":
		return StoredBackup{}, fmt.Errorf("%w: the server has restarted or its leader has changed; try again", ErrBackupFailed)
	}
	s.Last.Warning = s.Error
	return s.Last, nil
}

// Activate lets a server that was restored as a copy deliver, and reports whether it was one. It
// requires Options.AdminToken. Stop the original first, or both deliver.
func (c *Client) Activate(ctx context.Context) (wasCopy bool, _ error) {
	result, err := decoded[struct{ Activated bool }](ctx, c.doAdmin, http.MethodPost, "/v1/activate", nil)
	return result.Activated, err
}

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
	resp, err := c.beginStream(ctx, cancel, call{method: http.MethodGet, path: "/v1/backup", bearer: c.options.AdminToken}, "application/x-tar")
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

// beginStream sends a request and waits for the response headers, up to the client's timeout.
func (c *Client) beginStream(ctx context.Context, cancel func(), what call, mediaType string) (*http.Response, error) {
	req := c.request(what)
	req.Accept = mediaType + ", application/json"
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
