package client

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/harepost/harepost/internal/wake"
)

// The polling interval grows, because most waits end within a second and some take hours.
const (
	pollPauseFirst = 50 * time.Millisecond
	pollPauseLast  = time.Second
	maxDowntime    = time.Minute
)

// poll calls fetch until ended reports true, and returns the last value seen. It tolerates
// temporary errors for maxDowntime, so that it survives a server restart.
func poll[T any](ctx context.Context, seen T, fetch func(context.Context) (T, error), ended func(T) bool) (T, error) {
	var downSince time.Time
	var retryAfter time.Duration // from the last 429
	for pause := pollPauseFirst; ; pause = min(pause*3/2, pollPauseLast) {
		if ended(seen) {
			return seen, nil
		}
		if wake.After(ctx, max(pause, retryAfter)) != nil {
			return seen, ctx.Err()
		}
		latest, err := fetch(ctx)
		switch {
		case err == nil:
			seen, downSince = latest, time.Time{}
		case ctx.Err() != nil:
			return seen, ctx.Err()
		case !isTemporary(err):
			return seen, err
		case downSince.IsZero():
			downSince = time.Now()
		case time.Since(downSince) > maxDowntime:
			return seen, err
		}
		retryAfter = 0
		if e, ok := errors.AsType[*Error](err); ok && e.Status == http.StatusTooManyRequests {
			retryAfter = min(e.RetryAfter, maxDowntime)
		}
	}
}
