package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/wake"
)

const (
	// pollsPerApplication is below an application's share of waiting polls at the default --max-connections.
	pollsPerApplication = 25
	longestPoll         = 25 * time.Second

	// pollHeadStart is how long a poll precedes its message, so that it waits at the server.
	pollHeadStart = 5 * time.Millisecond

	// latencyPoll names the time from a message's 202 to the return of the poll that waits for it.
	latencyPoll = "poll"
)

// A pollingRound measures with a consumer of a new endpoint. token is that endpoint's.
type pollingRound func(ctx context.Context, st *bench.Testbed, c load.Consumer, token string) (report.Round, error)

// measurePolling measures the latency of a waiting poll, and the rate of one consumer.
func (m *Messages) measurePolling(ctx context.Context, s *bench.Session) error {
	if err := checkDescriptors(m.WaitingPolls, "--waiting-polls"); err != nil {
		return err
	}
	s.AddSetting("payload", m.Payload)
	s.AddSetting("measured", s.Options.Duration)
	s.AddNote("A message arrives when the poll that waits for it returns. The finding counts from the message's 202, and the table from its request.")
	s.AddNote("The consumer polls for 1,000 messages and commits them, one request at a time. The endpoint's token has a customer's share of work, with its burst.")
	var plans []bench.Plan
	for _, name := range s.Options.Systems {
		plans = append(plans,
			pollingPlan(name, report.Load{Axis: "waiting polls", Value: float64(m.WaitingPolls)}, m.timeWaitingPoll),
			pollingPlan(name, report.Load{Axis: "messages", Value: float64(m.Backlog), Variant: "API key"}, m.drainBacklog(false)),
			pollingPlan(name, report.Load{Axis: "messages", Value: float64(m.Backlog), Variant: "endpoint's token"}, m.drainBacklog(true)))
	}
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	for _, p := range plans {
		rounds := s.Rounds(p.System, p.Load)
		if p.Load.Variant == "" {
			s.AddFinding(p.System+": from the 202 to the waiting poll's return, p99", percentileOfAll(rounds, latencyPoll, 99), "ms", report.Lower)
		} else {
			s.AddFinding(p.System+": drained by one consumer, "+p.Load.Variant, bench.MedianOf(rounds, metricOf(report.DeliveredRate)), "/s", report.Higher)
		}
	}
	return nil
}

func pollingPlan(name string, at report.Load, measure pollingRound) bench.Plan {
	run := func(ctx context.Context, b *bench.Measurement, number int) (r report.Round, err error) {
		api, err := load.NewSvixAPI(b.Testbed.System.URL, b.Testbed.System.Keys[0], "")
		if err != nil {
			return r, err
		}
		defer api.Close()
		c := load.Consumer{API: api, App: "measured", Name: "measured"}
		token, err := api.CreatePolled(ctx, c.App)
		if err == nil {
			r, err = measure(ctx, b.Testbed, c, token)
		}
		r.System, r.Load, r.Number = name, at, number
		return r, err
	}
	return bench.Plan{System: name, Load: at, Receiver: target.Options{Targets: 1}, Run: run}
}

// timeWaitingPoll sends one message at a time to a poll that waits for it.
func (m *Messages) timeWaitingPoll(ctx context.Context, st *bench.Testbed, c load.Consumer, _ string) (r report.Round, err error) {
	stop, err := startWaitingPolls(ctx, st, c.API, m.WaitingPolls)
	defer func() { err = cmp.Or(stop(), err) }()
	if err != nil {
		return r, err
	}
	afterResponse, afterRequest := histogram.New(3), histogram.New(3)
	began := clock.Now()
	for sequence := uint32(0); afterResponse.TotalCount() == 0 || clock.Now().Sub(began) < *m.Warmup+m.Duration; sequence++ {
		var sent, accepted clock.Moment
		sendErr := make(chan error, 1)
		go func() {
			err := wake.After(ctx, pollHeadStart)
			sent = clock.Now()
			err = errors.Join(err, c.API.SendSized(ctx, c.App, mark.Mark{Run: st.Run, Sequence: sequence}, m.Payload))
			accepted = clock.Now()
			sendErr <- err
		}()
		count, last, err := c.Poll(ctx, longestPoll)
		returned := clock.Now()
		if err = cmp.Or(<-sendErr, err); err == nil && count != 1 {
			err = fmt.Errorf("a waiting poll returned %d messages, want 1", count)
		}
		if err == nil {
			err = c.Commit(ctx, last)
		}
		if err != nil {
			return r, err
		}
		if sent.Sub(began) >= *m.Warmup {
			histogram.Record(afterResponse, returned.Sub(accepted)) // a poll may return first
			histogram.Record(afterRequest, returned.Sub(sent))
		}
	}
	r = polledRound(int(afterResponse.TotalCount()), clock.Now().Sub(began)-*m.Warmup)
	r.Latencies = map[string]report.Distribution{latencyPoll: histogram.Summarize(afterResponse), bench.LatencyArrival: histogram.Summarize(afterRequest)}
	return r, nil
}

// startWaitingPolls returns when count polls wait at the server. They are repeated until stop, which the
// caller must also call after an error.
func startWaitingPolls(ctx context.Context, st *bench.Testbed, api *load.SvixAPI, count int) (stop func() error, err error) {
	applications, err := load.ForEach(ctx, 0, (count-1)/pollsPerApplication+1, func(ctx context.Context, i int) error {
		_, err := api.CreatePolled(ctx, load.ApplicationUID(i))
		return err
	})
	if err != nil {
		return func() error { return nil }, err
	}
	waiting, end := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	for i := range count {
		c := load.Consumer{API: api, App: load.ApplicationUID(i / pollsPerApplication), Name: strconv.Itoa(i)}
		running.Go(func() {
			// The first waits differ, so that the polls are not all repeated at one instant.
			for wait := longestPoll - longestPoll*time.Duration(i)/time.Duration(count); waiting.Err() == nil; wait = longestPoll {
				if _, _, err := c.Poll(waiting, wait); err != nil {
					end(fmt.Errorf("one of the other polls: %w", err))
				}
			}
		})
	}
	stop = func() error {
		failure := context.Cause(waiting)
		end(nil)
		_, err := load.ForEach(ctx, 0, applications, func(ctx context.Context, i int) error { // a message ends the polls
			_, err := api.Send(ctx, load.ApplicationUID(i), mark.Mark{})
			return err
		})
		running.Wait()
		return cmp.Or(failure, err)
	}
	_, ok, err := watchMetrics(waiting, st, clock.Now(), load.ResponseWait, func(p system.Metrics) bool { return p[system.SeriesWaitingPolls] >= float64(count) })
	if err == nil && !ok {
		err = fmt.Errorf("the server does not let %d polls wait: add --engine-flag=--max-connections=%d", count, 2*count+2)
	}
	return stop, err
}

// drainBacklog returns a round that stores a backlog, and then polls and commits it.
func (m *Messages) drainBacklog(withToken bool) pollingRound {
	return func(ctx context.Context, st *bench.Testbed, c load.Consumer, token string) (r report.Round, err error) {
		_, err = load.ForEach(ctx, 0, m.Backlog, func(ctx context.Context, i int) error {
			return c.API.SendSized(ctx, c.App, mark.Mark{Run: st.Run, Sequence: uint32(i)}, m.Payload)
		})
		if err == nil {
			err = st.System.Settle(ctx, m.SettleWait)
		}
		if err == nil && withToken {
			c.API, err = load.NewSvixAPI(st.System.URL, token, "")
			defer c.API.Close()
		}
		drained, began := 0, clock.Now()
		for err == nil && drained < m.Backlog && clock.Now().Sub(began) < m.Duration {
			count, last, pollErr := c.Poll(ctx, 0)
			if drained += count; pollErr != nil || count == 0 || drained > m.Backlog {
				return r, cmp.Or(pollErr, fmt.Errorf("the consumer got %d messages of %d", drained, m.Backlog))
			}
			err = cmp.Or(ctx.Err(), c.Commit(ctx, last))
		}
		return polledRound(drained, clock.Now().Sub(began)), err
	}
}

func polledRound(messages int, took time.Duration) report.Round {
	return report.Round{Values: map[string]float64{report.Arrived: float64(messages), report.DeliveredRate: bench.PerSecond(uint64(messages), took)}}
}
