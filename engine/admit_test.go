package engine

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestRateLimit(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	o := testOptions(t, vfs.NewMem())
	o.RatePerMinute = 3
	var clock atomic.Int64
	clock.Store(time.Now().UnixNano())
	o.Now = func() time.Time { return time.Unix(0, clock.Load()) }
	e := openEngine(t, o)
	a, b := newAccount(t, e), newAccount(t, e)
	for range 3 {
		if _, err := e.Send(context.Background(), a, sendTo(target, "x")); err != nil {
			t.Fatal(err)
		}
	}
	var limited *RateLimitedError
	if _, err := e.Send(context.Background(), a, sendTo(target, "x")); !errors.As(err, &limited) || limited.RetryAfter != 20*time.Second {
		t.Fatalf("the fourth send: %v, want a wait of 20s", err)
	}
	if _, err := e.Send(context.Background(), b, sendTo(target, "x")); err != nil {
		t.Errorf("another account: %v", err)
	}
	clock.Add(int64(limited.RetryAfter))
	if _, err := e.Send(context.Background(), a, sendTo(target, "x")); err != nil {
		t.Errorf("after the wait: %v", err)
	}
}
