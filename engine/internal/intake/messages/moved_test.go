package messages

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/harepost/harepost/test/must"
)

func TestAwaitWaitsForEarlierCreationsOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c creations
		var returned atomic.Int64
		c.await()
		earlier := c.begin()
		for range 2 { // the second must also wait for the calls that the first has taken over
			go func() { c.await(); returned.Add(1) }()
			synctest.Wait()
		}
		later := c.begin()
		defer later.Done()
		must.Equal(t, "the returns during the creation", returned.Load(), 0)
		earlier.Done()
		synctest.Wait()
		must.Equal(t, "the returns after it", returned.Load(), 2)
	})
}
