package conns

import (
	"net"
	"sync"
	"testing"
	"time"
)

// A recordingConn records its last read deadline.
type recordingConn struct {
	net.Conn
	mu       sync.Mutex
	deadline time.Time
}

func (c *recordingConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	return nil
}

func (c *recordingConn) last() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deadline
}

// A deadline reaches the socket only when it is near or expired. Extending it clears it again.
func TestDeadline(t *testing.T) {
	const tick = int64(time.Second)
	var d deadline
	c := &recordingConn{}
	now := int64(time.Since(epoch))
	in := func(after time.Duration) time.Time { return epoch.Add(time.Duration(now) + after) }
	set := func(at time.Time) { d.set(c, net.Conn.SetReadDeadline, at, now, tick) }
	expect := func(when string, want time.Time) {
		t.Helper()
		if got := c.last(); !got.Equal(want) {
			t.Errorf("%s: the socket's deadline is %v, not %v", when, got, want)
		}
	}
	set(in(time.Minute))
	d.expire(c, net.Conn.SetReadDeadline, now+tick)
	expect("long before", time.Time{})
	now += int64(2 * time.Minute)
	d.expire(c, net.Conn.SetReadDeadline, now)
	expect("after it has passed", longAgo)
	set(in(time.Minute))
	expect("extended", time.Time{})
	set(in(time.Second))
	expect("within two ticks", in(time.Second))
	set(time.Time{})
	expect("none", time.Time{})
	d.expire(c, net.Conn.SetReadDeadline, now+int64(time.Hour))
	expect("none, much later", time.Time{})
}

// If set races with expire, the socket must end up without a deadline.
func TestDeadlineExtendedWhileExpiring(t *testing.T) {
	const far = int64(1) << 60
	var d deadline
	c := &recordingConn{}
	for i := range 2000 {
		d.set(c, net.Conn.SetReadDeadline, epoch.Add(time.Hour), 0, 1) // due at the next expire
		var both sync.WaitGroup
		both.Go(func() { d.expire(c, net.Conn.SetReadDeadline, int64(2*time.Hour)) })
		both.Go(func() { d.set(c, net.Conn.SetReadDeadline, epoch.Add(time.Duration(far)), 0, 1) })
		both.Wait()
		if got := c.last(); !got.IsZero() || d.armed.Load() {
			t.Fatalf("round %d: the socket's deadline is %v (armed: %t) although it was extended", i, got, d.armed.Load())
		}
	}
}
