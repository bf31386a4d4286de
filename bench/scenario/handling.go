package scenario

import (
	"context"
	"fmt"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Handling compares messages to plain endpoints with the same through a filter or a script, in a
// closed loop.
type Handling struct {
	bench.Options
	Applications        int        `name:"applications" default:"20" range:"1..100000" help:"Applications, each with one endpoint."`
	AgainstApplications int        `name:"against-applications" placeholder:"N" range:"0..100000" help:"Also measure scripts at this many applications, and compare the two."`
	Payload             load.Sizes `name:"payload" default:"1KiB" help:"Payload size in bytes, as in bench throughput."`
	Connections         int        `name:"connections" placeholder:"N" full:"256" quick:"64" range:"1..10000" help:"Connections of the generator."`
	Profiles            string     `name:"profile-dir" placeholder:"DIR" help:"Run an extra round with scripts and write the server's CPU profile to this directory."`
}

// Every message passes the filter. The script keeps the mark in front, where the receiver reads it.
const (
	passingFilter = `{"topic":"order.paid","data":{"mark":{"$gt":""},"text":{"$nin":"refunded!"},"test":{"$exist":false}}}`
	smallScript   = `w.payload = {mark: w.payload.mark, type: w.eventType, text: "Paid: " + w.payload.text}`
)

// Name implements bench.Scenario.
func (h *Handling) Name() string { return "handling" }

// Complete implements bench.Scenario.
func (h *Handling) Complete() error {
	bench.SetDefault(&h.ProfileDir, h.Profiles)
	bench.SetDefault(&h.Rounds, bench.Sized(&h.Options, 1, 4))
	return buildsOnly(&h.Options)
}

// Execute implements bench.Scenario.
func (h *Handling) Execute(ctx context.Context, s *bench.Session) error {
	traffic := Traffic{Lanes: Lanes{Accounts: 1, Hosts: 1}, Payload: h.Payload}
	traffic.describe(s)
	s.AddSetting("filter", passingFilter)
	s.AddSetting("script", smallScript)
	s.AddNote("Each endpoint's script is a different text.")
	s.AddNote("CPU and memory are the server's own, without its processes for scripts.")
	plan := func(system, variant string, applications int) bench.Plan {
		at := report.Load{Axis: "connections", Value: float64(h.Connections), Variant: variant}
		return withMessages(traffic.plan(&h.Options, system, at, h.Connections), applications)
	}
	plans := []bench.Plan{
		withSetting(plan(report.Engine, "script", h.Applications), setOwnScript, smallScript),
		withSetting(plan(report.Engine, "filter", h.Applications), (*load.SvixAPI).SetFilter, passingFilter),
	}
	for _, system := range h.Systems {
		plans = append(plans, plan(system, "plain", h.Applications))
	}
	if h.AgainstApplications > 0 {
		plans = append(plans, withSetting(plan(report.Engine, fmt.Sprintf("script at %d", h.AgainstApplications), h.AgainstApplications), setOwnScript, smallScript))
	}
	if err := s.MeasureCeiling(ctx, plans[0].Generator); err != nil {
		return err
	}
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	plain := s.Rounds(report.Engine, plans[2].Load)
	for _, p := range plans[:2] {
		addRatio(s, "delivered/s, "+p.Load.Variant+" against plain", report.Higher, pairedRatios(s.Rounds(p.System, p.Load), plain, metricOf(report.DeliveredRate)))
	}
	if h.AgainstApplications > 0 {
		own, other := s.Rounds(report.Engine, plans[0].Load), s.Rounds(report.Engine, plans[len(plans)-1].Load)
		addRatio(s, fmt.Sprintf("delivered/s, script at %d against %d", h.Applications, h.AgainstApplications), report.Higher, pairedRatios(own, other, metricOf(report.DeliveredRate)))
	}
	return nil
}

// setOwnScript gives an endpoint code that no other has, so that the server compiles each.
func setOwnScript(api *load.SvixAPI, ctx context.Context, uid, statements string) error {
	return api.SetScript(ctx, uid, fmt.Sprintf("const own = %q; %s", uid, statements))
}

// withSetting returns a plan of withMessages in which set gives each application's endpoint a value.
func withSetting(p bench.Plan, set func(*load.SvixAPI, context.Context, string, string) error, value string) bench.Plan {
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
		_, err = load.ForEach(ctx, 0, p.Generator.Applications, func(ctx context.Context, i int) error { return set(api, ctx, load.ApplicationUID(i), value) })
		return err
	}
	return p
}
