package engine

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
)

// A new leader neither repeats an event nor forgets to clear it.
func TestEventsOfConditionsContinueAfterRestart(t *testing.T) {
	t.Parallel()
	box := &mailbox{target: receiver(t, func(http.ResponseWriter, *http.Request) {})} // a real one refuses the simulated time
	simulate(t, func(t *testing.T) {
		var lasting, ending atomic.Bool
		var w *watched
		start := func(options func(*Options)) {
			w = watch(t, box, options)
			w.conditions.Register("test", condition.Server, func(s *condition.Survey) error {
				for kind, is := range map[*condition.Kind]bool{condition.SourceRefused: lasting.Load(), condition.BackupFailing: ending.Load()} {
					if is {
						s.Add(condition.Condition{Kind: kind})
					}
				}
				return nil
			})
		}
		expect := func(raised, cleared int) {
			t.Helper()
			synctest.Sleep(3 * time.Minute)
			if r, c := w.log.count(`"type":"condition.raised","event"`), w.log.count(`"type":"condition.cleared","event"`); r != raised || c != cleared {
				t.Errorf("this start has raised %d and cleared %d, want %d and %d", r, c, raised, cleared)
			}
		}
		restart := func() {
			disk := w.opts.FS
			closeEngine(t, w.Engine)
			start(func(o *Options) { o.FS = disk })
		}
		lasting.Store(true)
		ending.Store(true)
		start(nil)
		expect(2, 0)
		ending.Store(false)
		restart()
		expect(0, 1)
		ending.Store(true)
		restart()
		expect(1, 0)
	})
}

func TestDataLimitDoesNotHoldBackItsOwnEvent(t *testing.T) {
	t.Parallel()
	box := newMailbox(t)
	simulate(t, func(t *testing.T) {
		w := watch(t, box, func(o *Options) { o.MaxDataBytes = 1 })
		awaitCondition(t, "the limit", func() bool { return errors.Is(w.Ready(), ErrStorageFull) })
		synctest.Sleep(20 * time.Second)
		if c := w.arrives("condition.raised", 1)["condition"].(map[string]any); c["kind"] != "storage_full" {
			t.Errorf("the event is about %v", c)
		}
	})
}
