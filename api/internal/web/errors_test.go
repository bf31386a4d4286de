package web

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// Each engine error maps to its response.
func TestProblems(t *testing.T) {
	t.Parallel()
	env := &Env{RetryAfter: time.Second}
	f := func(err error, status int, retryAfter time.Duration, words ...string) {
		t.Helper()
		p := env.Problem(fmt.Errorf("while testing: %w", err))
		if p.Status != status || p.RetryAfter != retryAfter {
			t.Errorf("%v: %d, retry after %s", err, p.Status, p.RetryAfter)
		}
		for _, w := range words {
			if !strings.Contains(p.Error(), w) {
				t.Errorf("%v: %q, want %q in it", err, p.Error(), w)
			}
		}
	}
	f(engine.ErrNotFound, 404, 0, "not found")
	f(engine.ErrUnauthorized, 401, 0)
	f(engine.ErrOverloaded, 503, time.Second, "nothing was accepted")
	f(errors.Join(engine.ErrOverloaded, syscall.ENOSPC), 503, time.Second, "overloaded", "disk is full")
	f(engine.ErrUnknown, 503, time.Second, "same idempotency key")
	f(fmt.Errorf("%w: %w", engine.ErrUnknown, engine.ErrClosed), 503, time.Second, "may or may not")
	f(engine.ErrClosed, 503, time.Second, "shutting down")
	f(fmt.Errorf("%w: at most 7", engine.ErrTooMany), 400, 0, "at most 7")
	f(fmt.Errorf("%w: 7 bytes", fanout.ErrOversize), 400, 0, "too large: 7 bytes", "shorten")
	f(engine.ErrPending, 409, 0, "still pending")
	f(fmt.Errorf("%w: an attempt is under way", engine.ErrPending), 409, 0, "under way")
	f(engine.ErrFinished, 409, 0, "finished")
	f(engine.ErrPayloadGone, 409, 0, "no longer kept", "send it again")
	f(engine.ErrStorageFull, 507, 10*time.Second, "storage limit", "nothing was accepted")
	f(engine.ErrBackupRunning, 409, 0, "already running")
	f(engine.ErrSuspended, 403, 0, "suspended")
	f(&engine.RateLimitedError{RetryAfter: 1500 * time.Millisecond}, 429, 1500*time.Millisecond)
	f(&engine.RateLimitedError{RetryAfter: time.Microsecond}, 429, time.Second)
	f(&engine.DomainNotVerifiedError{Host: "a.example"}, 403, 0, "Verify a.example")
	f(&engine.AddressBlockedError{Host: "a.example"}, 400, 0, "a.example")
	f(&engine.AddressBlockedError{Host: "a.example", Field: "callback"}, 400, 0, "callback: a.example")
	p := env.Problem(fmt.Errorf("disk: /secret/path"))
	if p.Status != 500 || strings.Contains(p.Error(), "secret") || p.Cause == nil {
		t.Errorf("an unknown error: %+v", p)
	}
}
