package load

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/internal/wake"
)

// An outageWatch times the periods in which a server does not respond, or accepts nothing. A period
// begins with a request, so the gaps of a slow load are none. A nil watch records nothing.
type outageWatch struct {
	mu           sync.Mutex   // guards all fields
	awaySince    clock.Moment // the first request since the server's last response, or 0
	pausedSince  clock.Moment // the first request since the last accepted send, or 0
	longestPause time.Duration
	brokenAt     clock.Moment
}

// noteRequest returns when a connection has last broken, or 0.
func (w *outageWatch) noteRequest() (brokenAt clock.Moment) {
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := clock.Now()
	w.awaySince, w.pausedSince = cmp.Or(w.awaySince, now), cmp.Or(w.pausedSince, now)
	return w.brokenAt
}

func (w *outageWatch) noteBreak() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.brokenAt = clock.Now()
}

func (w *outageWatch) noteResponse(a response, isAccepted bool, now clock.Moment) {
	// A proxy responds like this in place of a server that is down. Harepost's own 503 has a Retry-After.
	isFromProxy := a.status >= http.StatusBadGateway && !a.hasRetryAfter
	if w == nil || isFromProxy {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.awaySince = 0
	if isAccepted {
		w.longestPause = max(w.longestPause, now.Sub(cmp.Or(w.pausedSince, now)))
		w.pausedSince = 0
	}
}

// times returns for how long the server has been away, and the longest pause, which may still last.
func (w *outageWatch) times() (away, longestPause time.Duration) {
	if w == nil {
		return 0, 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := clock.Now()
	return now.Sub(cmp.Or(w.awaySince, now)), max(w.longestPause, now.Sub(cmp.Or(w.pausedSince, now)))
}

// run returns an error when the server has been away for limit, or nil when ctx is done.
func (w *outageWatch) run(ctx context.Context, limit time.Duration) error {
	for wake.After(ctx, progressEvery) == nil {
		if away, _ := w.times(); away >= limit {
			return fmt.Errorf("the server at --url has been away for %s", limit)
		}
	}
	return nil
}

// awaitServer continues to send after the end of the load while the server is away. An outage
// thus counts in one round, with its whole length.
func (s *sender) awaitServer(ctx context.Context) error {
	defer s.close()
	for {
		if away, _ := s.gen.outage.times(); away == 0 || wake.After(ctx, refusedPause) != nil {
			return nil
		}
		due := clock.Now()
		if err := s.buildRequest(due); err != nil {
			return err
		}
		if _, err := s.send(ctx, due); err != nil {
			return err
		}
	}
}
