package engine

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/harnesstest"
)

// Responses of real receivers lead to the expected status and number of attempts.
func TestResponseCases(t *testing.T) {
	t.Parallel()
	cases := harnesstest.ResponseCases(t)
	t.Run("all", func(t *testing.T) {
		for _, c := range cases {
			t.Run(c.Name, func(t *testing.T) {
				t.Parallel()
				responses := []string{c.Response}
				if c.Then != "" {
					responses = append(responses, c.Then)
				}
				target, received := rawReceiver(t, responses...)
				simulate(t, func(t *testing.T) {
					e := openEngine(t, testOptions(t, vfs.NewMem()))
					a := newAccount(t, e)
					s := sendTo(target, "{}")
					s.Policy.MaxAttempts, s.Policy.BaseDelay, s.Policy.MaxDelay = 4, 300*time.Millisecond, time.Hour
					r, err := e.Send(context.Background(), a, s)
					if err != nil {
						t.Fatal(err)
					}
					d := await(t, e, a, r.ID)
					if d.Status.String() != c.Status || len(d.Attempts) != c.Attempts || int(received.Load()) != c.Attempts {
						t.Errorf("%s after %d attempts, %d received; want %s after %d", d.Status, len(d.Attempts), received.Load(), c.Status, c.Attempts)
					}
					for i := 1; i < len(d.Attempts); i++ {
						if gap := d.Attempts[i].StartedAt.Sub(d.Attempts[i-1].CreatedAt).Seconds(); gap < c.Gap {
							t.Errorf("attempt %d came %.3f s after the one before, want at least %.3f", i+1, gap, c.Gap)
						}
					}
				})
			})
		}
	})
}

// A failed attempt keeps the headers that explain it. A successful attempt keeps none.
func TestAttemptKeepsResponseHeadersOfFailure(t *testing.T) {
	t.Parallel()
	const headers = "Location: /new\r\nX-Request-Id: r1\r\nSet-Cookie: secret\r\nContent-Length: 0\r\n\r\n"
	target, _ := rawReceiver(t, "HTTP/1.1 307 Moved\r\n"+headers, "HTTP/1.1 200 OK\r\n"+headers)
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	r, err := e.Send(context.Background(), a, sendTo(target, "{}"))
	if err != nil {
		t.Fatal(err)
	}
	d := await(t, e, a, r.ID)
	if len(d.Attempts) != 2 || string(d.Attempts[0].ResponseHeaders) != "Location: /new\nX-Request-Id: r1\n" || d.Attempts[1].ResponseHeaders != nil {
		t.Errorf("%+v", d.Attempts)
	}
}

// Policy.RetryOn retries a 4xx that would otherwise reject the delivery, also across a restart.
func TestRetryOnRetriesClientErrors(t *testing.T) {
	t.Parallel()
	const locked, ok = "HTTP/1.1 423 Locked\r\nRetry-After: 1\r\nContent-Length: 0\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
	final, _ := rawReceiver(t, locked, ok)
	temporary, _ := rawReceiver(t, locked, ok)
	simulate(t, func(t *testing.T) {
		fs := vfs.NewMem()
		e := openWith(t, fs, nil)
		a := newAccount(t, e)
		r, err := e.Send(context.Background(), a, sendTo(final, "{}"))
		if err != nil {
			t.Fatal(err)
		}
		if d := await(t, e, a, r.ID); d.Status != StatusRejected || len(d.Attempts) != 1 {
			t.Errorf("without RetryOn: %s after %d attempts", d.Status, len(d.Attempts))
		}
		s := sendTo(temporary, "{}")
		s.Policy.RetryOn.Add(423)
		if r, err = e.Send(context.Background(), a, s); err != nil {
			t.Fatal(err)
		}
		closeEngine(t, e)
		e = openEngine(t, testOptions(t, fs))
		d := await(t, e, a, r.ID)
		if d.Status != StatusDelivered || len(d.Attempts) != 2 {
			t.Fatalf("with RetryOn: %s after %d attempts", d.Status, len(d.Attempts))
		}
		if first := d.Attempts[0]; first.Outcome != OutcomeFailed || first.NextAttemptAt.Sub(first.CreatedAt) < 990*time.Millisecond {
			t.Errorf("first attempt %s, the next one %s later", first.Outcome, first.NextAttemptAt.Sub(first.CreatedAt))
		}
	})
}
