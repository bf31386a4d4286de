package scenario

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
)

func TestThroughputRejectsInvalidOptions(t *testing.T) {
	check := func(name string, change func(*Throughput), want string) {
		t.Helper()
		o := smallThroughput(t, report.Forwarder)
		change(o)
		if err := bench.Prepare(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want an error with %q", name, err, want)
		}
	}
	check("unknown system", func(o *Throughput) { o.Systems = []string{"peer"} }, "peer")
	check("no connections", func(o *Throughput) { o.Connections = []int{64, 0} }, "connections")
	check("no rounds", func(o *Throughput) { o.Rounds = -1 }, "rounds")
	check("no duration", func(o *Throughput) { o.Duration = -1 }, "rounds")
	check("too many hosts", func(o *Throughput) { o.Hosts = 1025 }, "hosts")
	check("no accounts", func(o *Throughput) { o.Accounts = -1 }, "accounts")
	check("Poisson in a closed loop", func(o *Throughput) { o.Poisson = true }, "rate")
	check("no address of the server", func(o *Throughput) { o.Systems = []string{report.Server} }, "URL")
	check("no key for the server", func(o *Throughput) { o.Systems, o.URL = nil, "http://127.0.0.1:1" }, "key")
	other := &report.Program{Path: "old/harepost"}
	check("another build that is not named", func(o *Throughput) { o.Systems = []string{report.Engine, report.Against} }, "needs --against")
	check("flags of another build that is not named", func(o *Throughput) { o.AgainstFlags = []string{"--x"} }, "needs --against")
	check("another build without the engine", func(o *Throughput) { o.Against = other }, "needs the engine")
	check("another build and a running server", func(o *Throughput) {
		o.Systems, o.Against, o.URL, o.Keys = nil, other, "http://127.0.0.1:1", []string{"key"}
	}, "--against and --url exclude each other")
}

func TestScenariosRejectInvalidOptions(t *testing.T) {
	check := func(s bench.Scenario, want string) {
		t.Helper()
		if err := bench.Prepare(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want an error with %q", s.Name(), err, want)
		}
	}
	check(&Batch{Options: smallOptions(t), Sizes: []int{0}}, "batch")
	check(&HTTPSHosts{Receivers: []string{"rude"}}, `unknown kind "rude"`)
	check(&SaaS{Options: smallOptions(t, report.Forwarder)}, `cannot measure the system "forwarder"`)
	check(&SaaS{Options: bench.Options{URL: "http://127.0.0.1:8071/api/v1", Keys: []string{"k"}}}, "without a path")
	check(&SaaS{Options: bench.Options{URL: "http://127.0.0.1:8071", Keys: []string{"k"}, ReceiverListen: "0.0.0.0:9000"}}, "one IP address")
	check(&Latency{Options: smallOptions(t, report.Direct)}, "engine")
	check(&Latency{Options: smallOptions(t), Shares: []float64{0}}, "shares")
	check(&Latency{Options: smallOptions(t), Saturation: -1}, "saturation")
	check(&Payload{Options: smallOptions(t), Sizes: []int{1 << 20}}, "size")
	check(&Tracing{Options: bench.Options{Systems: []string{report.Forwarder}}}, `cannot measure the system "forwarder"`)
	check(&DeadLetters{Options: smallOptions(t), Count: -5}, "--count is -5")
}

func TestSaaSMeasuresForwarderUnlessItHasAnotherSubject(t *testing.T) {
	check := func(o bench.Options, want string) {
		t.Helper()
		s := &SaaS{Options: o}
		if err := bench.Prepare(s); err != nil || strings.Join(s.Systems, ",") != want {
			t.Errorf("systems %q, %v; want %s", s.Systems, err, want)
		}
	}
	other := &report.Program{Path: "old/harepost"}
	check(bench.Options{}, "engine,log-only")
	check(bench.Options{Against: other}, "engine,against")
	check(bench.Options{Against: other, Systems: []string{report.Engine, report.LogOnly}}, "engine,against,log-only")
	check(bench.Options{URL: "http://127.0.0.1:1", Keys: []string{"key"}}, "server")
}

func TestFaultScenariosRejectInvalidOptions(t *testing.T) {
	check := func(s bench.Scenario, want string) {
		t.Helper()
		if err := bench.Prepare(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s %+v: %v, want an error with %q", s.Name(), s, err, want)
		}
	}
	check(&RetryStorm{Share: 2}, "share")
	check(&RetryStorm{Fails: 500}, "--fails is 500, want at most 200")
	check(&RetryStorm{Healthy: -1}, "--healthy-rate is -1, want at least 1")
	check(&BlackHoles{Holes: -1}, "--holes")
	check(&BlackHoles{Connections: -1}, "connections")
	check(&NoisyTenant{Flood: 1 << 20}, "connections")
	check(&NoisyTenant{Options: bench.Options{URL: "http://127.0.0.1:1"}}, "starts itself")
	check(&NoisyCustomer{Noises: []string{"shouting"}}, `unknown noise "shouting"`)
	check(&NoisyCustomer{Growth: new(-time.Second)}, "--growth is -1")
	check(&ManyHosts{Hosts: 1<<20 + 1}, "hosts")
	check(&ManyHosts{Options: bench.Options{Systems: []string{"forwarder"}}}, "starts itself")
	check(&Outage{How: "explode"}, "unknown option")
	check(&Outage{Options: bench.Options{Duration: time.Second}}, "--before, --away and --after")
	check(&Outage{Away: -time.Second}, "--away is -1s")
	check(&Backlog{Count: -1}, "--count")
	check(&Backlog{Lanes: 1}, "destinations")
	check(&Backlog{Slow: "delay=soon"}, "slow")
	check(&Soak{Rate: -1}, "rate")
}

// Prepare panics on a malformed tag, and rejects a default that is outside its range.
func TestEveryScenarioHasValidDefaults(t *testing.T) {
	for _, quick := range []bool{false, true} {
		for _, s := range []bench.Scenario{
			&Throughput{}, &Batch{}, &Latency{}, &Payload{}, &DeadLetters{}, &RetryStorm{}, &BlackHoles{},
			&NoisyTenant{}, &ManyHosts{}, &Outage{}, &Backlog{}, &Soak{}, &Cluster{},
			&Applications{}, &NoisyCustomer{}, &HTTPSHosts{}, &SaaS{},
		} {
			s.Common().Quick = quick
			if err := bench.Prepare(s); err != nil {
				t.Errorf("%s, quick %t: %v", s.Name(), quick, err)
			}
		}
	}
}

func TestDefaultsDependOnQuickAndKeepGivenValues(t *testing.T) {
	for quick, want := range map[bool]string{false: "2000 1m0s 7s 64 0s 10s", true: "300 3s 7s 64 0s 2s"} {
		o := &Outage{Before: 7 * time.Second}
		o.Quick, o.Warmup = quick, new(time.Duration)
		err := bench.Prepare(o)
		if got := fmt.Sprint(o.Rate, o.Away, o.Before, o.Connections, *o.Warmup, o.SettleWait); err != nil || got != want {
			t.Errorf("quick %t: got %s, %v; want %s", quick, got, err, want)
		}
	}
}
