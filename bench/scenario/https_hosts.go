package scenario

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// HTTPSHosts compares many HTTPS hosts that each get few webhooks with one warm host.
type HTTPSHosts struct {
	bench.Options
	Hosts     int           `name:"hosts" placeholder:"N" full:"3200" quick:"200" range:"2..100000" help:"Hosts, each with its own name and certificate."`
	Every     time.Duration `name:"every" placeholder:"DURATION" full:"8s" quick:"1s" range:"100ms..10m" help:"Time between two webhooks to one host."`
	Receivers []string      `name:"receivers" sep:"," placeholder:"KIND" help:"Kinds of hosts to measure: keeping (keeps idle connections for 75s), closing (closes them after 5/8 of --every, and resumes no session). Default: both."`
	Profiles  string        `name:"profile-dir" placeholder:"DIR" help:"Run an extra round with the first kind of --receivers, and write its CPU profile to this directory."`
}

// Name implements bench.Scenario.
func (h *HTTPSHosts) Name() string { return "https-hosts" }

// kinds returns the sites by their names in --receivers.
func (h *HTTPSHosts) kinds() map[string]target.Site {
	return map[string]target.Site{
		"keeping": {Chain: target.ChainP384, Idle: 75 * time.Second},
		"closing": {Chain: target.ChainP384, Idle: h.Every * 5 / 8, Forgets: true},
	}
}

// Complete implements bench.Scenario.
func (h *HTTPSHosts) Complete() error {
	if len(h.Receivers) == 0 {
		h.Receivers = []string{"keeping", "closing"}
	}
	for _, name := range h.Receivers {
		if _, ok := h.kinds()[name]; !ok {
			return fmt.Errorf("bench: unknown kind %q in --receivers, want keeping or closing", name)
		}
	}
	h.ProfileDir = cmp.Or(h.Profiles, h.ProfileDir)
	if h.Quick {
		bench.SetDefault(&h.Rounds, 1)
	}
	// The warm-up includes the first contact with each host.
	bench.SetDefault(&h.Warmup, new(h.Every*9/8))
	bench.SetDefault(&h.Duration, 2*h.Every)
	return buildsOnly(&h.Options)
}

// Execute implements bench.Scenario.
func (h *HTTPSHosts) Execute(ctx context.Context, s *bench.Session) error {
	if err := checkDescriptors(h.Hosts, "--hosts"); err != nil {
		return err
	}
	traffic := Traffic{
		Lanes:   Lanes{Accounts: 1, Hosts: h.Hosts, HTTPS: true},
		Payload: load.FixedSize(300),
		Rate:    load.ConstantRate(float64(h.Hosts) / h.Every.Seconds()),
	}
	traffic.describe(s)
	s.AddSetting("a webhook to each host every", h.Every)
	var plans []bench.Plan
	add := func(at report.Load, site target.Site) {
		for _, p := range traffic.plans(&h.Options, at, 64) {
			p.Receiver = target.Options{TLSTargets: 1, Hosts: int(at.Value), Names: true, Sites: []target.Site{site}}
			plans = append(plans, p)
		}
	}
	for _, name := range h.Receivers {
		add(report.Load{Axis: "hosts", Value: float64(h.Hosts), Variant: name}, h.kinds()[name])
	}
	many, warm := plans, report.Load{Axis: "hosts", Value: 1, Variant: "warm"}
	add(warm, h.kinds()["keeping"])
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	for _, p := range many {
		rounds, label := s.Rounds(p.System, p.Load), p.System+", "+p.Load.Variant
		addRatio(s, label+": CPU against one warm host", report.Lower, pairedRatios(rounds, s.Rounds(p.System, warm), metricOf(report.CPU)))
		addConnectionShares(s, label, rounds)
	}
	return nil
}

// addConnectionShares adds the shares of kept, resumed and new connections as findings.
func addConnectionShares(s *bench.Session, label string, rounds []report.Round) {
	share := func(metric string) float64 { return bench.MedianOf(rounds, metricOf(metric)) }
	s.AddFinding(label+": requests on a kept connection", share(report.KeptShare), "%", report.Higher)
	s.AddFinding(label+": requests on a resumed connection", share(report.ResumedShare), "%", report.Neither)
	s.AddFinding(label+": requests on a new connection", share(report.NewShare), "%", report.Lower)
}
