package backups

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

// RetryTime is for how long a request is repeated under [WithRetries].
const RetryTime = 10 * time.Minute

// The wait before a retry is as long as the failure has lasted, within these bounds.
const minRetryWait, maxRetryWait = time.Second, 15 * time.Second

type retriesKey struct{}

// WithRetries returns a context under which the requests to a bucket outlast a temporary failure of the
// service. It is for a restore or a large backup, which would otherwise lose an hour's work. notify is
// called with each such failure, possibly by several goroutines concurrently.
func WithRetries(ctx context.Context, notify func(error)) context.Context {
	return context.WithValue(ctx, retriesKey{}, notify)
}

// awaitRetry waits before the next try of a request that first failed at the time since. It returns
// false if the request should fail instead.
func awaitRetry(ctx context.Context, since time.Time, failure error) bool {
	notify, hasRetries := ctx.Value(retriesKey{}).(func(error))
	if !hasRetries || ctx.Err() != nil || time.Since(since) >= RetryTime {
		return false
	}
	notify(failure)
	select {
	case <-time.After(min(max(time.Since(since), minRetryWait), maxRetryWait)):
		return true
	case <-ctx.Done():
		return false
	}
}

// isTemporary reports whether a failed request may succeed later. A network error counts only once the
// service has responded, because until then a mistyped endpoint is the likely cause.
func (c *bucketClient) isTemporary(err error) bool {
	refusal, _ := errors.AsType[minio.ErrorResponse](err)
	switch status := refusal.StatusCode; {
	case status == http.StatusNotImplemented:
		return false
	case status >= 500, status == http.StatusTooManyRequests, refusal.Code == "RequestTimeout":
		return true
	case refusal.Code == "InternalError", refusal.Code == "SlowDown", refusal.Code == "ServiceUnavailable":
		return true // the completion of an upload sends its 200 first, and a failure in the body
	}
	_, isNetwork := errors.AsType[net.Error](err)
	return c.hasResponded.Load() && (isNetwork || errors.Is(err, io.ErrUnexpectedEOF))
}
