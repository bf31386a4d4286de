package backups

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
)

// A bucket is a Target on an S3 server.
type bucket struct {
	name, prefix string
	query        string   // as the URL had it
	endpoint     *url.URL // nil: Amazon's
	region       string   // empty: the server is asked
}

const (
	// stallTimeout ends a connection that makes no progress. A transfer as a whole may take hours.
	stallTimeout = 2 * time.Minute

	// requestTries bounds the tries of one request. The scheduler repeats a whole backup.
	requestTries = 4
)

func (b *bucket) key(name string) string { return path.Join(b.prefix, name) }

// keyPrefix returns the start of the keys in a folder.
func (b *bucket) keyPrefix(folder string) string {
	return strings.TrimPrefix(b.key(folder)+"/", "/")
}

func (b *bucket) Locate(name string) string {
	return strings.TrimSuffix("s3://"+path.Join(b.name, b.key(name))+"?"+b.query, "?")
}

// A session is a client for one operation. A new one reads the files of credentials and CAs again.
type session struct {
	minio.Core
	close func()
}

func (b *bucket) connect(ctx context.Context) (*session, error) {
	host, secure := "s3.amazonaws.com", true
	if b.endpoint != nil {
		host, secure = b.endpoint.Host, b.endpoint.Scheme == "https"
	}
	t, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	if file := variable("AWS_CA_BUNDLE"); file != "" && secure {
		if t.TLSClientConfig.RootCAs, err = flagvalue.ReadCAs("AWS_CA_BUNDLE", file); err != nil {
			return nil, err
		}
	}
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn}, nil
	}
	creds, err := b.findCredentials()
	if err != nil {
		return nil, err
	}
	client, err := minio.New(host, &minio.Options{Creds: creds, Secure: secure, Region: b.region, Transport: t, MaxRetries: requestTries})
	if err != nil {
		return nil, err
	}
	if err := checkCredentials(ctx, creds, client.CredContext()); err != nil {
		t.CloseIdleConnections()
		return nil, err
	}
	return &session{minio.Core{Client: client}, t.CloseIdleConnections}, nil
}

// checkCredentials obtains the credentials, so that a failure of their source is reported as such.
func checkCredentials(ctx context.Context, creds *credentials.Credentials, cc *credentials.CredContext) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	cc.Context = ctx
	v, err := creds.GetWithContext(cc)
	if err == nil && v.AccessKeyID == "" {
		err = errors.New("the profile has no key")
	}
	if err != nil {
		return fmt.Errorf("get the credentials of the profile or role: %w; or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", err)
	}
	return nil
}

// A watchedConn fails once neither direction has made progress for stallTimeout.
type watchedConn struct{ net.Conn }

func (c watchedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // it fails only if Read does too
	return c.Conn.Read(p)
}

func (c watchedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Write(p)
}

// explain adds advice to an error of the server. It unwraps to nothing, so that a lost connection's
// io.ErrUnexpectedEOF is not taken for a truncated backup.
func (b *bucket) explain(err error) error {
	if err == nil {
		return nil
	}
	advice := ""
	refusal, _ := errors.AsType[minio.ErrorResponse](err)
	switch refusal.Code {
	case "":
		if _, failed := errors.AsType[*url.Error](err); failed {
			advice = "check the endpoint and the network"
		}
	case minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "ExpiredToken", "InvalidToken":
		advice = "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	case minio.AccessDenied:
		advice = "check the credentials, and that they may list, read, write and delete in the bucket"
	case minio.NoSuchBucket:
		advice = "check the name, or create the bucket " + b.name
	case minio.AuthorizationHeaderMalformed, minio.InvalidRegion, "PermanentRedirect":
		advice = "set AWS_REGION to the bucket's region"
	case "RequestTimeTooSkewed":
		advice = "correct this machine's clock"
	}
	text := strings.TrimSuffix(err.Error(), ".")
	if refusal.Code != "" {
		text = fmt.Sprintf("%.200s (%.60s)", text, refusal.Code)
	}
	return errors.New(strings.TrimSuffix(text+": "+advice, ": "))
}

func (b *bucket) list(ctx context.Context, folder, prefix string) (files []file, _ error) {
	s, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer s.close()
	start := b.keyPrefix(folder)
	for o := range s.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: start + prefix}) {
		if o.Err != nil {
			return nil, b.explain(o.Err)
		}
		name, isFolder := strings.CutSuffix(strings.TrimPrefix(o.Key, start), "/")
		files = append(files, file{name, o.Size, isFolder})
	}
	return files, ctx.Err() // a canceled listing ends without an error
}

func (b *bucket) remove(ctx context.Context, name string) error {
	s, err := b.connect(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	return b.explain(s.RemoveObject(ctx, b.name, b.key(name), minio.RemoveObjectOptions{}))
}

func (b *bucket) removeUnfinished(ctx context.Context, folder string) error {
	s, err := b.connect(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	const page = 1000 // the next backup removes any more
	found, err := s.ListMultipartUploads(ctx, b.name, b.keyPrefix(folder), "", "", "", page)
	for _, u := range found.Uploads {
		if err == nil && strings.HasPrefix(u.Key, b.keyPrefix(folder)) {
			err = s.AbortMultipartUpload(ctx, b.name, u.Key, u.UploadID)
		}
	}
	return b.explain(err)
}
