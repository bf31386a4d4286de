package engine

import (
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/test/must"
)

// A panic of code that only observes is a logged error and a condition.
func TestPanicOfAnObserverIsAConditionAndHasAnEvent(t *testing.T) {
	t.Parallel()
	box := &mailbox{target: receiver(t, func(http.ResponseWriter, *http.Request) {})}
	simulate(t, func(t *testing.T) {
		w := watch(t, box, nil)
		w.conditions.Register("test", condition.Server, func(*condition.Survey) error { panic("in a check") })
		task := observing(w.conditions, runner.Task{Name: "scan", Step: runner.Infallible(func() { panic("in a scan") })})
		_, err := task.Step(t.Context())
		must.Equal(t, "the step has failed with its panic", panics.Is(err), true)

		synctest.Sleep(time.Minute)
		list := w.conditions.List(condition.Scope{Operator: true})
		must.Equal(t, "internal errors", list.Totals[condition.InternalError], 1)
		must.Equal(t, "failed checks", list.Totals[condition.CheckFailed], 1)
		must.Equal(t, "logged panics of the check", w.log.count("panic: in a check"), 1)
		must.Equal(t, "events", w.log.count(`"type":"condition.raised","event"`), 2)
	})
}

func TestPanicOfTheStatisticsDoesNotEndTheApplier(t *testing.T) {
	t.Parallel()
	var log lockedBuffer
	s := newShop(t, func(o *Options) { o.Logger = slog.New(slog.NewJSONHandler(&log, nil)) })
	broken := Engine{conditions: s.e.conditions} // its statistics are nil
	broken.countEntries([]state.Entry{{}})
	must.Equal(t, "logged panics", log.count(`"place":"the statistics"`), 1)
	must.Equal(t, "conditions", s.e.conditions.Local().Totals[condition.InternalError], 1)
}
