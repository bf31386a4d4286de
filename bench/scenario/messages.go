package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Messages creates messages with idempotency keys and event ids in a closed loop. Each application
// has one endpoint, and all endpoints are on one host.
type Messages struct {
	bench.Options
	Applications int        `name:"applications" placeholder:"N" full:"1000" quick:"100" range:"1..1000000" help:"Applications, each with one endpoint."`
	Payload      load.Sizes `name:"payload" default:"300" help:"Payload size in bytes, as in bench throughput."`
	Connections  int        `name:"connections" placeholder:"N" full:"256" quick:"64" range:"1..10000" help:"Connections of the generator, which runs a closed loop."`
	Batch        int        `name:"batch" placeholder:"N" range:"0..10000" help:"Also measure batches of N messages for many applications, and compare them with single messages. They get one in N of the connections, and at least two."`
	Aged         bool       `name:"aged" help:"Compare a store that holds 90 days of messages with a new one, instead of comparing with the forwarders."`
	AgedMessages int        `name:"aged-messages" placeholder:"N" full:"450000" quick:"9000" range:"90..100000000" help:"Delivered messages of 300 bytes in the store of --aged."`
	Inbox        bool       `name:"inbox" help:"Compare GitHub's signed requests to inboxes with messages of the same size, instead of comparing with the forwarders. Add --payload 2KiB for a typical size."`
	Polling      bool       `name:"polling" help:"Measure a polling endpoint instead: how soon a waiting poll returns, and how fast one consumer drains a backlog."`
	WaitingPolls int        `name:"waiting-polls" placeholder:"N" full:"2000" quick:"100" range:"1..100000" help:"Other polls that wait during --polling."`
	Backlog      int        `name:"backlog" placeholder:"N" full:"200000" quick:"5000" range:"1..10000000" help:"Messages that the consumer of --polling drains, for at most --duration."`
	Profiles     string     `name:"profile-dir" placeholder:"DIR" help:"Run an extra round of each system, with --aged on the aged store, and write its CPU profile to this directory."`
}

// Name implements bench.Scenario.
func (m *Messages) Name() string { return "messages" }

// Complete implements bench.Scenario.
func (m *Messages) Complete() error {
	bench.SetDefault(&m.ProfileDir, m.Profiles)
	bench.SetDefault(&m.Rounds, bench.Sized(&m.Options, 1, 4))
	experiments := slices.DeleteFunc([]bool{m.Aged, m.Batch > 0, m.Inbox, m.Polling}, func(isGiven bool) bool { return !isGiven })
	switch {
	case len(experiments) > 1:
		return errors.New("bench: --aged, --batch, --inbox and --polling are separate experiments: give one")
	case m.Polling && m.ProfileDir != "":
		return errors.New("bench: --polling takes no profiles: remove --profile-dir")
	case m.Inbox || m.Polling:
		return buildsOnly(&m.Options)
	}
	if m.Aged && m.ReceiverListen != "" {
		return errors.New("bench: the endpoints of --aged are on 127.0.0.1: remove --receiver-listen")
	}
	if m.Aged || m.URL != "" {
		return buildsOnly(&m.Options) // which refuses --url
	}
	m.DefaultSystems(report.Forwarder, report.LogOnly, report.Engine)
	return nil
}

// Execute implements bench.Scenario.
func (m *Messages) Execute(ctx context.Context, s *bench.Session) error {
	if m.Polling {
		return m.measurePolling(ctx, s)
	}
	traffic := Traffic{Lanes: Lanes{Accounts: 1, Hosts: 1}, Payload: m.Payload}
	traffic.describe(s)
	s.AddSetting("applications", m.Applications)
	s.AddNote("Each message has a random idempotency key and a random eventId. A forwarder gets plain sends with the same payloads.")
	plans := traffic.plans(&m.Options, report.Load{Axis: "connections", Value: float64(m.Connections)}, m.Connections)
	for i, p := range plans {
		if !report.IsBaseline(p.System) {
			plans[i] = withMessages(p, m.Applications)
			plans[i].Generator.EventIDs = true
			if !m.Aged {
				plans[i].Run = runAndMeasureStore(s)
			}
		}
	}
	if err := s.MeasureCeiling(ctx, plans[len(plans)-1].Generator); err != nil {
		return err
	}
	if m.Aged {
		return m.compareAged(ctx, s, plans)
	}
	if m.Inbox {
		return m.compareInboxes(ctx, s, plans)
	}
	if m.Batch > 0 {
		return m.compareBatches(ctx, s, plans)
	}
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	addStoreFindings(s, plans)
	return nil
}

// compareBatches measures each plan with single messages, and Harepost's also with batches.
func (m *Messages) compareBatches(ctx context.Context, s *bench.Session, plans []bench.Plan) error {
	connections := max(m.Connections/m.Batch, 2) // one batch is read while another is synced
	s.AddSetting("connections with batches", connections)
	s.AddNote("A batch has one idempotency key, and its response latency covers all its messages.")
	at := report.Load{Axis: "batch", Value: float64(m.Batch), Unit: "messages"}
	var batches []bench.Plan
	for _, p := range plans {
		if p.Generator.Applications > 0 && p.System != report.Against { // that build may have no batches
			p.Load, p.Generator.Batch, p.Generator.Connections = at, m.Batch, connections
			batches = append(batches, p)
		}
	}
	if err := s.Interleave(ctx, slices.Concat(batches, plans)...); err != nil { // a system's first plan is profiled
		return err
	}
	for _, b := range batches {
		for _, p := range plans {
			other := map[string]string{b.System: "single messages", report.Against: "single messages of the other build"}[p.System]
			addRatios(s, b.System, "batches against "+cmp.Or(other, p.System), s.Rounds(b.System, at), s.Rounds(p.System, p.Load))
		}
	}
	return nil
}

// inboxVariant labels the rounds with inboxes.
const inboxVariant = "inboxes"

// compareInboxes measures each plan with its messages, and with an inbox in place of each application.
func (m *Messages) compareInboxes(ctx context.Context, s *bench.Session, plans []bench.Plan) error {
	s.AddNote("A request to an inbox has GitHub's twelve headers and a random delivery id. Its payload was signed in advance.")
	var pairs []bench.Plan
	for _, p := range plans {
		inboxes, paths := p, make([]string, m.Applications)
		inboxes.Load.Variant, inboxes.Generator.Inboxes = inboxVariant, paths
		inboxes.Setup = func(ctx context.Context, st *bench.Testbed) error {
			return load.CreateInboxes(ctx, st.System.URL, st.System.Keys[0], st.Targets[0], paths)
		}
		pairs = append(pairs, inboxes, p)
	}
	if err := s.Interleave(ctx, pairs...); err != nil {
		return err
	}
	addCostRatios(s, plans, inboxVariant, "inboxes against messages")
	return nil
}

// addCostRatios compares the rounds of each plan's variant with the plan's own.
func addCostRatios(s *bench.Session, plans []bench.Plan, variant, comparison string) {
	for _, p := range plans {
		at := p.Load
		at.Variant = variant
		addRatios(s, p.System, comparison, s.Rounds(p.System, at), s.Rounds(p.System, p.Load))
	}
}

// addRatios compares the CPU time and the rate of a system's rounds with those of base.
func addRatios(s *bench.Session, system, comparison string, rounds, base []report.Round) {
	addRatio(s, system+": CPU per delivery, "+comparison, report.Lower, pairedRatios(rounds, base, metricOf(report.CPU)))
	addRatio(s, system+": delivered/s, "+comparison, report.Higher, pairedRatios(rounds, base, metricOf(report.DeliveredRate)))
}

// agedVariant labels the rounds on an aged store.
const agedVariant = "aged store"

// compareAged measures each plan on an aged store and on a new one.
func (m *Messages) compareAged(ctx context.Context, s *bench.Session, plans []bench.Plan) error {
	s.AddSetting(agedVariant, fmt.Sprintf("%d messages over %d days", m.AgedMessages, bench.AgedDays))
	// The endpoints are stored, so the receiver of every round needs the same address.
	address, err := harness.FreeAddress("127.0.0.1")
	if err != nil {
		return err
	}
	o := bench.AgedOptions{Receiver: netip.MustParseAddrPort(address), Messages: m.AgedMessages, PayloadBytes: load.FillPayload}
	for i := range m.Applications {
		o.Applications = append(o.Applications, load.ApplicationUID(i))
	}
	var pairs []bench.Plan
	for _, p := range plans {
		aged := p
		aged.Setup, aged.Load.Variant, aged.Receiver.Listen = nil, agedVariant, address
		if aged.Store, err = s.NewAgedStore(ctx, p.System, o); err != nil {
			return err
		}
		s.AddFinding(p.System+": size of the aged store, without its log", float64(aged.Store.Bytes), "B", report.Lower)
		pairs = append(pairs, aged, p) // a system's first plan is the one that is profiled
	}
	if err := s.Interleave(ctx, pairs...); err != nil {
		return err
	}
	addCostRatios(s, plans, agedVariant, "aged store against new")
	return nil
}

// withMessages returns p with messages instead of sends. Each application has an endpoint for each
// of the receiver's targets.
func withMessages(p bench.Plan, applications int) bench.Plan {
	p.Generator.Applications, p.Receiver.FanOut = applications, true
	p.Setup = func(ctx context.Context, st *bench.Testbed) error {
		return load.CreateApplications(ctx, st.System.URL, st.System.Keys[0], applications, st.Targets)
	}
	return p
}
