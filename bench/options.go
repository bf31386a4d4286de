package bench

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/weburl"
)

// Basics are the options that apply to every scenario.
type Basics struct {
	Quick       bool     `name:"quick" help:"Finish within half a minute: a smoke test, not a measurement."`
	EngineFlags []string `name:"engine-flag" sep:"none" placeholder:"FLAG" help:"Extra flag for serve, such as --engine-flag=--destination-concurrency=128; may be repeated."`
	Dir         string   `name:"dir" default:"." help:"Directory for temporary data, on the disk to measure. It is created if it does not exist."`
	JSON        bool     `name:"json" env:"HAREPOST_JSON" help:"Print the report as JSON."`
	HTML        string   `name:"html" placeholder:"FILE" help:"Also write the full report, with plots, to an HTML file."`
	Output      string   `name:"output" placeholder:"FILE" help:"Also write the full report to a JSON file."`
}

// Options are the options that scenarios share. A scenario may set its own defaults.
type Options struct {
	Basics
	Rounds   int            `name:"rounds" placeholder:"N" help:"Rounds per system and load. Default: usually 3; with --quick 1 or 2."`
	Warmup   *time.Duration `name:"warmup" placeholder:"DURATION" help:"Unmeasured load at the start of a round. Default: 2s; with --quick 500ms."`
	Duration time.Duration  `name:"duration" placeholder:"DURATION" help:"Measured time of a round. Default: usually 10s; with --quick 2s."`
	Systems  []string       `name:"systems" sep:"," placeholder:"NAME" help:"Systems to measure in turn: engine (one node), cluster (three nodes), forwarder (a baseline that stores nothing), log-only (a forwarder that syncs each request to a file), direct (POST straight to the receiver), server (the one at --url)."`

	URL            string   `name:"url" placeholder:"URL" help:"Measure this running server instead of starting one. It must be able to reach the receiver."`
	Keys           []string `name:"api-key" sep:"," placeholder:"KEY" help:"API keys for the server at --url, used in turn."`
	CA             []byte   `name:"ca" type:"filecontent" placeholder:"FILE" help:"PEM file with extra certificate authorities to trust for --url."`
	ReceiverListen string   `name:"receiver-listen" placeholder:"HOST[:PORT]" help:"Address for the receiver to listen on. Default: 127.0.0.1, or for a server on another machine the local address on the route to it."`
	ReceiverURL    string   `name:"receiver-url" placeholder:"URL" help:"Target URL for the server at --url, if it reaches the receiver through a TLS proxy on a verified domain."`

	Engine       []string        `kong:"-"` // command that runs harepost; default: this program
	Child        []string        `kong:"-"` // command that calls RunChild; default: this program's "bench child"
	Against      *report.Program `kong:"-"` // another build to measure
	AgainstFlags []string        `kong:"-"` // if any, replace EngineFlags for Against; "" is skipped
	engineEnv    []string        // see Plan.Env
	resolver     string          // the receiver's name server, if it has one
	routeAddress string          // the local address that leads to the server at --url; empty if it is on this machine
	ProbeWait    time.Duration   `kong:"-" default:"15s"`         // for the test delivery through the server at --url
	DrainWait    time.Duration   `kong:"-" default:"30s"`         // without arrivals, before the rest counts as lost
	AwayWait     time.Duration   `kong:"-" default:"30s"`         // for the server at --url to come back
	SettleWait   time.Duration   `kong:"-" full:"10s" quick:"2s"` // for the system to become idle
	Behaviour    string          `kong:"-"`                       // of the receiver in every round; see --receiver-behaviour
	ProfileDir   string          `kong:"-"`                       // if set, receives a CPU profile of each system
	Versions     report.Versions `kong:"-"`                       // this program's versions
	Command      []string        `kong:"-"`                       // the command line, for the report
	Progress     io.Writer       `kong:"-"`                       // optional
	Terminal     bool            `kong:"-"`                       // Progress is a terminal
}

// Sized returns quick with --quick, and full otherwise.
func Sized[T any](o *Options, quick, full T) T {
	if o.Quick {
		return quick
	}
	return full
}

// setDefaults sets the defaults that do not depend on the scenario.
func (o *Options) setDefaults() error {
	if err := o.findPrograms(); err != nil {
		return err
	}
	SetDefault(&o.Rounds, Sized(o, 2, 3))
	SetDefault(&o.Warmup, new(Sized(o, 500*time.Millisecond, 2*time.Second)))
	SetDefault(&o.Duration, Sized(o, 2*time.Second, 10*time.Second))
	o.Warmup = new(max(*o.Warmup, 0))
	return o.validate()
}

// DefaultSystems sets the default for --systems. With --url, the server replaces the engine.
func (o *Options) DefaultSystems(systems ...string) {
	switch {
	case len(o.Systems) > 0:
	case o.URL == "":
		o.Systems = systems
	default:
		for _, s := range systems {
			if s == report.Engine {
				s = report.Server
			}
			o.Systems = append(o.Systems, s)
		}
	}
	o.addAgainst()
}

// SystemUnderTest returns the system under test: report.Engine, report.Server or "".
func (o *Options) SystemUnderTest() string {
	for _, s := range o.Systems {
		if s == report.Engine || s == report.Server {
			return s
		}
	}
	return ""
}

// findPrograms defaults Engine and Child to the running program.
func (o *Options) findPrograms() error {
	if len(o.Engine) > 0 && len(o.Child) > 0 {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("bench: find the running program: %w", err)
	}
	if len(o.Engine) == 0 {
		o.Engine = []string{self}
	}
	if len(o.Child) == 0 {
		o.Child = []string{self, "bench", "child"}
	}
	return nil
}

// SetDefault sets *field to value if it is zero.
func SetDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// systems are the valid values of --systems.
var systems = []string{report.Engine, report.Forwarder, report.LogOnly, report.Direct, report.Server, report.Cluster, report.Against}

func (o *Options) validate() error {
	errs := []error{o.checkAgainst()}
	for _, s := range o.Systems {
		if !slices.Contains(systems, s) {
			errs = append(errs, fmt.Errorf("bench: unknown system %q in --systems, want one of %v", s, systems))
		}
	}
	if server := slices.Contains(o.Systems, report.Server); server && (o.URL == "" || len(o.Keys) == 0) {
		errs = append(errs, errors.New("bench: measuring a running server requires its URL (--url) and an API key (--api-key)"))
	}
	if o.ReceiverURL != "" {
		u, err := url.Parse(o.ReceiverURL)
		switch {
		case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
			errs = append(errs, fmt.Errorf("bench: --receiver-url %q is not an http or https URL", weburl.Mask(o.ReceiverURL)))
		case o.URL == "":
			errs = append(errs, errors.New("bench: --receiver-url requires --url"))
		}
	}
	if o.Rounds < 1 || o.Duration <= 0 {
		errs = append(errs, fmt.Errorf("bench: --rounds (%d) and --duration (%s) must be positive", o.Rounds, o.Duration))
	}
	return errors.Join(errs...)
}

// Config returns the options for starting a system.
func (o *Options) Config() system.Config {
	return system.Config{
		Engine: o.Engine, EngineFlags: o.EngineFlags, Env: o.engineEnv, Child: o.Child,
		CA: string(o.CA), Resolver: o.resolver, Timeout: o.baselineTimeout(), Pprof: o.ProfileDir != "",
	}
}

// againstRounds is the default number of rounds with --against. After four rounds the order has
// favoured neither build; see inOrder.
const againstRounds = 4

// addAgainst inserts the other build after the engine, unless Systems already lists it.
func (o *Options) addAgainst() {
	if o.Against == nil {
		return
	}
	if !o.Quick {
		SetDefault(&o.Rounds, againstRounds)
	}
	if slices.Contains(o.Systems, report.Against) {
		return
	}
	if engine := slices.Index(o.Systems, report.Engine); engine >= 0 {
		o.Systems = slices.Insert(slices.Clone(o.Systems), engine+1, report.Against)
	}
}

// checkAgainst returns an error if the other build is not measured beside the engine.
func (o *Options) checkAgainst() error {
	measured := slices.Contains(o.Systems, report.Against)
	switch {
	case o.Against == nil && measured:
		return fmt.Errorf("bench: the system %q needs --against with a program", report.Against)
	case o.Against == nil && len(o.AgainstFlags) > 0:
		return errors.New("bench: --against-flag needs --against with a program")
	case o.Against == nil:
		return nil
	case o.URL != "":
		return errors.New("bench: --against and --url exclude each other: --against compares two programs that are both started here")
	case !measured || !slices.Contains(o.Systems, report.Engine):
		return fmt.Errorf("bench: --against needs the engine to compare with, and the systems are %v", o.Systems)
	}
	return nil
}

// For returns the options with which a system is started. They differ from o only for the other
// build, and for a server on another machine.
func (o Options) For(name string) Options {
	if name != report.Server {
		o.routeAddress, o.ReceiverURL = "", ""
	}
	SetDefault(&o.ReceiverListen, o.routeAddress)
	if o.ReceiverURL == "" { // otherwise a proxy connects, from anywhere
		o.ReceiverListen = specifyHost(o.ReceiverListen, cmp.Or(o.routeAddress, "127.0.0.1"))
	}
	if name != report.Against {
		return o
	}
	o.Engine = []string{o.Against.Path}
	if len(o.AgainstFlags) > 0 {
		o.EngineFlags = slices.DeleteFunc(slices.Clone(o.AgainstFlags), func(flag string) bool { return flag == "" })
	}
	return o
}

// specifyHost replaces 0.0.0.0 or :: in a HOST[:PORT] by host, because no delivery can go there.
func specifyHost(listen, host string) string {
	if net.ParseIP(listen).IsUnspecified() {
		return host
	}
	if given, port, _ := net.SplitHostPort(listen); net.ParseIP(given).IsUnspecified() {
		return net.JoinHostPort(host, port)
	}
	return listen
}
