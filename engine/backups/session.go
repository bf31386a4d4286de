package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/harepost/harepost/transport/cafile"
)

const (
	// stallTimeout ends a connection that makes no progress. A transfer as a whole may take hours.
	stallTimeout = 2 * time.Minute

	// requestTries limits the tries of one request, unless its context is from WithRetries.
	requestTries = 4

	// maxSessionAge is how long a changed file of credentials or CAs may go unnoticed.
	maxSessionAge = 5 * time.Minute
)

// A bucketClient makes the requests to one bucket, for all of its prefixes.
type bucketClient struct {
	name            string
	endpoint        *url.URL // nil: Amazon's
	region          string   // empty: the server is asked
	addressing      minio.BucketLookupType
	encryption      encrypt.ServerSide // nil: the bucket's default
	deletesVersions bool
	dialAddress     string // in tests, replaces the address of every host

	session         atomic.Pointer[session] // nil: the next request creates a session
	conditionalPuts atomic.Int32            // what is known of If-None-Match, such as conditionEnforced
	keptVersion     atomic.Bool             // a deletion's response has shown that the bucket keeps versions
	hasResponded    atomic.Bool             // a request has succeeded, so the endpoint is right

	// onlyVersions maps the key of each heartbeat and part that this process has written, and not yet
	// deleted, to the id of the object's only version. Deleting such an object then needs no listing of
	// its versions. The map is empty unless deletesVersions is set.
	onlyVersions sync.Map
}

// host returns the endpoint's host name, or "" for Amazon's.
func (c *bucketClient) host() string {
	if c.endpoint == nil {
		return ""
	}
	return strings.ToLower(c.endpoint.Hostname())
}

// A session has the connections, credentials and region that concurrent requests share.
type session struct {
	minio.Core
	client    *bucketClient
	transport *http.Transport
	began     time.Time
}

// do calls request with the current session, and explains its error. With a context from
// [WithRetries], it repeats a request that fails temporarily.
func (c *bucketClient) do(ctx context.Context, request func(*session) error) error {
	var failedAt time.Time
	for {
		err := c.try(ctx, request)
		if err == nil || err == fs.ErrExist || err == fs.ErrNotExist {
			c.hasResponded.Store(true)
			return err
		}
		failedAt = cmp.Or(failedAt, time.Now())
		if !c.isTemporary(err) || !awaitRetry(ctx, failedAt, c.explain(err)) {
			return c.explain(err)
		}
	}
}

// try calls request once. A failure ends the session, so that the next one reads the files of
// credentials and CAs again.
func (c *bucketClient) try(ctx context.Context, request func(*session) error) (err error) {
	s := c.session.Load()
	if s == nil || time.Since(s.began) > maxSessionAge {
		if s, err = c.renew(ctx, s); err != nil {
			return err
		}
	}
	defer s.release()
	if err = request(s); err != nil && err != fs.ErrExist && err != fs.ErrNotExist {
		c.session.CompareAndSwap(s, nil)
	}
	return err
}

// renew replaces the session old, which may be nil. If several goroutines call it concurrently, each
// gets a new session, but only one of these becomes the current session.
func (c *bucketClient) renew(ctx context.Context, old *session) (*session, error) {
	s, err := c.connect(ctx)
	if err == nil && c.session.CompareAndSwap(old, s) && old != nil {
		old.release()
	}
	return s, err
}

// release closes a session's idle connections, unless it is still the current session. Every user of a
// session calls release when it is done.
func (s *session) release() {
	if s.client.session.Load() != s {
		s.transport.CloseIdleConnections()
	}
}

func (c *bucketClient) close() {
	if s := c.session.Swap(nil); s != nil {
		s.release()
	}
}

func (c *bucketClient) connect(ctx context.Context) (_ *session, err error) {
	host, secure := "s3.amazonaws.com", true
	if c.endpoint != nil {
		host, secure = c.endpoint.Host, c.endpoint.Scheme == "https"
	}
	s := &session{client: c, began: time.Now()}
	if s.transport, err = c.newTransport(secure); err != nil {
		return nil, err
	}
	creds, err := c.findCredentials()
	if err != nil {
		return nil, err
	}
	s.Client, err = minio.New(host, &minio.Options{
		Creds: creds, Secure: secure, Region: c.region, BucketLookup: c.addressing, Transport: s, MaxRetries: requestTries,
	})
	if err != nil {
		return nil, err
	}
	if err = checkCredentials(ctx, creds, s.CredContext()); err == nil {
		err = s.findRegion(ctx)
	}
	if err != nil {
		s.release()
		return nil, err
	}
	return s, nil
}

// findRegion asks for the bucket's region unless it is set. The library remembers it.
func (s *session) findRegion(ctx context.Context) error {
	_, err := s.GetBucketLocation(ctx, s.client.name)
	refusal := minio.ToErrorResponse(err)
	switch {
	case err == nil, refusal.StatusCode == http.StatusInternalServerError, refusal.StatusCode == http.StatusServiceUnavailable:
		return nil // after a temporary failure, the library asks again with its retries
	case isMalformed(err), isUnsupported(err) && s.client.advise(err) == "":
		return fmt.Errorf("the service does not report the bucket's region (%s): set a region, with region=NAME in the URL or with AWS_REGION; us-east-1 suits most services that have none", describeRefusal(err))
	}
	return err
}

func (c *bucketClient) newTransport(secure bool) (*http.Transport, error) {
	t, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	if file := variable("AWS_CA_BUNDLE"); file != "" && secure {
		if t.TLSClientConfig.RootCAs, _, err = cafile.Read("AWS_CA_BUNDLE", file); err != nil {
			return nil, err
		}
	}
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, cmp.Or(c.dialAddress, address))
		if err != nil {
			return nil, err
		}
		return watchedConn{conn}, nil
	}
	return t, nil
}

// RoundTrip implements http.RoundTripper, and adds two features that the library lacks. It prefixes
// requests with the endpoint's path, and it reads the version headers of a deletion's response.
func (s *session) RoundTrip(r *http.Request) (*http.Response, error) {
	// A request for a role's credentials has no signature, and goes to another service.
	_, scope, isSigned := strings.Cut(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential=")
	if e := s.client.endpoint; isSigned && e != nil && e.Path != "" {
		v, err := s.GetCreds()
		if err != nil {
			return nil, err
		}
		scope, _, _ = strings.Cut(scope, "/s3/aws4_request")
		r = r.Clone(r.Context())
		r.URL.Path = e.Path + r.URL.Path
		r.URL.RawPath = s3utils.EncodePath(r.URL.Path)
		r = signer.SignV4(*r, v.AccessKeyID, v.SecretAccessKey, v.SessionToken, path.Base(scope)) // the scope ends with the region
	}
	response, err := s.transport.RoundTrip(r)
	if err == nil && r.Method == http.MethodDelete && r.URL.RawQuery == "" && leavesVersion(response.Header) {
		s.client.keptVersion.Store(true)
	}
	return response, err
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
		return fmt.Errorf("get the credentials of the profile or role: %s; or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", err.Error()) // explain must not blame the endpoint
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
