package api

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// getBackup handles GET /v1/backup, which streams all data as a tar archive. An error after the
// first byte truncates the stream: the final chunk and the checksums are missing.
func (s *Server) getBackup(c *call) error {
	b, err := s.engine.Backup(s.ctx)
	if err != nil {
		return err
	}
	b.Manifest.Version = s.o.Version
	h := &c.HTTP.Response.Header
	h.SetContentType("application/x-tar")
	h.Set(fasthttp.HeaderContentDisposition, `attachment; filename="harepost-`+b.Manifest.CreatedAt.Format("20060102-150405")+`.tar"`)
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	if c.HTTP.IsHead() {
		return b.Close()
	}
	c.HTTP.SetBodyStream(s.streamBackup(b, c.HTTP.Conn()), -1)
	return nil
}

// streamBackup returns a reader for the backup. fasthttp closes it when the response has been
// written or has failed.
func (s *Server) streamBackup(b *engine.Backup, conn net.Conn) io.ReadCloser {
	ctx, cancel := context.WithCancel(s.ctx)
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		err := errors.Join(b.Write(ctx, w), b.Close())
		if err != nil && ctx.Err() == nil {
			s.log.Error("backup failed while streaming; discard the partial file and retry", "error", err)
		}
		w.CloseWithError(err)
	}()
	return &backupStream{PipeReader: r, conn: conn, timeout: s.o.WriteTimeout, stop: func() { cancel(); <-done }}
}

// A backupStream extends the write deadline for each chunk. The timeout then applies to a client
// that stops reading, whatever the size of the backup.
type backupStream struct {
	*io.PipeReader
	conn    net.Conn
	timeout time.Duration
	stop    func()
}

func (b *backupStream) Read(p []byte) (int, error) {
	if err := b.conn.SetWriteDeadline(time.Now().Add(b.timeout)); err != nil {
		return 0, err
	}
	return b.PipeReader.Read(p)
}

// Close cancels the backup if it is still running, and waits for its cleanup.
func (b *backupStream) Close() error {
	err := b.PipeReader.Close()
	b.stop()
	return err
}
