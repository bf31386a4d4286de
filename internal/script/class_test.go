package script

import (
	"slices"
	"testing"
	"testing/synctest"
)

func TestOwnersTakeTurnsAndGiveUpAfterTheirWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &NewPool(Options{Program: "unused", Children: 1}).proven
		c.take(&call{job: &Job{}}, nil)
		served, refused := make(chan uint64, 10), make(chan uint64, 10)
		for _, owner := range []uint64{1, 1, 1, 1, 2, 2, 3} {
			go func() {
				if _, ok := c.take(&call{job: &Job{Owner: owner}}, nil); !ok {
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
		synctest.Sleep(maxWait)
		c.give(nil)
		if !slices.Equal(got, []uint64{1, 2, 3, 1, 2}) || len(refused) != 2 || c.free != 1 || len(c.waiting) != 0 {
			t.Errorf("served %v, refused %d, with %d places free", got, len(refused), c.free)
		}
	})
}

func TestBatchTakesTurnsAndEndsBeforeACostlyCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, first, stop := &NewPool(Options{Program: "unused", Children: 1}).proven, &call{job: &Job{}}, make(chan struct{})
		c.take(first, nil)
		for _, one := range []*call{{job: &Job{Owner: 1}}, {job: &Job{Owner: 1}, cost: 2 * batchTime}, {job: &Job{Owner: 2}}, {job: &Job{Owner: 2}}} {
			go c.take(one, stop)
			synctest.Wait()
		}
		var owners []uint64
		for _, one := range c.batch(first)[1:] {
			owners = append(owners, one.job.Owner)
			close(one.turn)
		}
		if close(stop); !slices.Equal(owners, []uint64{1, 2}) {
			t.Errorf("the batch has the owners %v", owners)
		}
	})
}
