package engine

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
)

// countTime is long enough for the census to count again.
const countTime = 70 * time.Second

var censusSeries = [...]string{
	`harepost_endpoints{state="enabled"}`, `harepost_endpoints{state="disabled"}`, "harepost_endpoints_failing",
	"harepost_applications_with_endpoints", "harepost_applications_failing", "harepost_schedules_failing",
}

// censusOf returns the values of censusSeries, with "-" for a series that is absent.
func censusOf(e *Engine) string {
	var page strings.Builder
	e.WriteMetrics(&page)
	var values []string
	for _, series := range censusSeries {
		value := "-"
		if _, rest, found := strings.Cut(page.String(), "\n"+series+" "); found {
			value, _, _ = strings.Cut(rest, "\n")
		}
		values = append(values, value)
	}
	return strings.Join(values, " ")
}

// addCustomer creates an application with endpoints.
func (p *planner) addCustomer(uid string, enabled, disabled int) {
	p.t.Helper()
	app, _, err := p.e.Catalog().CreateApp(p.t.Context(), p.a, fanout.App{Name: uid, UID: uid}, false)
	must.NoError(p.t, err)
	for i := range enabled + disabled {
		_, err := p.e.Catalog().CreateEndpoint(p.t.Context(), p.a, app.ID, fanout.Endpoint{Target: p.send().Target, Disabled: i >= enabled})
		must.NoError(p.t, err)
	}
}

func (p *planner) sendMessage(app, eventType, eventID string) {
	p.t.Helper()
	m := fanout.Message{EventType: eventType, EventID: eventID, Payload: []byte("{}")}
	_, _, err := p.e.Messages().Create(p.t.Context(), p.a, app, &m, 0, nil)
	must.NoError(p.t, err)
}

func TestMetricsCountMessagesAndEndpointsByState(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", nil, func(t *testing.T, p *planner) {
		p.addCustomer("broken", 3, 1)
		p.addCustomer("idle", 1, 0)
		p.addCustomer("gone", 0, 2)
		hidden, err := p.e.Catalog().OperationalApp(t.Context(), p.a, true)
		must.NoError(t, err)
		_, err = p.e.Catalog().CreateEndpoint(t.Context(), p.a, hidden.ID, fanout.Endpoint{Target: p.send().Target})
		must.NoError(t, err)

		p.egress.failing.Store(true)
		p.sendMessage("broken", "order.paid", "1")
		p.sendMessage("gone", "order.paid", "2")
		must.Equal(t, "messages", p.metric("harepost_messages_accepted_total"), 2)
		must.Equal(t, "their deliveries", p.metric("harepost_message_deliveries_total"), 3)
		must.Equal(t, "messages for no endpoint", p.metric("harepost_messages_without_deliveries_total"), 1)
		synctest.Sleep(countTime)
		must.Equal(t, "while one customer fails", censusOf(p.e), "4 3 3 2 1 0")

		p.reopen()
		must.Equal(t, "before the first count after a restart", censusOf(p.e), "- - - - - -")
		synctest.Sleep(5 * time.Second)
		must.Equal(t, "after it", censusOf(p.e), "4 3 3 2 1 0")

		p.egress.failing.Store(false)
		p.sendMessage("broken", "order.paid", "3")
		synctest.Sleep(countTime)
		must.Equal(t, "after its recovery", censusOf(p.e), "4 3 0 2 0 0")
	})
}

func TestOnlyTheLeaderExportsCountsThroughAFailover(t *testing.T) {
	t.Parallel()
	var n1, n2 *member
	join := func(o *Options) {
		l := newSharedLog(1)
		n1, n2 = l.member(), l.member()
		o.Replica = n1
	}
	withPlanner(t, "2027-01-01 08:59Z", join, func(t *testing.T, p *planner) {
		o := p.opts
		o.FS, o.Replica = vfs.NewMem(), n2
		second := openEngine(t, o)
		p.egress.failing.Store(true)
		p.addCustomer("broken", 2, 1)
		p.sendMessage("broken", "order.paid", "1")
		p.put("report", "* * * * *")
		synctest.Sleep(3*time.Minute + countTime)
		const counted, absent = "2 1 2 1 1 1", "- - - - - -"
		must.Equal(t, "the leader", censusOf(p.e), counted)
		must.Equal(t, "the follower", censusOf(second), absent)

		n1.follow(t)
		must.Equal(t, "the former leader", censusOf(p.e), absent)
		n2.lead(t)
		synctest.Sleep(6 * time.Second)
		must.Equal(t, "the new leader", censusOf(second), counted)
	})
}

func TestScheduleIsFailingWhileItsRunsDoNotArrive(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 08:59Z", nil, func(t *testing.T, p *planner) {
		failingAfter := func(d time.Duration) float64 { synctest.Sleep(d); return p.metric("harepost_schedules_failing") }
		p.egress.failing.Store(true)
		p.store("delayed", p.send(), time.Hour, func(s *ScheduleSettings) { s.Cron = "* * * * *" })
		retried := p.send()
		retried.Policy.MaxAttempts, retried.Policy.BaseDelay, retried.Policy.MaxDelay = 20, 5*time.Minute, 5*time.Minute
		p.store("frequent", retried, 0, func(s *ScheduleSettings) { s.Cron = "* * * * *" })
		must.Equal(t, "while two runs are retried", failingAfter(150*time.Second), 0)
		must.Equal(t, "while five are", failingAfter(3*time.Minute), 1)
		must.Equal(t, "while all listed runs are pending", failingAfter(20*time.Minute), 1)
		p.pause("frequent", true)
		must.Equal(t, "while it is paused", failingAfter(countTime), 0)
	})
	withPlanner(t, "2027-01-01 08:59Z", func(o *Options) { o.DevLoopback = false }, func(t *testing.T, p *planner) {
		failing := func() float64 { synctest.Sleep(2 * countTime); return p.metric("harepost_schedules_failing") }
		verifyByHand(t, p.e, p.a, "127.0.0.1")
		p.put("hourly", "@hourly")
		must.NoError(t, p.e.Accounts().DeleteDomain(t.Context(), p.a, "127.0.0.1"))
		must.Equal(t, "after a run was given up", failing(), 1)
		verifyByHand(t, p.e, p.a, "127.0.0.1")
		p.stepTo("2027-01-01 10:00Z")
		must.Equal(t, "after the next was delivered", failing(), 0)
	})
}

// Only the largest backlogs and some failing endpoints have their own series. The first round
// creates more than those, and the second more than one read of a count returns.
func TestSeriesDoNotGrowWithApplicationsEndpointsEventTypesOrSchedules(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 08:59Z", inMemtable, func(t *testing.T, p *planner) {
		p.egress.failing.Store(true)
		created := 0
		seriesWith := func(n int) (series int) {
			for ; created < n; created++ {
				name := fmt.Sprint("n", created)
				_, err := p.e.Catalog().CreateEventType(t.Context(), p.a, fanout.EventType{Name: name, Description: name})
				must.NoError(t, err)
				p.addCustomer(name, 2, 1)
				p.sendMessage(name, name, name)
				p.put(name, "* * * * *")
			}
			synctest.Sleep(7*time.Minute + countTime) // until the endpoints count as failing
			must.Equal(t, "counts", censusOf(p.e), fmt.Sprint(2*n, n, 2*n, n, n, n))
			var page strings.Builder
			p.e.WriteMetrics(&page)
			const maxNamed = 50 + 10 // the failing endpoints and the backlogs may be the same
			series = strings.Count(page.String(), "\n")
			for _, name := range []string{"harepost_endpoint_info", "harepost_endpoint_failing_seconds"} {
				named := strings.Count(page.String(), "\n"+name+"{")
				if series -= named; named == 0 || named > maxNamed {
					t.Errorf("%s has %d series, want 1 to %d", name, named, maxNamed)
				}
			}
			return series
		}
		few, many := seriesWith(30), 300
		if testing.Short() { // the full size is slow under the race detector
			many = 45
		}
		must.Equal(t, "series with more of each", seriesWith(many), few)
	})
}
