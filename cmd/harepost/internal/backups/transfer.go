package backups

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

// An upload holds one part in memory. S3 allows 10,000, so parts grow from 140 GiB on.
const minPartBytes, plannedParts = 16 << 20, 9000

// abortTimeout bounds the cleanup of a failed upload, which also delays a shutdown.
const abortTimeout = time.Second

// put makes the requests of a multipart upload itself. The library's PutObject would need a pipe and a
// goroutine, and does not take an unknown length on Google's servers.
func (b *bucket) put(ctx context.Context, name string, size int64, write func(io.Writer) error) error {
	s, err := b.connect(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	u := &upload{ctx: ctx, session: s, bucket: b, key: b.key(name), partBytes: int(max(minPartBytes, size/plannedParts))}
	if size > 0 {
		u.part = make([]byte, 0, u.partBytes)
	}
	if err = write(u); err == nil {
		err = b.explain(u.finish())
	}
	if err != nil && u.id != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = s.AbortMultipartUpload(ctx, b.name, u.key, u.id) // removeUnfinished tries again
	}
	return err
}

// An upload writes one object.
type upload struct {
	ctx       context.Context
	session   *session
	bucket    *bucket
	key       string
	partBytes int

	part []byte // not yet sent
	id   string // empty before the first part
	sent []minio.CompletePart
}

func (u *upload) Write(p []byte) (written int, _ error) {
	for written < len(p) {
		if len(u.part) == u.partBytes {
			if err := u.sendPart(); err != nil {
				return written, u.bucket.explain(err)
			}
		}
		n := min(len(p)-written, u.partBytes-len(u.part))
		u.part, written = append(u.part, p[written:written+n]...), written+n
	}
	return written, nil
}

// contentMD5 returns the checksum that every S3 server verifies, and that a bucket with object lock requires.
func (u *upload) contentMD5() string {
	sum := md5.Sum(u.part)
	return base64.StdEncoding.EncodeToString(sum[:])
}

func (u *upload) sendPart() (err error) {
	if u.id == "" {
		if u.id, err = u.session.NewMultipartUpload(u.ctx, u.bucket.name, u.key, minio.PutObjectOptions{}); err != nil {
			return err
		}
	}
	number := len(u.sent) + 1
	part, err := u.session.PutObjectPart(u.ctx, u.bucket.name, u.key, u.id, number, bytes.NewReader(u.part), int64(len(u.part)),
		minio.PutObjectPartOptions{Md5Base64: u.contentMD5(), DisableContentSha256: true})
	u.sent, u.part = append(u.sent, minio.CompletePart{PartNumber: number, ETag: part.ETag}), u.part[:0]
	return err
}

// finish sends the rest, which makes the object appear.
func (u *upload) finish() (err error) {
	if u.id == "" {
		_, err = u.session.PutObject(u.ctx, u.bucket.name, u.key, bytes.NewReader(u.part), int64(len(u.part)), u.contentMD5(), "",
			minio.PutObjectOptions{DisableContentSha256: true})
	} else if err = u.sendPart(); err == nil {
		_, err = u.session.CompleteMultipartUpload(u.ctx, u.bucket.name, u.key, u.id, u.sent, minio.PutObjectOptions{})
	}
	return err
}

func (b *bucket) open(ctx context.Context, name string) (io.ReadCloser, error) {
	s, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	d := &download{ctx: ctx, session: s, bucket: b, key: b.key(name)}
	if err := d.request(); err != nil {
		s.close()
		return nil, err
	}
	return d, nil
}

// A download reads one object, and resumes if its connection is lost.
type download struct {
	ctx     context.Context
	session *session
	bucket  *bucket
	key     string

	body   io.ReadCloser
	etag   string
	size   int64
	offset int64
	losses int // of connections, since the last byte
}

// request asks for the rest of the object.
func (d *download) request() error {
	var o minio.GetObjectOptions
	if d.offset > 0 {
		o.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
		o.Set("If-Match", `"`+d.etag+`"`)
	}
	body, info, _, err := d.session.GetObject(d.ctx, d.bucket.name, d.key, o)
	if err == nil {
		d.body, d.etag, d.size = body, info.ETag, max(d.size, info.Size)
	}
	return d.bucket.explain(err)
}

// Size returns the size of the object, or 0 if the server has not sent it.
func (d *download) Size() int64 { return d.size }

func (d *download) Read(p []byte) (int, error) {
	for {
		n, err := d.body.Read(p)
		if d.offset += int64(n); n > 0 {
			d.losses = 0
			return n, nil // the next Read returns an error again
		}
		if err == nil || err == io.EOF {
			return 0, err
		}
		if d.losses++; d.losses >= requestTries || d.ctx.Err() != nil {
			return 0, fmt.Errorf("the download ended after %d bytes: %w", d.offset, d.bucket.explain(err))
		}
		_ = d.body.Close() // it has failed already
		if err := d.request(); err != nil {
			return 0, err
		}
	}
}

func (d *download) Close() error {
	defer d.session.close()
	return d.body.Close()
}
