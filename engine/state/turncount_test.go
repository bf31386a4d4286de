package state

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/test/must"
)

// More turns than Open counts itself add up with the changes that are applied during their count.
func TestPendingIncludesALargeBacklogBehindOrderingKeysAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total = 3 * turnsPerStep
		o := newOrderFixture(t)
		fs := o.state.opts.FS
		var ids []delivery.ID
		var commands [][]byte
		for i := range total {
			id, cmd := o.accept([]string{"a", "b", "c", "d", "queue:q"}[i%5], false, fmt.Sprint(i%3, ".example"), 0)
			ids, commands = append(ids, id), append(commands, cmd)
		}
		o.apply(commands...)
		must.Equal(t, "pending", o.state.PendingOf(1), total)
		must.NoError(t, errors.Join(o.state.Flush(), o.state.Close()))
		must.NoError(t, openState(t, fs, Options{}).Close()) // during the count

		o.state = openState(t, fs, Options{})
		o.end(ids[0], 1, delivery.Delivered)
		o.end(ids[1], 1, delivery.DeadLetter)
		o.control(job.Cancel, ids[total-2])
		o.send("a", false)
		synctest.Wait()
		must.Equal(t, "pending after a restart", o.state.PendingOf(1), total-2)
		o.want("after the count", nil)
	})
}
