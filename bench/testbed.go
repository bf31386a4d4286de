package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
)

// TestbedOptions describe the processes of a round.
type TestbedOptions struct {
	System   string // such as report.Engine
	Receiver target.Options
	Accounts int        // default 1
	Workers  int        // number of forwarder workers
	Store    *AgedStore // optional; the engine starts on a copy of it
}

// A Testbed is the measured system, started on a new data directory, and its receiver.
type Testbed struct {
	Options  Options
	Run      uint32 // run number written into each payload
	dir      string
	Disk     system.Disk
	System   *system.System
	Receiver *child.Process
	Targets  []string // URLs of the receiver
	// manyHosts makes the sampler count file descriptors, which is too costly to do always.
	manyHosts bool
	// fewSamples is set for loads so light that frequent scrapes would add to their cost.
	fewSamples bool
}

// NewTestbed starts the processes. The caller must call Close.
func NewTestbed(ctx context.Context, o Options, want TestbedOptions) (s *Testbed, err error) {
	dir, err := os.MkdirTemp(o.Dir, "bench-*")
	if err != nil {
		return nil, fmt.Errorf("bench: create a data directory: %w", err)
	}
	s = &Testbed{Options: o, dir: dir, Disk: system.FindDisk(dir), Run: uint32(clock.Now()) | 1, manyHosts: want.Receiver.Hosts > 1}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	s.fewSamples = len(want.Receiver.Sites) > 0
	SetDefault(&want.Receiver.Run, s.Run)
	SetDefault(&want.Receiver.Listen, o.ReceiverListen)
	s.Run = want.Receiver.Run
	var ready child.ReceiverReady
	if s.Receiver, err = child.Start(ctx, o.Child, child.RoleReceiver, want.Receiver, &ready); err != nil {
		return s, err
	}
	s.Targets = ready.Targets
	if o.ReceiverURL != "" && want.System == report.Server {
		s.Targets = []string{o.ReceiverURL}
	}
	if ready.CA != "" && want.Receiver.Authority == "" { // a saved authority is trusted already
		if want.System == report.Server {
			return s, errors.New("bench: the server of --url does not trust the receiver's certificate: use --receiver-url instead of --https")
		}
		o.CA, s.Options.CA = []byte(ready.CA), []byte(ready.CA) // for the forwarder and the direct POST
		ca := filepath.Join(dir, "ca.pem")
		if err := os.WriteFile(ca, []byte(ready.CA), 0o644); err != nil {
			return s, fmt.Errorf("bench: write the receiver's certificate: %w", err)
		}
		o.EngineFlags = append(slices.Clone(o.EngineFlags), "--egress-ca="+ca)
	}
	if o.resolver = ready.Resolver; o.resolver != "" {
		o.EngineFlags = append(slices.Clone(o.EngineFlags), "--dns-resolver="+ready.Resolver, "--allow-http-targets")
	}
	if s.System, err = startSystem(ctx, o, want, dir); err != nil || ready.Resolver == "" {
		return s, err
	}
	return s, s.verifyDomain(ctx)
}

// verifyDomain has each account verify the domain of the receiver's hosts.
func (s *Testbed) verifyDomain(ctx context.Context) error {
	for _, key := range s.System.Keys {
		c, err := client.New(s.System.URL, key, client.Options{HTTPClient: system.ControlClient})
		if err != nil {
			return err
		}
		d, err := c.AddDomain(ctx, target.Domain)
		if err != nil {
			return fmt.Errorf("bench: add the domain of the hosts: %w", err)
		}
		if err := s.Receiver.Call(child.Request{Do: child.DoPublishTXT, Name: d.Record.Name, Text: d.Record.Value}, new(target.Counters)); err != nil {
			return err
		}
		if _, err := c.VerifyDomain(ctx, target.Domain); err != nil {
			return fmt.Errorf("bench: verify the domain of the hosts: %w", err)
		}
	}
	return nil
}

// Close stops the processes and deletes the data directory.
func (s *Testbed) Close() (err error) {
	if s.System != nil {
		err = errors.Join(err, s.System.Stop())
	}
	if s.Receiver != nil {
		err = errors.Join(err, s.Receiver.Close())
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// Restart stops or kills the engine and starts it on the same data. It returns when the old process
// exited and when the new one was ready. Testbeds that share the engine see the new one.
func (s *Testbed) Restart(ctx context.Context, kill bool) (ended, ready clock.Moment, err error) {
	end := s.System.Stop
	if kill {
		end = s.System.Kill
	}
	s.System.Stop = func() error { return nil } // do not stop it twice
	if err := end(); err != nil {
		return 0, 0, err
	}
	ended = clock.Now()
	next, err := system.StartEngine(ctx, report.Engine, s.Options.Config(), 0, s.dir)
	if err != nil {
		return 0, 0, fmt.Errorf("restart: %w", err)
	}
	next.Keys = s.System.Keys
	*s.System = *next
	return ended, clock.Now(), nil
}

// StartLoad starts a generator against the system, filling in the URL, keys, targets and run of o.
func (s *Testbed) StartLoad(ctx context.Context, o load.Options) (*child.Generator, error) {
	o.URL, o.Direct = s.System.URL, s.System.Name == report.Direct
	if o.Direct {
		o.Batch, o.Repeat, o.OrderingKeys = 0, 0, 0
		o.Timeout = s.Options.baselineTimeout()
	}
	o.CA = string(s.Options.CA)
	if len(o.Keys) == 0 {
		o.Keys = s.System.Keys
	}
	if len(o.Targets) == 0 {
		o.Targets = s.Targets
	}
	if s.System.Name == report.Server {
		o.AwayWait = s.Options.AwayWait
	}
	if s.keepsReceipts() {
		o.Receipts = s.receiptsPath()
	}
	SetDefault(&o.Run, s.Run)
	return child.StartGenerator(ctx, s.Options.Child, o)
}

// keepsReceipts reports whether a send can be missing without being lost, so that the server must be asked.
func (s *Testbed) keepsReceipts() bool {
	return s.System.Name == report.Server || s.Options.Behaviour != "" && !report.IsBaseline(s.System.Name)
}

// receiptsPath returns the file with the ids of all sends that the server has accepted.
func (s *Testbed) receiptsPath() string { return filepath.Join(s.dir, "receipts") }

// API returns a client of the system with its first key. The caller must close it.
func (s *Testbed) API() (*load.SvixAPI, error) {
	key := "" // a forwarder has none
	if len(s.System.Keys) > 0 {
		key = s.System.Keys[0]
	}
	return load.NewSvixAPI(s.System.URL, key, string(s.Options.CA))
}

// Counts returns the receiver's counters.
func (s *Testbed) Counts() (c target.Counters, err error) {
	return c, s.Receiver.Call(child.Request{Do: child.DoCounts}, &c)
}

// Recent returns the latencies of the arrivals since a reader's last call; see target.Receiver.Recent.
func (s *Testbed) Recent(reader int) (d report.Distribution, err error) {
	err = s.Receiver.Call(child.Request{Do: child.DoRecent, Reader: reader}, &d)
	return d, err
}

// A Snapshot is the state of a testbed at one moment.
type Snapshot struct {
	Counts      target.Counters
	Usage       system.Usage   // zero unless the benchmark started the system
	Metrics     system.Metrics // nil if the system has no metrics
	written     uint64         // by the disk
	ReceiverCPU time.Duration
	Machine     system.MachineCPU
}

// Snapshot reads all counters. do is child.DoCounts, or child.DoMeasure to also reset the
// latencies.
func (s *Testbed) Snapshot(ctx context.Context, do string) (l Snapshot, err error) {
	if err := s.Receiver.Call(child.Request{Do: do}, &l.Counts); err != nil {
		return l, err
	}
	if l.Usage, err = s.System.Usage(); err != nil {
		return l, err
	}
	if l.ReceiverCPU, err = system.CPUTime(s.Receiver.PID()); err != nil {
		return l, err
	}
	if l.Machine, err = system.ReadMachineCPU(); err != nil {
		return l, err
	}
	if l.written, err = s.Disk.WrittenBytes(); err != nil {
		return l, err
	}
	l.Metrics, err = s.System.Metrics(ctx)
	return l, err
}

// WithReceiver returns a copy of the testbed with a new receiver, which the caller must close.
func (s *Testbed) WithReceiver(ctx context.Context, o target.Options) (*Testbed, error) {
	own := *s
	SetDefault(&o.Run, s.Run)
	own.Run = o.Run
	var err error
	var ready child.ReceiverReady
	if own.Receiver, err = child.Start(ctx, s.Options.Child, child.RoleReceiver, o, &ready); err != nil {
		return nil, err
	}
	own.Targets = ready.Targets
	return &own, nil
}

// startSystem starts the requested system with its data in dir.
func startSystem(ctx context.Context, o Options, want TestbedOptions, dir string) (*system.System, error) {
	if want.Store != nil {
		return want.Store.startOnCopy(ctx, o, want.System, dir)
	}
	switch want.System {
	case report.Direct:
		return &system.System{Name: report.Direct, Stop: func() error { return nil }}, nil
	case report.Server:
		return &system.System{Name: report.Server, URL: strings.TrimRight(o.URL, "/"), Keys: o.Keys, Stop: func() error { return nil }}, nil
	case report.Forwarder:
		return system.StartForwarder(ctx, o.Config(), want.Workers, "")
	case report.LogOnly:
		return system.StartForwarder(ctx, o.Config(), want.Workers, dir)
	case report.Cluster:
		return system.StartCluster(ctx, o.Config(), max(want.Accounts, 1), dir)
	default:
		return system.StartEngine(ctx, want.System, o.Config(), max(want.Accounts, 1), dir)
	}
}
