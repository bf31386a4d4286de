package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/forwarder"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/weburl"
)

// SaaS imitates the webhooks of a software service with thousands of customers behind TLS. It
// searches for the highest rate at which 99 % of the deliveries arrive within a second, and
// compares it with the log-only forwarder's highest rate.
type SaaS struct {
	bench.Options
	Applications int        `name:"applications" placeholder:"N" full:"10000" quick:"200" range:"1..100000" help:"Applications, each with 1 to 3 endpoints on hosts of their own."`
	Rate         int        `name:"rate" placeholder:"N" range:"0..200000" help:"Measure at this many deliveries per second. Default: search for the highest rate."`
	Payload      load.Sizes `name:"payload" default:"lognormal:2KiB,p99=8KiB" help:"Payload size in bytes, as in bench throughput."`
	Connections  int        `name:"connections" default:"256" range:"1..10000" help:"Maximum connections of the generator."`
	Seed         uint64     `name:"seed" default:"1" help:"Seed for the applications, the hosts and the traffic."`
	ReceiverCA   string     `name:"receiver-ca" default:"harepost-bench-ca.pem" help:"File that bench ca has written, and that the server at --url trusts."`
	Profiles     string     `name:"profile-dir" placeholder:"DIR" help:"Run an extra round of each system at its rate, and write its CPU profile to this directory."`
}

const (
	// saasDeadline is the time within which all but maxLatePercent of the deliveries must arrive.
	saasDeadline   = time.Second
	maxLatePercent = 1
	// saasBehaviour fails only first attempts: a second failure would put a delivery off for
	// minutes, and a run could not tell that from a loss.
	saasBehaviour = "delay=lognormal:100ms:0.5,fail-first=1:500:0.01"
)

// saasSites returns the kinds of hosts, all equally frequent. The idle times are the defaults of
// common servers and load balancers.
func saasSites() (sites []target.Site) {
	const s = time.Second
	for _, site := range []target.Site{
		{Idle: 5 * s, Announces: true}, {Idle: 5 * s}, {Idle: 15 * s}, {Idle: 30 * s, Announces: true},
		{Idle: 60 * s}, {Idle: 60 * s}, {Idle: 75 * s}, {Idle: 75 * s},
	} {
		for _, site.Chain = range []target.Chain{target.ChainP384, target.ChainP384, target.ChainP256, target.ChainRSA} {
			for _, site.Forgets = range []bool{false, false, true} {
				for _, site.Classical = range []bool{false, true} {
					sites = append(sites, site)
				}
			}
		}
	}
	return sites
}

// SaveReceiverCA writes the certificate that a server must trust in [SaaS] to path. It keeps the
// authority's keys beside it, and reuses them if they exist.
func SaveReceiverCA(path string) error { return target.SaveAuthority(keyFileOf(path), path) }

func keyFileOf(caFile string) string { return caFile + ".key" }

// Name implements bench.Scenario.
func (a *SaaS) Name() string { return "saas" }

// Complete implements bench.Scenario.
func (a *SaaS) Complete() error {
	a.ProfileDir = cmp.Or(a.Profiles, a.ProfileDir)
	systems := []string{report.Engine}
	if a.URL == "" && a.Against == nil {
		systems = append(systems, report.LogOnly)
	}
	a.DefaultSystems(systems...)
	bench.SetDefault(&a.Rounds, 1)
	// Together they last as long as the longest idle time.
	bench.SetDefault(&a.Warmup, new(bench.Sized(&a.Options, time.Second, 15*time.Second)))
	bench.SetDefault(&a.Duration, bench.Sized(&a.Options, 2*time.Second, time.Minute))
	for _, name := range a.Systems {
		if name != report.Engine && name != report.Against && name != report.Server && name != report.LogOnly {
			return fmt.Errorf("bench: this scenario cannot measure the system %q: remove --systems", name)
		}
	}
	u, err := url.Parse(a.URL)
	isOrigin := err == nil && u.Host != "" && u.RequestURI() == "/" && slices.Contains([]string{"http", "https"}, u.Scheme)
	if a.URL != "" && !isOrigin {
		return fmt.Errorf("bench: --url is %q, want a scheme and a host without a path, such as http://127.0.0.1:8071", weburl.Mask(a.URL))
	}
	if _, err := netip.ParseAddr(a.ReceiverListen); a.ReceiverListen != "" && err != nil {
		return fmt.Errorf("bench: --receiver-listen is %q, want one IP address of this machine: each host gets a port of its own", a.ReceiverListen)
	}
	switch {
	case a.ReceiverURL != "":
		return errors.New("bench: each endpoint has a host of its own: remove --receiver-url, and set --receiver-listen to an address that the server reaches")
	case len(a.Keys) > 1:
		return fmt.Errorf("bench: --api-key has %d keys, want one: all applications belong to one account", len(a.Keys))
	}
	return nil
}

// Execute implements bench.Scenario.
func (a *SaaS) Execute(ctx context.Context, s *bench.Session) error {
	population := load.Population{Applications: a.Applications, Seed: a.Seed}
	hosts := population.FirstEndpoints()[a.Applications]
	sockets := hosts / 2 // many connections have closed before the last host is contacted
	if a.For(report.Server).ReceiverListen != "" {
		sockets += 2 * hosts // for each port
	}
	if err := checkDescriptors(sockets, "--applications"); err != nil {
		return err
	}
	if _, err := os.Stat(keyFileOf(a.ReceiverCA)); err != nil && slices.Contains(a.Systems, report.Server) {
		return fmt.Errorf("bench: --receiver-ca: %w: name the file that bench ca has written, or run that first", err)
	}
	if err := a.probe(ctx, s); err != nil {
		return err
	}
	a.describe(s, hosts)
	at := report.Load{Axis: "applications", Value: float64(a.Applications)}
	if a.Rate > 0 {
		at.Variant = fmt.Sprintf("%d/s", a.Rate)
	}
	workers, idleConns := forwarder.ServerLimits()
	if slices.Contains(a.Systems, report.LogOnly) {
		s.AddSetting("idle connections of "+report.LogOnly, idleConns)
	}
	var plans []bench.Plan
	for _, name := range a.Systems {
		p := bench.Plan{
			System: name, Load: at, Accounts: 1, Workers: workers, Receiver: a.receiver(name, hosts), Overload: a.Rate == 0,
			Flags: []string{"--svix-retry-schedule=5s,5s,5s,5s,5s,5s,5s"},
			Generator: load.Options{
				Connections: a.Connections, Payload: a.Payload, Poisson: true, EventIDs: true, Seed: a.Seed,
			},
		}
		p.Run = func(ctx context.Context, b *bench.Measurement, number int) (report.Round, error) {
			r := saasRound{scenario: a, session: s, measurement: b, number: number, population: population}
			return r.run(ctx)
		}
		plans = append(plans, p)
	}
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	a.addFindings(s, at)
	addStoreFindings(s, plans)
	return nil
}

// receiver returns the options of a system's receiver.
func (a *SaaS) receiver(system string, hosts int) target.Options {
	o := target.Options{TLSTargets: 1, Hosts: hosts, Names: true, Sites: saasSites(), Seed: a.Seed, Deadline: saasDeadline}
	if system == report.Server {
		o.Names, o.Authority = false, keyFileOf(a.ReceiverCA)
	}
	if a.For(system).ReceiverListen != "" {
		o.Names, o.TLSTargets, o.Hosts = false, hosts, 1
	}
	return o
}

func (a *SaaS) describe(s *bench.Session, hosts int) {
	loop := "open, Poisson, searching for the highest rate"
	if a.Rate > 0 {
		loop = fmt.Sprintf("open, Poisson, %d deliveries/s", a.Rate)
	}
	s.AddSetting("loop", loop)
	s.AddSetting("applications", a.Applications)
	s.AddSetting("https hosts", hosts)
	s.AddSetting("payload", a.Payload)
	s.AddSetting("seed", a.Seed)
	s.AddSetting("warm-up", *a.Warmup)
	s.AddSetting("measured", a.Duration)
	s.AddNote("Rates are in deliveries. A delivery arrives with its first attempt, also if the receiver fails it. It is late if that takes over a second, or if its message is not accepted.")
}

func (a *SaaS) addFindings(s *bench.Session, at report.Load) {
	for _, name := range a.Systems {
		rounds := s.Rounds(name, at)
		add := func(title, metric, unit string, better report.Direction) {
			if _, ok := rounds[0].Values[metric]; ok {
				s.AddFinding(name+": "+title, bench.MedianOf(rounds, metricOf(metric)), unit, better)
			}
		}
		add("highest rate with the p99 of arrival under 1 s", report.HighestRate, "/s", report.Higher)
		add("late deliveries", report.LateShare, "%", report.Lower)
		add("CPU per delivery", report.CPU, "µs", report.Lower)
		add("the receiver's CPU per delivery", report.ReceiverCPU, "µs", report.Neither)
		add("the generator's CPU per delivery", report.GeneratorCPU, "µs", report.Neither)
		addConnectionShares(s, name, rounds)
	}
	system := a.SystemUnderTest()
	compare := func(base, title, metric string, better report.Direction) {
		if rounds := s.Rounds(system, at); len(rounds) > 0 && slices.Contains(a.Systems, base) {
			if _, ok := rounds[0].Values[metric]; ok {
				addRatio(s, title+", "+system+" / "+base, better, pairedRatios(rounds, s.Rounds(base, at), metricOf(metric)))
			}
		}
	}
	for _, base := range []string{report.Against, report.LogOnly} {
		compare(base, "highest rate", report.HighestRate, report.Higher)
		compare(base, "CPU per delivery", report.CPU, report.Lower)
	}
	compare(report.Against, "peak RSS", report.PeakRSS, report.Lower)
}
