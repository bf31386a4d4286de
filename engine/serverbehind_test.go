package engine

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/must"
)

// withFewSlots runs a scene at a company whose server has 40 slots, and so 10 for slow receivers.
func withFewSlots(t *testing.T, scene func(*testing.T, *company)) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newCompany(t, false)
		c.opts.MaxInFlight = 40
		c.restart()
		scene(t, c)
	})
}

// spread submits n sends to 20 hosts.
func (c *company) spread(n int, body string, changes ...func(*Send)) {
	for i := range n {
		port := 100 + (int(time.Now().Unix())*n+i)%20
		c.submit(body, append(changes, func(s *Send) { s.Target = targetOf(c.t, fmt.Sprint("http://127.0.0.1:", port)) })...)
	}
}

func tomorrow(s *Send) { s.NotBefore = time.Now().Add(24 * time.Hour) }

func isServerBehind(c condition.Condition) bool { return c.Kind == condition.ServerBehind }

// The slots allow one attempt a second, and two sends arrive.
func TestServerThatFallsBehindAtItsLimitWarnsOnce(t *testing.T) {
	withFewSlots(t, func(t *testing.T, c *company) {
		const limit = "the server's limit of 40 concurrent attempts (--max-in-flight)"
		run := func(seconds int) {
			for range seconds {
				c.spread(2, takes(10*time.Second))
				synctest.Sleep(time.Second)
			}
		}
		run(80)
		must.Equal(t, "the warnings after 80 s", len(c.warnings()), 0)
		run(50)
		if got := c.warnings(); len(got) != 1 || !strings.Contains(got[0].Cause, limit) || got[0].Count != 1 || got[0].Advice != "" {
			t.Fatalf("after 130 s, the account has the warnings %+v", got)
		}
		run(60)
		c.restart()
		run(240)
		if texts := c.messages(); len(texts) != 1 || !regexp.MustCompile(`--max-in-flight.* needs about 1\d\d\.`).MatchString(texts[0]) {
			t.Errorf("the chat has %q", texts)
		}
		run(330)
		if !slices.ContainsFunc(c.warnings(), func(w condition.Condition) bool {
			return w.Kind == condition.DeliveriesOverdue && strings.Contains(w.Cause, "waits for "+limit)
		}) {
			t.Errorf("no late delivery names the limit: %+v", c.warnings())
		}
		synctest.Sleep(2 * time.Minute)
		if slices.ContainsFunc(c.warnings(), isServerBehind) || c.e.state().Pending() == 0 {
			t.Errorf("while %d deliveries drain, the warnings are %+v", c.e.state().Pending(), c.warnings())
		}
	})
}

func TestServerIsNotBehindUnlessMoreSlotsWouldHelp(t *testing.T) {
	slow := takes(10 * time.Second)
	for name, act := range map[string]func(c *company, second int){
		"a burst drains": func(c *company, second int) {
			if second < 30 {
				c.spread(10, slow)
			} else if second%3 == 0 {
				c.spread(1, slow)
			}
		},
		"a burst drains beside reminders": func(c *company, second int) {
			if second < 30 {
				c.spread(10, slow)
			}
			c.spread(3, slow, tomorrow)
		},
		"dead receivers fill the slots": func(c *company, _ int) { c.spread(2, takes(time.Hour)) },
		"a destination is at its own limit": func(c *company, second int) {
			afterLimit(DestinationChange{Parallelism: new(2)}, steady(2, slow))(c, c.submit, second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFewSlots(t, func(t *testing.T, c *company) {
				for second := range 240 {
					act(c, second)
					synctest.Sleep(time.Second)
					if second%5 == 0 && slices.ContainsFunc(c.warnings(), isServerBehind) {
						t.Fatalf("after %d s, the warnings are %+v", second, c.warnings())
					}
				}
				if n := c.e.state().Pending(); n < 50 {
					t.Errorf("the scene has a backlog of only %d", n)
				}
			})
		})
	}
}

// The due work falls between two batches, and the reminders keep the backlog growing after the last.
func TestServerIsBehindWhileBatchesExceedItsSlots(t *testing.T) {
	withFewSlots(t, func(t *testing.T, c *company) {
		for second := range 420 {
			if second%60 == 0 && second <= 240 {
				c.spread(120, takes(10*time.Second))
			}
			c.spread(3, works, tomorrow)
			synctest.Sleep(time.Second)
			if isBehind := slices.ContainsFunc(c.warnings(), isServerBehind); second >= 190 && second < 270 && !isBehind || second >= 400 && isBehind {
				t.Fatalf("after %d s, the warnings are %+v", second, c.warnings())
			}
		}
	})
}
