package engine

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// wallClock is the system clock with an adjustable offset and no monotonic reading.
type wallClock struct{ ahead atomic.Int64 }

func (c *wallClock) now() time.Time { return time.Now().Round(0).Add(time.Duration(c.ahead.Load())) }

func (c *wallClock) set(ahead time.Duration) { c.ahead.Store(int64(ahead)) }

// trustSteps makes the engine take every step of o.Now for time that has passed, not for a leap.
func trustSteps(o *Options) {
	now := o.Now
	start := now()
	o.Elapsed = func() time.Duration { return now().Sub(start) }
}

// Setting the clock back does not delay later sends.
func TestClockSetBack(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	var clock wallClock
	o := testOptions(t, vfs.NewMem())
	o.Now = clock.now
	e := openEngine(t, o)
	a := newAccount(t, e)
	for _, ahead := range []time.Duration{0, -time.Hour} {
		clock.set(ahead)
		r, err := e.Send(context.Background(), a, sendTo(target, "x"))
		if err != nil {
			t.Fatal(err)
		}
		if d := await(t, e, a, r.ID); d.Status != StatusDelivered {
			t.Errorf("with the clock %s ahead: %s", ahead, d.Status)
		}
	}
}

// reopenWithDelayedSend stores a send that is due in an hour by o.Now, and opens the engine again.
// The delivery is then only on disk.
func reopenWithDelayedSend(t *testing.T, o Options, target Target) (*Engine, AccountID, Receipt) {
	t.Helper()
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	a := newAccount(t, e)
	s := sendTo(target, "x")
	s.NotBefore = o.Now().Add(time.Hour)
	r, err := e.Send(context.Background(), a, s)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return openEngine(t, o), a, r
}

// An idle engine notices that the clock was set forward.
func TestClockSetForward(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		var clock wallClock
		o := testOptions(t, vfs.NewMem())
		o.Now = clock.now
		e, a, r := reopenWithDelayedSend(t, o, target)
		awaitCondition(t, "the timer to sleep until the delivery is due", func() bool {
			return e.dispatcher().Activity().Sleeping
		})
		clock.set(time.Hour)
		if d := await(t, e, a, r.ID); d.Status != StatusDelivered {
			t.Error(d.Status)
		}
	})
}
