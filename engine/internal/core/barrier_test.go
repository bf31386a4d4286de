package core

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/test/must"
)

func TestAwaitWritesWaitsForEarlierWritesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(nil, clock.New(time.Now, nil), slog.Default(), nil)
		var returned atomic.Int64
		must.NoError(t, c.AwaitWrites(t.Context()))
		earlier := c.BeginWrite()
		for range 2 { // the second must also wait for the calls that the first has taken over
			go func() {
				if c.AwaitWrites(t.Context()) == nil {
					returned.Add(1)
				}
			}()
			synctest.Wait()
		}
		later := c.BeginWrite()
		defer later.Done()
		must.Equal(t, "the returns during the write", returned.Load(), 0)
		earlier.Done()
		synctest.Wait()
		must.Equal(t, "the returns after it", returned.Load(), 2)
	})
}

func TestStampFollowsABarrierUnlessThatIsFarAhead(t *testing.T) {
	now := time.UnixMilli(1781101330000)
	c := New(nil, clock.New(func() time.Time { return now }, nil), slog.Default(), nil)
	barrier := now.Add(time.Millisecond)
	c.StampFrom(barrier)
	must.Equal(t, "a time that was read long ago", c.Stamp(now.Add(-time.Minute)), barrier)
	c.StampFrom(now.Add(time.Hour))
	must.Equal(t, "after a barrier by a wrong clock", c.Stamp(now), now)
	c.StampFrom(now.Add(time.Millisecond))
	must.Equal(t, "after the next barrier", c.Stamp(now), now.Add(time.Millisecond))
}
