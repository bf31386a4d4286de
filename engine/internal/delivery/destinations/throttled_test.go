package destinations

import (
	"regexp"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/scheduler"
)

func TestThrottlingIsANoticeAfterAMinute(t *testing.T) {
	always := func(v scheduler.Verdict) func(int, int) scheduler.Verdict {
		return func(int, int) scheduler.Verdict { return v }
	}
	aboveTwo := func(_, inFlight int) scheduler.Verdict {
		if inFlight >= 2 {
			return scheduler.Throttled
		}
		return scheduler.Healthy
	}
	for name, c := range map[string]struct {
		traffic
		want string // in the cause; "": no notice
	}{
		"429":             {traffic{verdict: always(scheduler.Throttled)}, `to \d+ attempts a minute, because it has refused attempts at a higher rate; .* deliveries wait`},
		"a limit":         {traffic{verdict: aboveTwo}, `to [\d.]+ attempts a second, because it (has refused|handles no more)`},
		"a shared limit":  {traffic{verdict: aboveTwo, urls: 20}, `to ([5-9]|1\d)\.\d attempts a second, because it has refused`},
		"503":             {traffic{verdict: always(scheduler.Overloaded)}, `to \d+ attempts a minute, because failures have opened its circuit breaker`},
		"hangs with ids":  {traffic{verdict: always(scheduler.Overloaded), urls: 1e6, perSecond: 20, latency: 10 * time.Second}, `because more concurrent attempts would time out`},
		"slow with ids":   {traffic{urls: 1e6, perSecond: 20, latency: 10 * time.Second}, ""},
		"default limit":   {traffic{}, ""},
		"parallelism":     {traffic{limits: scheduler.LaneLimits{Parallelism: 2}}, ""},
		"configured rate": {traffic{limits: scheduler.LaneLimits{Rate: 2}}, ""},
		"pause":           {traffic{limits: scheduler.LaneLimits{Paused: true}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, c.traffic)
			board := condition.NewBoard(condition.Options{Now: w.core.Now, Term: func() uint64 { return 1 }, AccountName: func(uint64) string { return "" }})
			board.Register("destinations", condition.Accounts, func(s *condition.Survey) error {
				NewReporter(w.service, Sources{}).reportThrottled(s)
				return nil
			})
			list := func() []condition.Condition {
				return board.List(condition.Scope{Account: firstLane.Account}).Conditions
			}
			w.run(time.Minute)
			if got := list(); len(got) != 0 {
				t.Errorf("before any delivery has waited for over a minute: %+v", got)
			}
			w.run(90 * time.Second)
			got := list()
			if c.want == "" {
				if len(got) != 0 {
					t.Errorf("%+v, want no notice", got)
				}
				return
			}
			if len(got) != 1 || got[0].Kind != condition.DestinationThrottled || !regexp.MustCompile(c.want).MatchString(got[0].Cause) {
				t.Errorf("%+v, want a notice with %q", got, c.want)
			}
		})
	}
}
