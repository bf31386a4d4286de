package engine

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/test/must"
)

// The log's sync waits until all cancels have gone as far as they can.
func TestConcurrentCancelsShareCommits(t *testing.T) {
	t.Parallel()
	var gate atomic.Pointer[chan struct{}]
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		isSync := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
		if opened := gate.Load(); opened != nil && isSync && strings.Contains(op.Path, "/"+walDir+"/") {
			<-*opened
		}
		return nil
	}))
	simulate(t, func(t *testing.T) {
		e := openEngine(t, testOptions(t, fs))
		a := newAccount(t, e)
		const cancels = 64
		var ids []DeliveryID
		for range cancels {
			s := sendTo(targetOf(t, "http://127.0.0.1:9/"), "x")
			s.NotBefore = e.Now().Add(time.Hour)
			r, err := e.Send(t.Context(), a, s)
			must.NoError(t, err)
			ids = append(ids, r.ID)
		}
		before, opened := metric(t, e, "harepost_log_commit_entries_count"), make(chan struct{})
		gate.Store(&opened)
		var canceled atomic.Int64
		var running sync.WaitGroup
		for _, id := range append(ids, ids[0]) {
			running.Go(func() {
				if _, err := e.Cancel(t.Context(), a, id); err == nil {
					canceled.Add(1)
				}
			})
		}
		synctest.Wait()
		close(opened)
		running.Wait()
		must.Equal(t, "the successful cancels, of which one was sent twice", canceled.Load(), cancels)
		if commits := metric(t, e, "harepost_log_commit_entries_count") - before; commits > 3 {
			t.Errorf("%v commits for %d cancels", commits, cancels)
		}
	})
}
