package backups

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/minio/minio-go/v7"
)

// These constants set the size of the parts of an S3 multipart upload, which are unrelated to the parts
// of the shipped log. An upload keeps one part in memory. S3 allows 10,000 parts, so an object above
// 140 GiB uses parts larger than minPartBytes.
const minPartBytes, plannedParts = 16 << 20, 9000

// abortTimeout bounds the cleanup of a failed upload, which also delays a shutdown.
const abortTimeout = time.Second

// put implements Target, and makes the requests of a multipart upload itself. The library's PutObject
// would need a pipe and a goroutine, and does not accept an unknown length on Google's servers.
func (b *bucket) put(ctx context.Context, name string, size int64, write func(io.Writer) error) error {
	u := &upload{ctx: ctx, bucket: b, key: b.key(name), token: rand.Text(), partBytes: int(max(minPartBytes, size/plannedParts))}
	if size > 0 {
		if err := b.do(ctx, u.checkAbsent); err != nil { // fail before an upload that may take hours
			return err
		}
		u.part = make([]byte, 0, min(size, int64(u.partBytes)))
	}
	err := write(u)
	if err == nil {
		err = b.do(ctx, u.finish)
	}
	if err != nil && u.id != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = b.do(ctx, func(s *session) error { return s.AbortMultipartUpload(ctx, b.name, u.key, u.id) }) // removeUnfinished tries again
	}
	return err
}

// An upload writes one object.
type upload struct {
	ctx       context.Context
	bucket    *bucket
	key       string
	token     string // stored with the object, to tell it from another writer's
	partBytes int

	part []byte // not yet sent
	id   string // the multipart upload's id; empty before the first part is sent
	sent []minio.CompletePart
}

func (u *upload) Write(p []byte) (written int, _ error) {
	for written < len(p) {
		if len(u.part) == u.partBytes {
			if err := u.bucket.do(u.ctx, u.sendPart); err != nil {
				return written, err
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

// options returns the headers of the request that begins the object.
func (u *upload) options() minio.PutObjectOptions {
	return minio.PutObjectOptions{
		UserMetadata: map[string]string{tokenMetadata: u.token}, ServerSideEncryption: u.bucket.encryption, DisableContentSha256: true,
	}
}

func (u *upload) sendPart(s *session) (err error) {
	if u.id == "" {
		if u.id, err = s.NewMultipartUpload(u.ctx, u.bucket.name, u.key, u.options()); err != nil {
			return putError{err}
		}
	}
	number := len(u.sent) + 1
	part, err := s.PutObjectPart(u.ctx, u.bucket.name, u.key, u.id, number, bytes.NewReader(u.part), int64(len(u.part)),
		minio.PutObjectPartOptions{Md5Base64: u.contentMD5(), DisableContentSha256: true})
	if err != nil {
		return putError{err}
	}
	u.sent, u.part = append(u.sent, minio.CompletePart{PartNumber: number, ETag: part.ETag}), u.part[:0]
	return nil
}

// finish sends the remaining bytes, and creates the object.
func (u *upload) finish(s *session) error {
	if u.id != "" && len(u.part) > 0 { // an earlier try may have sent the last part
		if err := u.sendPart(s); err != nil {
			return err
		}
	}
	if u.isOnce() {
		if err := u.commit(s, false); err != nil {
			return putError{err}
		}
		return nil
	}
	return u.commitExclusive(s)
}

type onceKey struct{}

// once returns a context for the put of a name that no writer uses twice, such as a heartbeat or a part
// of the log. Such a put makes a single request. The request is not retried, because the content of a
// part may be erased in the meantime.
func once(ctx context.Context) context.Context { return context.WithValue(ctx, onceKey{}, true) }

func (u *upload) isOnce() bool { return u.ctx.Value(onceKey{}) != nil }

// commit makes the request after which the object exists.
func (u *upload) commit(s *session, isConditional bool) (err error) {
	var o minio.PutObjectOptions
	if u.id == "" {
		o = u.options()
	}
	if isConditional {
		o.SetMatchETagExcept("*")
	}
	if u.id == "" {
		var body io.Reader = bytes.NewReader(u.part)
		if u.isOnce() { // the library repeats only a request whose body can seek
			body = struct{ io.Reader }{body}
		}
		var stored minio.UploadInfo
		stored, err = s.PutObject(u.ctx, u.bucket.name, u.key, body, int64(len(u.part)), u.contentMD5(), "", o)
		if err == nil && u.isOnce() && u.bucket.deletesVersions {
			u.bucket.onlyVersions.Store(u.key, stored.VersionID)
		}
	} else {
		_, err = s.CompleteMultipartUpload(u.ctx, u.bucket.name, u.key, u.id, u.sent, o)
	}
	return err
}

func (b *bucket) open(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{ctx: ctx, bucket: b, key: b.key(name)}
	if err := b.do(ctx, d.request); err != nil {
		return nil, err
	}
	return d, nil
}

// A download reads one object, and resumes if its connection is lost.
type download struct {
	ctx    context.Context
	bucket *bucket
	key    string

	session *session // the session that body belongs to
	body    io.ReadCloser
	etag    string
	size    int64
	offset  int64
	losses  int       // the number of connections lost since the last byte arrived
	lostAt  time.Time // the time of the first of these losses
}

// request asks for the rest of the object.
func (d *download) request(s *session) error {
	var o minio.GetObjectOptions
	if d.offset > 0 {
		o.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
		o.Set("If-Match", `"`+d.etag+`"`)
	}
	body, info, _, err := s.GetObject(d.ctx, d.bucket.name, d.key, o)
	if err == nil {
		d.session, d.body, d.etag, d.size = s, body, info.ETag, max(d.size, info.Size)
	} else if isMissing, _ := s.isMissing(d.ctx, d.key, err); isMissing {
		return fs.ErrNotExist
	}
	return err
}

// Size returns the size of the object, or 0 if the server has not sent it.
func (d *download) Size() int64 { return d.size }

func (d *download) Read(p []byte) (int, error) {
	for {
		n, err := d.body.Read(p)
		d.offset += int64(n)
		if n > 0 {
			d.losses = 0
			return n, nil // the next Read returns an error again
		}
		if err == nil || err == io.EOF {
			return 0, err
		}
		d.losses++
		if d.losses == 1 {
			d.lostAt = time.Now()
		}
		if d.ctx.Err() != nil || d.losses >= requestTries && !awaitRetry(d.ctx, d.lostAt, d.bucket.explain(err)) {
			return 0, fmt.Errorf("the download ended after %d bytes: %w", d.offset, d.bucket.explain(err))
		}
		_ = d.Close() // it has failed already
		if err := d.bucket.do(d.ctx, d.request); err != nil {
			return 0, err
		}
	}
}

func (d *download) Close() error {
	defer d.session.release()
	return d.body.Close()
}
