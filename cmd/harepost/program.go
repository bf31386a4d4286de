package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/transport"
)

// A program connects the listeners, engine, API and cluster of one server process. Call [Open],
// then Run, then Close.
type program struct {
	cfg config
	log *slog.Logger

	descriptors descriptorPlan

	listeners listeners
	lock      *osfile.DirLock // locks the data directory
	profiler  *profiler       // nil without --pprof
	transport *transport.Transport
	cluster   *clusterNode // nil for a standalone server
	engine    *engine.Engine
	api       *api.Server

	failed    chan error // receives the engine's fatal error; capacity 1
	closeOnce sync.Once
	closeErr  error
	gcTuner   *gcTuner // nil if the environment configures the GC
}

// openProgram binds the listeners, then locks and recovers the data directory. A cluster node first
// waits for its peers, until ctx is canceled. Clients are not served before Run.
func openProgram(ctx context.Context, cfg config) (_ *program, err error) {
	p := &program{cfg: cfg, log: cfg.logger, failed: make(chan error, 1)}
	defer func() {
		if err != nil {
			p.close()
		}
	}()
	p.descriptors = p.cfg.fitDescriptors(p.log)
	if p.listeners, err = openListeners(cfg); err != nil {
		return nil, err
	}
	if p.profiler, err = openProfiler(cfg.Pprof); err != nil {
		return nil, err
	}
	if err = checkStandalone(cfg.DataDir, cfg.NodeID); err != nil {
		return nil, err
	}
	if err = prepareDataDir(cfg.DataDir); err != nil {
		return nil, err
	}
	if p.lock, err = lockDataDir(cfg.DataDir); err != nil {
		return nil, explainOpen(cfg.DataDir, err)
	}
	p.gcTuner = startGCTuner()
	if cfg.clustered() {
		if p.cluster, err = openCluster(ctx, p); err != nil {
			return nil, err
		}
	}
	if p.transport, err = transport.New(p.transportOptions()); err != nil {
		return nil, err
	}
	began := time.Now()
	if p.engine, err = p.openEngine(); err != nil {
		return nil, err
	}
	p.log.Info("data directory open", "dir", cfg.DataDir, "took", time.Since(began))
	if p.api, err = api.New(p.engine, p.apiOptions()); err != nil {
		return nil, err
	}
	if p.cluster != nil {
		p.cluster.start(p.engine.FitToLead)
		p.cluster.serve(p.api.PeerHandler())
	}
	return p, nil
}

// openEngine opens the engine. It also watches for a storage failure, which can leave engine.Open
// blocked during recovery.
func (p *program) openEngine() (*engine.Engine, error) {
	type opening struct {
		engine *engine.Engine
		err    error
	}
	opened := make(chan opening, 1)
	go func() {
		e, err := engine.Open(p.cfg.DataDir, p.engineOptions())
		opened <- opening{e, err}
	}()
	select {
	case o := <-opened:
		if o.err != nil {
			return nil, explainNode(p.cfg.DataDir, o.err)
		}
		return o.engine, nil
	case err := <-p.failed:
		if syserr.DiskFull(err) { // a full disk has the same exit status at every stage of the start
			return nil, explainOpen(p.cfg.DataDir, err)
		}
		return nil, exitWith(exitStorageFailed, explainOpen(p.cfg.DataDir, err))
	}
}

func (p *program) transportOptions() transport.Options {
	return transport.Options{
		EgressAllow: p.cfg.egressAllow,
		RootCAs:     p.cfg.rootCAs,
		Resolver:    p.cfg.DNSResolver,

		Proxy:         p.cfg.egressProxy,
		ProxyResolves: p.cfg.EgressProxyDNS,

		LookupsPerSecond: p.cfg.DNSRate,
		Lookups:          p.descriptors.lookups,
		IdleConns:        p.descriptors.idleTargetConns,

		UserAgent: "Harepost/" + readBuildInfo().Version,
		Forbidden: p.ownAddresses(),
		Logger:    p.log,
	}
}

// ownAddresses returns the addresses of the API, cluster port and profiler. They are blocked
// regardless of --egress-allow, because a delivery to them would have this machine's privileges.
func (p *program) ownAddresses() []netip.AddrPort {
	var own []netip.AddrPort
	if a := p.listeners.address(); a.IsValid() {
		own = append(own, a)
	}
	if p.cluster != nil {
		own = append(own, p.cluster.address)
	}
	if p.profiler != nil {
		own = append(own, p.profiler.listener.Addr().(*net.TCPAddr).AddrPort())
	}
	return own
}

func (p *program) engineOptions() engine.Options {
	var replica engine.Replica
	if p.cluster != nil {
		replica = p.cluster.replica
	}
	return engine.Options{
		Replica:           replica,
		Transport:         p.transport,
		DevLoopback:       p.cfg.Dev,
		MaxInFlight:       p.cfg.MaxInFlight,
		State:             state.Options{OpenFiles: p.descriptors.stateFiles},
		LaneConcurrency:   p.cfg.LaneConcurrency,
		BreakerFailures:   p.cfg.breakerFailures(),
		SendsAtOnce:       p.cfg.MaxSends,
		RatePerMinute:     p.cfg.RateLimit,
		Keyring:           p.cfg.keyring,
		IdempotencyWindow: p.cfg.IdempotencyWindow,
		RetainFinished:    p.cfg.RetentionFinished,
		RetainDead:        p.cfg.RetentionDead,
		RetainPayload:     p.cfg.RetentionPayload,
		MaxDataBytes:      p.cfg.MaxDataBytes,
		DrainTimeout:      max(p.cfg.DrainTimeout-p.requestDrain()-p.transferBudget(), minDrain),
		Events:            p.cfg.events,
		AdminToken:        &p.cfg.AdminToken,
		Failed:            p.fail,
		Logger:            p.log,
	}
}

func (p *program) apiOptions() api.Options {
	var cluster api.Cluster
	if p.cluster != nil {
		cluster = p.cluster.adapter
	}
	return api.Options{
		Cluster:             cluster,
		NodeID:              p.cfg.NodeID,
		AdminToken:          p.cfg.AdminToken,
		Version:             readBuildInfo().Version,
		OpenSignup:          p.cfg.OpenSignup || p.cfg.Dev,
		TrustedAccounts:     p.cfg.TrustedAccounts,
		PrivateNames:        p.cfg.privateNames(),
		AllowHTTPTargets:    p.cfg.AllowHTTPTargets,
		Dev:                 p.cfg.Dev,
		RequestBytes:        p.cfg.MaxRequestBytes,
		BatchBytes:          int(p.cfg.largestBody()),
		BatchSends:          p.cfg.MaxBatchSends,
		BodyBytes:           p.cfg.MaxBodyBytes,
		AccountBodyBytes:    min(max(p.cfg.MaxAccountBodyBytes, p.cfg.largestBody()), p.cfg.MaxBodyBytes),
		BodyBytesPerSecond:  p.cfg.MinBodyRate,
		Labels:              p.cfg.MaxLabels,
		LabelChars:          p.cfg.MaxLabelChars,
		Headers:             p.cfg.MaxHeaders,
		HeadersBytes:        p.cfg.MaxHeaderBytes,
		URLChars:            p.cfg.MaxURLChars,
		MetadataBytes:       p.cfg.MaxMetadataBytes,
		IdempotencyKeyChars: p.cfg.MaxKeyChars,
		Connections:         p.cfg.MaxConnections,
		SpareConnections:    p.descriptors.spareConns,
		AddressConnections:  p.cfg.MaxAddressConnections,
		IdleTimeout:         p.cfg.IdleTimeout,
		ResponseBytes:       p.cfg.MaxResponseBytes,
		Metrics:             p.writeMetrics,
		Logger:              p.log,
	}
}

func (p *program) writeMetrics(w io.Writer) {
	p.engine.WriteMetrics(w)
	metrics.WriteProcessMetrics(w)
	if p.cluster != nil {
		p.cluster.metrics(w)
		st := p.cluster.adapter.Status()
		writeClusterMetrics(w, &st)
	}
	if p.cfg.certificate != nil {
		metrics.WriteGaugeUint64(w, "harepost_tls_certificate_not_after_timestamp_seconds", uint64(p.cfg.certificate.notAfter().Unix()))
	}
}

// fail passes the engine's fatal error to Run. It is called by the engine and must not block.
func (p *program) fail(err error) {
	select {
	case p.failed <- err:
	default: // keep the first error
	}
}

// url returns the API's URL for a client on this machine.
func (p *program) url() string { return p.listeners.url() }

// run serves until ctx is canceled and then drains. The caller must call Close, unless the error
// has the status exit.StorageFailed: then the process must exit without writing.
func (p *program) run(ctx context.Context) error {
	p.announce()
	p.announceCluster()
	served := make(chan error, len(p.listeners.all()))
	for _, ln := range p.listeners.all() {
		go func() { served <- p.api.Serve(ln) }()
	}
	var stopped <-chan error // nil for a standalone server
	if p.cluster != nil {
		stopped = p.cluster.stopped
	}
	stopMonitor := p.monitorNode()
	defer stopMonitor()
	select {
	case <-ctx.Done():
		stopMonitor()
		return p.drain(served)
	case err := <-p.failed:
		return p.storageFailed(err)
	case err := <-stopped:
		stopMonitor()
		return errors.Join(p.expelled(err), p.drain(served))
	case err := <-served:
		return fmt.Errorf("the API stopped: %w", err)
	}
}

// storageFailed logs a storage failure and returns its exit status.
func (p *program) storageFailed(err error) error {
	p.log.Error("storage failed, exiting immediately: check the disk and restart; acknowledged sends are recovered at the next start", "error", err)
	return exitWith(exitStorageFailed, nil)
}

// drain turns readiness off, waits for load balancers to notice, transfers leadership, stops
// accepting connections and finishes open requests. Close drains the engine.
func (p *program) drain(served <-chan error) error {
	p.log.Info("draining", "delay", p.cfg.DrainDelay, "timeout", p.cfg.DrainTimeout)
	p.api.Drain()
	select {
	case <-time.After(p.cfg.DrainDelay):
	case err := <-p.failed:
		return p.storageFailed(err)
	}
	p.transferLeadership()
	ctx, cancel := context.WithTimeout(context.Background(), p.requestDrain())
	defer cancel()
	if err := p.api.Shutdown(ctx); err != nil {
		// Those clients get no response and will retry. Accepted sends are already durable.
		p.log.Warn("some requests did not finish before shutdown: consider a longer --drain-timeout", "error", err)
	}
	for range p.listeners.all() {
		<-served
	}
	return nil
}

// storageFailureOr returns the engine's storage failure if there was one, and otherwise err.
func (p *program) storageFailureOr(err error) error {
	select {
	case failure := <-p.failed:
		return p.storageFailed(failure)
	default:
		return err
	}
}

// requestDrain returns the share of --drain-timeout for API requests. Attempts get the larger
// share, because they wait for a remote server and a request only for a sync.
func (p *program) requestDrain() time.Duration { return p.cfg.DrainTimeout / 4 }

// minDrain is the minimum time that attempts get to finish.
const minDrain = 10 * time.Millisecond

// closeGrace is how long the engine may take to close after the drain timeout. Unfinished attempts
// could run for another 30 s, longer than a supervisor would wait.
const closeGrace = 2 * time.Second

// close waits for attempts, flushes the state and unlocks the directory. It gives up after the
// drain timeout plus closeGrace; the next start then replays more of the log and repeats the
// unfinished attempts. It is idempotent.
func (p *program) close() error {
	p.closeOnce.Do(func() {
		p.gcTuner.stop()
		p.listeners.close() // already closed by the API, if it ran
		p.profiler.close()
		if p.cluster != nil {
			p.cluster.leave()
		}
		if p.engine == nil {
			if p.cluster != nil {
				p.closeErr = p.cluster.close()
			}
			if p.transport != nil {
				p.transport.Close()
			}
			p.lock.Close() // nil is fine
			return
		}
		closed := make(chan error, 1)
		go func() {
			err := p.engine.Close()
			if p.cluster != nil {
				err = errors.Join(err, p.cluster.close())
			}
			p.transport.Close()
			closed <- errors.Join(err, p.lock.Close())
		}()
		select {
		case p.closeErr = <-closed:
			p.closeErr = p.storageFailureOr(p.closeErr)
		case <-time.After(p.cfg.DrainTimeout + closeGrace):
			p.log.Warn("abandoning attempts that are still in flight; they are retried after the next start")
		}
	})
	return p.closeErr
}
