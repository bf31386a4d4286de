package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/wake"
)

// HostileScripts measures healthy endpoints alone, and beside customers whose scripts exhaust a limit.
type HostileScripts struct {
	bench.Options
	Rate           float64  `name:"rate" default:"500" range:"1..1000000" help:"Messages per second to the healthy endpoints."`
	HealthyScripts bool     `name:"healthy-scripts" help:"Give the healthy endpoints a small script, so that they need processes for scripts too."`
	Endpoints      int      `name:"endpoints" default:"20" range:"1..10000" help:"Customers with a hostile script. Each gets five messages a second."`
	Scripts        []string `name:"script" sep:"," placeholder:"NAME" help:"The hostile scripts, one in each round: index-of, loop, recursion, regexp, search, string. Default: all."`
}

var hostileScripts = map[string]string{
	"loop":      `for (;;) try { for (;;); } catch {}`,
	"recursion": `handler(w)`,
	"string":    `w.payload = "x".repeat(4e8)`,
	"regexp":    `/(a+)+$/.test("a".repeat(50) + "!")`,
	"index-of":  `Array.prototype.indexOf.call({length: 2 ** 40}, 1)`,
	"search":    `"a".repeat(2e6).indexOf("a".repeat(1e5) + "b")`,
}

const (
	healthyCustomers = 20

	// The names of what a round records beside the healthy messages.
	stoppedScripts, scriptBytes = "hostile_scripts_stopped", "rss_of_processes_for_scripts"
)

// Name implements bench.Scenario.
func (h *HostileScripts) Name() string { return "hostile-scripts" }

// Complete implements bench.Scenario.
func (h *HostileScripts) Complete() error {
	bench.SetDefault(&h.Rounds, bench.Sized(&h.Options, 1, 3))
	bench.SetDefault(&h.Duration, bench.Sized(&h.Options, 2*time.Second, 20*time.Second))
	h.SettleWait = time.Second // the failed messages are retried
	known := slices.Sorted(maps.Keys(hostileScripts))
	if h.Scripts = slices.Compact(slices.Sorted(slices.Values(h.Scripts))); len(h.Scripts) == 0 {
		h.Scripts = known
	}
	for _, name := range h.Scripts {
		if !slices.Contains(known, name) {
			return fmt.Errorf("bench: unknown script %q in --script, want one of %v", name, known)
		}
	}
	return engineOnly(&h.Options)
}

// Execute implements bench.Scenario.
func (h *HostileScripts) Execute(ctx context.Context, s *bench.Session) error {
	traffic := Traffic{Lanes: Lanes{Accounts: 1, Hosts: 1}, Payload: load.FixedSize(1 << 10), Rate: load.ConstantRate(h.Rate)}
	traffic.describe(s)
	s.AddSetting("hostile endpoints", h.Endpoints)
	s.AddNote("The hostile messages begin with the measurement. Alone, their endpoints exist and get none.")
	var plans []bench.Plan
	for _, name := range append([]string{"alone"}, h.Scripts...) {
		at := report.Load{Axis: "messages", Value: h.Rate, Unit: "/s", Variant: name}
		p := withMessages(traffic.plan(&h.Options, report.Engine, at, int(min(64, 4*h.Rate))), healthyCustomers)
		if h.HealthyScripts {
			p = withSmallScript(p)
		}
		p.Companion = func(ctx context.Context, st *bench.Testbed) (bench.Companion, error) {
			return newHostiles(ctx, st, h.Endpoints, hostileScripts[name])
		}
		plans = append(plans, p)
	}
	if err := s.MeasureCeiling(ctx, plans[0].Generator); err != nil {
		return err
	}
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	p99, alone := percentile(bench.LatencyArrival, 99), s.Rounds(report.Engine, plans[0].Load)
	s.AddFinding("alone: arrival p99", percentileOfAll(alone, bench.LatencyArrival, 99), "ms", report.Lower)
	for _, p := range plans[1:] {
		rounds, name := s.Rounds(p.System, p.Load), p.Load.Variant+": "
		add := func(what, unit string, value func(report.Round) float64) {
			s.AddFinding(name+what, bench.MedianOf(rounds, value), unit, report.Lower)
		}
		addRatio(s, name+"arrival p99 against alone", report.Lower, pairedRatios(rounds, alone, p99))
		add("scripts that were stopped", "", metricOf(stoppedScripts))
		add("RSS at most, first half", "B", func(r report.Round) float64 { return maxOf(r.Timeline[:len(r.Timeline)/2], report.RSS) })
		add("RSS at most, second half", "B", func(r report.Round) float64 { return maxOf(r.Timeline[len(r.Timeline)/2:], report.RSS) })
		add("own memory of the processes for scripts, at most", "B", metricOf(scriptBytes))
	}
	return nil
}

// hostiles are the customers with a hostile script in one round.
type hostiles struct {
	server *system.System
	api    *load.SvixAPI
	count  int // that get messages

	stop      context.CancelFunc // nil before Start
	ended     chan error
	peakBytes uint64 // owned by run
}

func hostileUID(i int) string { return "hostile-" + strconv.Itoa(i) }

// newHostiles creates the customers. Without statements, they get no messages.
func newHostiles(ctx context.Context, st *bench.Testbed, count int, statements string) (*hostiles, error) {
	api, err := load.NewSvixAPI(st.System.URL, st.System.Keys[0], "")
	if err != nil {
		return nil, err
	}
	_, err = load.ForEach(ctx, 0, count, func(ctx context.Context, i int) error {
		return errors.Join(api.Create(ctx, hostileUID(i), st.Targets), api.SetScript(ctx, hostileUID(i), statements))
	})
	if statements == "" {
		count = 0
	}
	return &hostiles{server: st.System, api: api, count: count, ended: make(chan error, 1)}, err
}

// Start implements bench.Companion.
func (h *hostiles) Start(ctx context.Context) error {
	ctx, h.stop = context.WithCancel(ctx)
	go func() { h.ended <- h.run(ctx) }()
	return nil
}

// run sends each customer five messages a second, and samples the memory as often.
func (h *hostiles) run(ctx context.Context) error {
	for ctx.Err() == nil {
		for i := 0; i < h.count && wake.After(ctx, time.Second/5/time.Duration(h.count)) == nil; i++ {
			if _, err := h.api.Send(ctx, hostileUID(i), mark.Mark{}); err != nil && ctx.Err() == nil {
				return err
			}
		}
		if h.count == 0 {
			_ = wake.After(ctx, time.Second/5) // the loop checks ctx
		}
		bytes, err := system.ChildrenRSS(h.server.PID)
		if err != nil {
			return err
		}
		h.peakBytes = max(h.peakBytes, bytes)
	}
	return nil
}

// Stop implements bench.Companion.
func (h *hostiles) Stop() (r report.Round, err error) {
	defer h.api.Close()
	if h.stop == nil {
		return r, nil
	}
	h.stop()
	metrics, err := h.server.Metrics(context.Background())
	err = errors.Join(err, <-h.ended)
	stopped := metrics[`harepost_transformations_total{result="over_limit"}`] + metrics[`harepost_transformations_total{result="failed"}`]
	return report.Round{Values: map[string]float64{stoppedScripts: stopped, scriptBytes: float64(h.peakBytes)}}, err
}

// smallScript keeps the mark in front, where the receiver reads it.
const smallScript = `w.payload = {mark: w.payload.mark, type: w.eventType, text: "Paid: " + w.payload.text}`

// withSmallScript returns a plan of withMessages in which each application's endpoint has smallScript.
func withSmallScript(p bench.Plan) bench.Plan {
	create := p.Setup
	p.Setup = func(ctx context.Context, st *bench.Testbed) error {
		api, err := load.NewSvixAPI(st.System.URL, st.System.Keys[0], "")
		if err != nil {
			return err
		}
		defer api.Close()
		if err := create(ctx, st); err != nil {
			return err
		}
		_, err = load.ForEach(ctx, 0, p.Generator.Applications, func(ctx context.Context, i int) error {
			return api.SetScript(ctx, load.ApplicationUID(i), smallScript)
		})
		return err
	}
	return p
}
