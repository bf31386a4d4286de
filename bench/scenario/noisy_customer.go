package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/customer"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// NoisyCustomer measures a company's messages and its customers' reads, alone and beside a portal
// token that makes the most expensive requests that it may. Every round has a new server, so the
// token has its whole allowance, and its retries and jobs do not reach into a round without it.
type NoisyCustomer struct {
	bench.Options
	Rate      float64    `name:"rate" default:"200" range:"1..1000000" help:"The company's messages per second."`
	Payload   load.Sizes `name:"payload" default:"mix:300x90,20KiBx10" help:"Their size in bytes, as in bench throughput."`
	Customers int        `name:"customers" default:"50" range:"1..10000" help:"Other customers, who receive the messages and read their portals."`
	Reads     float64    `name:"read-rate" default:"100" range:"1..1000000" help:"Reads per second of all other customers together."`

	Noises      []string       `name:"noise" sep:"," placeholder:"NAME" help:"What the noisy customer does: churn, hanging, large-lists, replays, scans, slow-reads, slow-uploads. Default: all."`
	Separately  bool           `name:"separately" help:"Also measure each noise by itself, with the token's whole allowance."`
	NoiseRate   float64        `name:"noise-rate" default:"200" range:"1..100000" help:"Requests per second of each noise, whatever the responses."`
	Connections int            `name:"slow-connections" placeholder:"N" full:"64" quick:"16" range:"1..1000" help:"Connections that read slowly, and as many that upload slowly."`
	Endpoints   int            `name:"endpoints" placeholder:"N" full:"250" quick:"25" range:"1..250" help:"Large endpoints of the noisy customer, and as many that hang."`
	Failed      int            `name:"failed" placeholder:"N" full:"500" quick:"100" range:"1..100000" help:"Its messages that were refused with 20,000 bytes."`
	Delivered   int            `name:"delivered" placeholder:"N" full:"10000" quick:"500" range:"1..1000000" help:"Its delivered messages, which the scans read."`
	Growth      *time.Duration `name:"growth" placeholder:"DURATION" help:"Length of a last round, which shows whether memory and disk level off; 0 skips it. Default: 5m; with --quick 4s."`
}

// Name implements bench.Scenario.
func (n *NoisyCustomer) Name() string { return "noisy-customer" }

// Complete implements bench.Scenario.
func (n *NoisyCustomer) Complete() error {
	bench.SetDefault(&n.Rounds, bench.Sized(&n.Options, 1, 4))
	bench.SetDefault(&n.Duration, bench.Sized(&n.Options, 2*time.Second, 20*time.Second))
	bench.SetDefault(&n.Growth, new(bench.Sized(&n.Options, 4*time.Second, 5*time.Minute)))
	n.SettleWait = time.Second // the customer's jobs may never let the server rest
	if len(n.Noises) == 0 {
		n.Noises = customer.Noises()
	}
	n.Noises = slices.Compact(slices.Sorted(slices.Values(n.Noises)))
	for _, name := range n.Noises {
		if !slices.Contains(customer.Noises(), name) {
			return fmt.Errorf("bench: unknown noise %q in --noise, want one of %v", name, customer.Noises())
		}
	}
	return errors.Join(atLeast("--growth", n.Growth.Seconds(), 0), buildsOnly(&n.Options))
}

// The names of what a round records beside the company's messages.
const (
	latencyRead = "read"
	failedReads = "failed_reads"
	noiseCores  = "cores_of_the_noisy_client"
)

// Execute implements bench.Scenario.
func (n *NoisyCustomer) Execute(ctx context.Context, s *bench.Session) error {
	s.AddSetting("company", fmt.Sprintf("%g messages/s, payload %s", n.Rate, n.Payload))
	s.AddSetting("other customers", fmt.Sprintf("%d, %g reads/s together", n.Customers, n.Reads))
	s.AddSetting("noise", fmt.Sprintf("%s, each up to %g requests/s", strings.Join(n.Noises, ", "), n.NoiseRate))
	s.AddSetting("measured", n.Duration)
	s.AddNote("The noise begins with the measurement, so the token's bursts count. A refused message has no latency; a failed read has.")
	if !n.Separately && len(n.Noises) > 1 {
		s.AddNote("The noises share the token's limits, so one by itself may cost more: see --separately.")
	}
	var plans []bench.Plan
	add := func(variant string, noises ...string) {
		for _, system := range n.Systems {
			plans = append(plans, n.plan(s, system, variant, noises))
		}
	}
	add("alone")
	add("beside the noisy customer", n.Noises...)
	if n.Separately {
		for _, name := range n.Noises {
			add("beside "+name, name)
		}
	}
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	for _, p := range plans {
		n.addFindings(s, p, plans[0].Load)
	}
	return n.measureGrowth(ctx, s)
}

// plan returns the plan for the company and the other customers beside noises, which may be none.
func (n *NoisyCustomer) plan(s *bench.Session, system, variant string, noises []string) bench.Plan {
	connections := int(min(64, 4*n.Rate)) // the server closes one that waits long for its first request
	traffic := Traffic{Lanes: Lanes{Accounts: 1, Hosts: 1}, Payload: n.Payload, Rate: load.ConstantRate(n.Rate)}
	at := report.Load{Axis: "messages", Value: n.Rate, Unit: "/s", Variant: variant}
	p := withMessages(traffic.plan(&n.Options, system, at, connections), n.Customers)
	p.Generator.WithContent = true
	p.Flags = []string{"--portal-egress-allow=127.0.0.1/32"}
	p.Companion = func(ctx context.Context, st *bench.Testbed) (bench.Companion, error) {
		return n.newCustomers(ctx, s, st, noises)
	}
	return p
}

// findingsOf returns the start of the names of a plan's findings.
func findingsOf(p bench.Plan) string {
	if p.System == report.Against {
		return report.Against + ", " + p.Load.Variant
	}
	return p.Load.Variant
}

func (n *NoisyCustomer) addFindings(s *bench.Session, p bench.Plan, alone report.Load) {
	rounds, label := s.Rounds(p.System, p.Load), findingsOf(p)
	add := func(name, unit string, value func(report.Round) float64) {
		s.AddFinding(label+": "+name, bench.MedianOf(rounds, value), unit, report.Lower)
	}
	for _, of := range [][2]string{{"message.create", bench.LatencyResponse}, {"arrival", bench.LatencyArrival}, {"other customers' reads", latencyRead}} {
		p99 := percentile(of[1], 99)
		s.AddFinding(label+": "+of[0]+" p99", percentileOfAll(rounds, of[1], 99), "ms", report.Lower)
		if p.Load != alone {
			addRatio(s, label+": "+of[0]+" p99 against alone", report.Lower, pairedRatios(rounds, s.Rounds(p.System, alone), p99))
		}
	}
	var unserved float64
	for _, r := range rounds {
		unserved += r.Values[report.Refused] + r.Values[report.Failed] + r.Values[report.Unsent] + r.Values[failedReads]
	}
	s.AddFinding(label+": messages and reads that were refused or failed", unserved, "", report.Lower)
	add("peak RSS", "B", metricOf(report.PeakRSS))
	add("cores of the server", "", func(r report.Round) float64 { return r.Values[report.CPU] * r.Values[report.DeliveredRate] / 1e6 })
	if p.Load != alone {
		add("cores of the noisy client", "", metricOf(noiseCores))
	}
}

// measureGrowth runs the noises for long, with too few messages to add to the data.
func (n *NoisyCustomer) measureGrowth(ctx context.Context, s *bench.Session) error {
	if *n.Growth == 0 {
		return nil
	}
	quiet := *n
	quiet.Rate, quiet.Reads, quiet.Payload, quiet.Duration = 2, 2, load.FixedSize(300), *n.Growth
	for _, system := range n.Systems {
		p := quiet.plan(s, system, "noise for "+n.Growth.String(), n.Noises)
		if err := s.MeasureRound(ctx, p, 1); err != nil {
			return err
		}
		timeline := s.Rounds(system, p.Load)[0].Timeline
		for _, of := range [][2]string{{"RSS", report.RSS}, {"data on disk", report.DataBytes}} {
			name, v := findingsOf(p)+": "+of[0], seriesOf(timeline, of[1])
			s.AddFinding(name+" at most, first half", maxOf(timeline[:len(timeline)/2], of[1]), "B", report.Lower)
			s.AddFinding(name+" at most, second half", maxOf(timeline[len(timeline)/2:], of[1]), "B", report.Lower)
			s.AddFinding(name+", growth a minute after the first quarter", v.slope()*60, "B", report.Lower)
		}
	}
	return nil
}

// customers are the readers and the noisy customer of one round. In a round without noise the noisy
// customer has the same data, and does nothing.
type customers struct {
	scenario *NoisyCustomer
	readers  *customer.Readers
	noisy    *child.Process
}

func (n *NoisyCustomer) newCustomers(ctx context.Context, s *bench.Session, st *bench.Testbed, noises []string) (_ *customers, err error) {
	url, key, c := st.System.URL, st.System.Keys[0], &customers{scenario: n}
	if c.readers, err = customer.NewReaders(ctx, url, key, n.Customers); err != nil {
		return nil, err
	}
	s.Progress.Status("creating the noisy customer's endpoints and messages …")
	c.noisy, err = child.Start(ctx, st.Options.Child, child.RoleCustomer, customer.Options{
		URL: url, Key: key, Noises: noises, Rate: n.NoiseRate,
		Connections: n.Connections, Endpoints: n.Endpoints, Failed: n.Failed, Delivered: n.Delivered,
	}, new(struct{}))
	if err != nil {
		return nil, err
	}
	if err := st.System.Settle(ctx, bench.Sized(&n.Options, time.Second, 10*time.Second)); err != nil {
		return nil, errors.Join(err, c.noisy.Close())
	}
	return c, nil
}

// Start implements bench.Companion.
func (c *customers) Start(ctx context.Context) error {
	c.readers.Start(ctx, c.scenario.Reads)
	return c.noisy.Call(child.Request{Do: child.DoMeasure}, new(struct{}))
}

// Stop implements bench.Companion.
func (c *customers) Stop() (r report.Round, err error) {
	var noise child.CustomerReport
	err = errors.Join(c.noisy.Call(child.Request{Do: child.DoReport}, &noise), c.noisy.Close())
	latency, failed, first := c.readers.Stop()
	r = report.Round{
		Values:       map[string]float64{failedReads: float64(failed)},
		Latencies:    map[string]report.Distribution{latencyRead: latency},
		FirstFailure: first,
	}
	for _, name := range customer.Noises() {
		counts, ok := noise.Counts[name]
		if !ok {
			continue
		}
		r.Values[noiseCores] = noise.Cores
		r.Values[name+"_requests"] = float64(counts.Requests)
		r.Values[name+"_admitted"] = float64(counts.Admitted)
		r.Values[name+"_refused"] = float64(counts.Refused)
		if counts.Unexpected > 0 {
			r.Values[name+"_unexpected"] = float64(counts.Unexpected)
			r.FirstFailure = cmp.Or(r.FirstFailure, "the noisy customer's "+counts.First)
		}
	}
	return r, err
}
