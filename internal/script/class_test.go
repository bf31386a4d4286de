package script

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestOwnersTakeTurnsAndGiveUpAfterTheirWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &NewPool("unused", 1).proven
		if _, err := c.take(0, nil); err != nil {
			t.Fatal(err)
		}
		served, refused := make(chan uint64, 10), make(chan uint64, 10)
		for _, owner := range []uint64{1, 1, 1, 1, 2, 2, 3} {
			go func() {
				if _, err := c.take(owner, nil); errors.Is(err, ErrBusy) {
					refused <- owner
				} else {
					served <- owner
				}
			}()
			synctest.Wait()
		}
		var got []uint64
		for range 5 {
			c.give(nil)
			got = append(got, <-served)
		}
		time.Sleep(maxWait)
		synctest.Wait()
		c.give(nil)
		if !slices.Equal(got, []uint64{1, 2, 3, 1, 2}) || len(refused) != 2 || c.free != 1 || len(c.waiting) != 0 {
			t.Errorf("served %v, refused %d, with %d places free", got, len(refused), c.free)
		}
	})
}
