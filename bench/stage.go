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

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
)

// stageOptions describe the processes of a round.
type stageOptions struct {
	system   string // such as report.Engine
	receiver ReceiverOptions
	accounts int // default 1
	workers  int // of the forwarder
}

// A stage is the measured system, started on a new data directory, and its receiver.
type stage struct {
	options  Options
	run      uint32 // of the marks
	dir      string
	disk     disk
	system   *system
	receiver *part
	targets  []string // URLs of the receiver
	// manyHosts makes the sampler count file descriptors, which is too costly to do always.
	manyHosts bool
}

// newStage starts the processes. The caller must call Close.
func newStage(ctx context.Context, o Options, want stageOptions) (s *stage, err error) {
	dir, err := os.MkdirTemp(o.Dir, "bench-*")
	if err != nil {
		return nil, fmt.Errorf("bench: create a data directory: %w", err)
	}
	s = &stage{options: o, dir: dir, disk: findDisk(dir), run: uint32(now()) | 1, manyHosts: want.receiver.Hosts > 1}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	setDefault(&want.receiver.Run, s.run)
	setDefault(&want.receiver.Listen, o.ReceiverListen)
	s.run = want.receiver.Run
	var ready receiverReady
	if s.receiver, err = startPart(ctx, o.Child, roleReceiver, want.receiver, &ready); err != nil {
		return s, err
	}
	s.targets = ready.Targets
	if o.ReceiverURL != "" && want.system == report.Server {
		s.targets = []string{o.ReceiverURL}
	}
	if ready.CA != "" {
		if want.system == report.Server {
			return s, errors.New("bench: the server of --url does not trust the receiver's certificate: use --receiver-url instead of --https")
		}
		o.CA, s.options.CA = []byte(ready.CA), []byte(ready.CA) // for the forwarder and the direct POST
		ca := filepath.Join(dir, "ca.pem")
		if err := os.WriteFile(ca, []byte(ready.CA), 0o644); err != nil {
			return s, fmt.Errorf("bench: write the receiver's certificate: %w", err)
		}
		o.EngineFlags = append(slices.Clone(o.EngineFlags), "--egress-ca="+ca)
	}
	if ready.Resolver != "" {
		o.EngineFlags = append(slices.Clone(o.EngineFlags), "--dns-resolver="+ready.Resolver, "--allow-http-targets")
	}
	if s.system, err = startSystem(ctx, o, want, dir); err != nil || ready.Resolver == "" {
		return s, err
	}
	return s, s.proveNames(ctx)
}

// proveNames has each account verify the domain of the receiver's hosts.
func (s *stage) proveNames(ctx context.Context) error {
	for _, key := range s.system.keys {
		c, err := client.New(s.system.url, key, client.Options{HTTPClient: control})
		if err != nil {
			return err
		}
		d, err := c.AddDomain(ctx, receiverDomain)
		if err != nil {
			return fmt.Errorf("bench: add the domain of the hosts: %w", err)
		}
		if err := s.receiver.ask(request{Do: doProve, Name: d.Record.Name, Text: d.Record.Value}, new(ReceiverCounts)); err != nil {
			return err
		}
		if _, err := c.VerifyDomain(ctx, receiverDomain); err != nil {
			return fmt.Errorf("bench: verify the domain of the hosts: %w", err)
		}
	}
	return nil
}

func (s *stage) close() (err error) {
	if s.system != nil {
		err = errors.Join(err, s.system.stop())
	}
	if s.receiver != nil {
		err = errors.Join(err, s.receiver.close())
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// restart stops or kills the engine and starts it on the same data. It returns when the old process
// exited and when the new one was ready. Testbeds that share the engine see the new one.
func (s *stage) restart(ctx context.Context, kill bool) (ended, ready moment, err error) {
	old := *s.system
	end := old.stop
	if kill {
		end = old.kill
	}
	s.system.stop = func() error { return nil } // do not stop it twice
	if err := end(); err != nil {
		return 0, 0, err
	}
	ended = now()
	next, err := startEngine(ctx, report.Engine, s.options.config(), 0, s.dir)
	if err != nil {
		return 0, 0, fmt.Errorf("restart: %w", err)
	}
	ready = now()
	next.keys = old.keys
	*s.system = *next
	return ended, ready, nil
}

// load starts a generator against the system, filling in the URL, keys, targets and run of o.
func (s *stage) load(ctx context.Context, o GeneratorOptions) (*generation, error) {
	o.URL, o.Direct = s.system.url, s.system.name == report.Direct
	if o.Direct {
		o.Batch, o.Repeat, o.OrderingKeys = 0, 0, 0
	}
	o.CA = string(s.options.CA)
	if len(o.Keys) == 0 {
		o.Keys = s.system.keys
	}
	if len(o.Targets) == 0 {
		o.Targets = s.targets
	}
	setDefault(&o.Run, s.run)
	return startGenerator(ctx, s.options.Child, o)
}

// counts returns the receiver's counters.
func (s *stage) counts() (c ReceiverCounts, err error) {
	return c, s.receiver.ask(request{Do: doCounts}, &c)
}

// A look is the state of a testbed at one moment.
type look struct {
	counts  ReceiverCounts
	usage   usage  // zero unless the benchmark started the system
	page    page   // nil if the system has no metrics
	written uint64 // by the disk
}

// look reads all counters. do is child.DoCounts, or child.DoMeasure to also reset the latencies.
func (s *stage) look(ctx context.Context, do string) (l look, err error) {
	if err := s.receiver.ask(request{Do: do}, &l.counts); err != nil {
		return l, err
	}
	if l.usage, err = s.system.usage(); err != nil {
		return l, err
	}
	if l.written, err = s.disk.writtenBytes(); err != nil {
		return l, err
	}
	l.page, err = s.system.metrics(ctx)
	return l, err
}

// beside returns a copy of the testbed with a new receiver, which the caller must close.
func (s *stage) beside(ctx context.Context, o ReceiverOptions) (*stage, error) {
	own := *s
	setDefault(&o.Run, s.run)
	own.run = o.Run
	var err error
	var ready receiverReady
	if own.receiver, err = startPart(ctx, s.options.Child, roleReceiver, o, &ready); err != nil {
		return nil, err
	}
	own.targets = ready.Targets
	return &own, nil
}

// drain waits for the given number of arrivals, giving up after wait without progress.
func (s *stage) drain(ctx context.Context, arrivals uint64, wait time.Duration) error {
	last, err := s.counts()
	progress := last.At
	for err == nil && last.Arrived < arrivals && last.At.sub(progress) < wait {
		if err := pause(ctx, 20*time.Millisecond); err != nil {
			return err
		}
		before := last.Arrived
		if last, err = s.counts(); last.Arrived > before {
			progress = last.At
		}
	}
	return err
}

// startSystem starts the requested system with its data in dir.
func startSystem(ctx context.Context, o Options, want stageOptions, dir string) (*system, error) {
	switch want.system {
	case report.Direct:
		return &system{name: report.Direct, stop: func() error { return nil }}, nil
	case report.Server:
		return &system{name: report.Server, url: strings.TrimRight(o.URL, "/"), keys: o.Keys, stop: func() error { return nil }}, nil
	case report.Forwarder:
		return startForwarder(ctx, o.config(), want.workers)
	case report.Cluster:
		return startCluster(ctx, o.config(), max(want.accounts, 1), dir)
	default:
		return startEngine(ctx, want.system, o.config(), max(want.accounts, 1), dir)
	}
}
