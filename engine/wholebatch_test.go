package engine

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/test/must"
)

func TestWholeBatchWithABadSendStoresNothing(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.LogSegmentBytes, o.MaxDataBytes, o.SettingsPerAccount = 0, 64<<20, 1
	e := openEngine(t, o)
	a, target := newAccount(t, e), receiver(t, func(http.ResponseWriter, *http.Request) {})
	var cmds [][]byte
	for i := range lane.MaxQueues - 1 {
		cmds = append(cmds, command.AppendPutQueue(nil, &command.PutQueue{Account: a, Name: fmt.Sprint("old-", i)}))
	}
	must.NoError(t, e.core.ProposeAll(t.Context(), e.core.Term(), cmds))
	good, oneMoreQueue, oneMoreFlow := sendTo(target, "x"), sendTo(target, "x"), sendTo(target, "x")
	good.Queue, good.Flow = "last", Flow{Key: "last", Parallelism: 1}
	oneMoreQueue.Queue, oneMoreFlow.Flow = "beyond", Flow{Key: "beyond", Parallelism: 1}

	results := make([]SendResult, 3)
	for bad, want := range map[*Send]error{oneMoreQueue: ErrTooMany, oneMoreFlow: ErrTooMany, sendTo(target, noise(1, 3<<20)): ErrTooLarge} {
		clear(results)
		e.SendWholeBatch(t.Context(), a, []*Send{good, bad, good}, results)
		if results[0].Err != ErrBatchRefused || !errors.Is(results[1].Err, want) || results[2].Err != ErrBatchRefused {
			t.Errorf("the results are %v, want %v in the middle", results, want)
		}
	}
	if _, err := e.Queues().Get(a, "last"); !errors.Is(err, ErrNotFound) {
		t.Errorf("the good send's queue: %v, want none", err)
	}
	must.Equal(t, "the flows' settings", e.state().Directory().CountSettings(a), 0)

	clear(results)
	e.SendWholeBatch(t.Context(), a, []*Send{good, good, good}, results)
	for _, r := range results {
		must.NoError(t, r.Err)
	}
}
