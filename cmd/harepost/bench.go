package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/bench/scenario"
	"github.com/harepost/harepost/cmd/harepost/internal/agedstore"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
	"github.com/harepost/harepost/internal/weburl"
)

// benchCmd implements "harepost bench". Its help only names the brief commands, each of which answers
// a question of Harepost's developers.
type benchCmd struct {
	SaaS         benchAgainstCmd[scenario.SaaS]          `cmd:"" name:"saas" help:"Find the highest rate at which messages reach ten thousand applications over HTTPS within a second."`
	Throughput   benchAgainstCmd[scenario.Throughput]    `cmd:"" help:"Measure deliveries per second and their cost, compared with a forwarder that only syncs and one that stores nothing."`
	Batch        benchAgainstCmd[scenario.Batch]         `cmd:"" help:"Compare the batch API with single sends and with the forwarders."`
	Latency      benchAgainstCmd[scenario.Latency]       `cmd:"" help:"Measure latency at a fixed rate, and at rates up to and above saturation."`
	Payload      benchAgainstCmd[scenario.Payload]       `cmd:"" help:"Measure throughput and cost for payloads of 0.1 to 256 KiB."`
	Applications benchScenarioCmd[scenario.Applications] `cmd:"" help:"Measure memory, start time and message latency with a hundred thousand applications."`
	Outage       benchScenarioCmd[scenario.Outage]       `cmd:"" help:"Take a receiver down under load, bring it back and measure the recovery."`
	Backlog      benchScenarioCmd[scenario.Backlog]      `cmd:"" help:"Measure memory, restart time and drain rate with millions of pending deliveries."`
	Soak         benchScenarioCmd[scenario.Soak]         `cmd:"" help:"Run a mixed load for an hour and report the growth of resource use."`
	Cluster      benchClusterCmd                         `cmd:"" help:"Compare three local nodes with one, and measure the failover time."`
	CA           benchCACmd                              `cmd:"" name:"ca" help:"Write the certificate that a server must trust for bench saas --url."`
	Compare      benchCompareCmd                         `cmd:"" help:"Show the significant changes between two reports."`

	Messages       benchAgainstCmd[scenario.Messages]        `cmd:"" brief:"" help:"Measure messages with idempotency keys and event ids to a thousand applications."`
	Outbox         benchScenarioCmd[scenario.Outbox]         `cmd:"" brief:"" help:"Compare the drain of a PostgreSQL outbox with batches, and measure the time from commit to arrival."`
	DeadLetters    benchDeadLettersCmd                       `cmd:"" brief:"" help:"Count, replay and purge a million dead letters, and measure the effect on fresh sends."`
	RetryStorm     benchScenarioCmd[scenario.RetryStorm]     `cmd:"" brief:"" help:"Measure how retries affect a failing receiver and healthy traffic."`
	BlackHoles     benchScenarioCmd[scenario.BlackHoles]     `cmd:"" brief:"" help:"Measure a healthy destination while other hosts accept connections and never respond."`
	NoisyTenant    benchScenarioCmd[scenario.NoisyTenant]    `cmd:"" brief:"" help:"Measure quiet accounts while another account floods the server."`
	NoisyCustomer  benchAgainstCmd[scenario.NoisyCustomer]   `cmd:"" brief:"" help:"Measure messages and customers' reads while one portal token makes its most expensive requests."`
	Tracing        benchAgainstCmd[scenario.Tracing]         `cmd:"" brief:"" help:"Compare sends without tracing and with 1% sampled."`
	HostileScripts benchScenarioCmd[scenario.HostileScripts] `cmd:"" brief:"" help:"Measure healthy endpoints beside twenty whose scripts exhaust their limits."`
	ManyHosts      benchScenarioCmd[scenario.ManyHosts]      `cmd:"" brief:"" help:"Measure deliveries to a hundred thousand destinations."`
	HTTPSHosts     benchAgainstCmd[scenario.HTTPSHosts]      `cmd:"" name:"https-hosts" brief:"" help:"Compare thousands of HTTPS hosts that each get few webhooks with one warm host."`
	Stages         benchStagesCmd                            `cmd:"" brief:"" help:"Break CPU profiles down by the stages of a delivery."`

	Child     benchChildCmd     `cmd:"" hidden:"" help:"Run a child process of a benchmark."`
	AgedStore benchAgedStoreCmd `cmd:"" hidden:"" help:"Write the store of bench messages --aged."`
}

// benchScenarioCmd runs a scenario. *S is a bench.Scenario, and its tagged fields are the flags.
type benchScenarioCmd[S any] struct {
	Scenario S `embed:""`
}

// Run measures and prints the report.
func (c *benchScenarioCmd[S]) Run(sh *terminal.Shell) error {
	return runScenario(sh, any(&c.Scenario).(bench.Scenario))
}

func runScenario(sh *terminal.Shell, s bench.Scenario) error {
	o := s.Common()
	_, anyServer := s.(*scenario.SaaS) // it makes a check of its own, which Svix passes too
	if o.URL != "" && len(o.Keys) > 0 && !anyServer {
		if err := remote.RefuseOtherServer(sh.Ctx, o.URL, o.CA); err != nil {
			return err
		}
	}
	o.Versions, o.Command = versionsOf(version.Read()), commandLine(os.Args[1:])
	o.Progress, o.Terminal = sh.Err, terminal.IsTerminal(sh.Err)
	// Ctrl-C also ends the other programs of a pipeline, but the report must still reach its files.
	defer context.AfterFunc(sh.Ctx, func() { signal.Ignore(syscall.SIGPIPE) })()
	return bench.Run(sh.Ctx, s, sh.Out)
}

// describeBenchDefaults adds the defaults that depend on --quick to the help of their flags.
// See bench.Prepare for the tags.
func describeBenchDefaults(k *kong.Kong) error {
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		if f, ok := node.(*kong.Flag); ok && f.Tag.Has("quick") {
			// The space after a comma lets a long JSON policy wrap.
			text := fmt.Sprintf(" Default: %s; with --quick %s.", cmp.Or(f.Tag.Get("full"), "none"), f.Tag.Get("quick"))
			f.Help += strings.ReplaceAll(text, `,"`, `, "`)
		}
		return next(nil)
	})
}

// versionsOf identifies a build in a report.
func versionsOf(b version.Info) report.Versions {
	return report.Versions{Harepost: b.Version, Commit: b.Revision, Go: b.Go}
}

// commandLine returns the command line for a report, without API keys and credentials in URLs.
func commandLine(args []string) []string {
	words := append([]string{"harepost"}, args...)
	for i, word := range words {
		if word == "--api-key" && i+1 < len(words) {
			words[i+1] = "…"
		} else if strings.HasPrefix(word, "--api-key=") {
			words[i] = "--api-key=…"
		} else if strings.Contains(word, "://") {
			words[i] = weburl.Mask(word)
		}
	}
	return words
}

type benchDeadLettersCmd struct {
	Basics   bench.Basics         `embed:""`
	Scenario scenario.DeadLetters `embed:""`
}

// Run measures and prints the report.
func (c *benchDeadLettersCmd) Run(sh *terminal.Shell) error {
	c.Scenario.Basics = c.Basics
	return runScenario(sh, &c.Scenario)
}

type benchClusterCmd struct {
	Scenario scenario.Cluster `embed:""`
}

// Run checks the settings to compare against the limits of serve, then measures.
func (c *benchClusterCmd) Run(sh *terminal.Shell) error {
	for _, n := range c.Scenario.EntryBytes {
		if err := server.CheckEntryBytes("--entry-bytes", int(n)); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	for _, n := range c.Scenario.InFlight {
		if err := server.CheckEntriesInFlight("--in-flight", n); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	return runScenario(sh, &c.Scenario)
}

type benchCACmd struct {
	File string `arg:"" optional:"" default:"harepost-bench-ca.pem" help:"PEM file to write. The keys go to FILE.key, and are reused if that exists."`
}

// Run writes the certificate.
func (c *benchCACmd) Run(sh *terminal.Shell) error {
	if err := scenario.SaveReceiverCA(c.File); err != nil {
		return err
	}
	_, err := fmt.Fprintf(sh.Out, "Wrote %s. Let only a test server trust it: anyone who can read %[1]s.key can imitate any host.\n", c.File)
	return err
}

type benchCompareCmd struct {
	Before string `arg:"" type:"existingfile" help:"Earlier report, written with --output or --json."`
	After  string `arg:"" type:"existingfile" help:"Later report of the same scenario."`
	JSON   bool   `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

// Run compares the reports. A regression is printed but does not change the exit status.
func (c *benchCompareCmd) Run(sh *terminal.Shell) error {
	before, err := readFile(c.Before, report.Read)
	if err != nil {
		return err
	}
	after, err := readFile(c.After, report.Read)
	if err != nil {
		return err
	}
	comparison, err := report.Compare(before, after)
	if err != nil {
		return err
	}
	if c.JSON {
		return comparison.WriteJSON(sh.Out)
	}
	return comparison.WriteText(sh.Out)
}

// readFile parses a file with read, and names the file in read's error.
func readFile[T any](path string, read func(io.Reader) (*T, error)) (*T, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	v, err := read(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return v, nil
}

type benchChildCmd struct {
	Role string `arg:""`
}

// Run runs the role until standard input is closed.
func (c *benchChildCmd) Run(sh *terminal.Shell) error {
	return bench.RunChild(sh.Ctx, c.Role, sh.In, sh.Out)
}

type benchAgedStoreCmd struct{}

// Run writes the store that standard input describes; see bench.AgedOptions.
func (*benchAgedStoreCmd) Run(sh *terminal.Shell) error {
	var o bench.AgedOptions
	if err := json.NewDecoder(sh.In).Decode(&o); err != nil {
		return exit.Usagef("read the store's options from standard input: %w", err)
	}
	key, err := agedstore.Write(sh.Ctx, o)
	if err != nil {
		return err
	}
	return json.NewEncoder(sh.Out).Encode(key)
}
