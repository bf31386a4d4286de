package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/harness"
)

// systemConfig holds the options for starting a system.
type systemConfig struct {
	Engine      []string // command that runs harepost
	EngineFlags []string // extra flags for serve
	Child       []string // command that runs a child process
	CA          string   // extra PEM roots for the forwarder
	Pprof       bool     // make the engine serve profiles
}

// A system is the subject of a round: an engine, a cluster, a forwarder or an external server.
type system struct {
	name    string           // as in a report
	url     string           // of its API; empty for the direct POST
	keys    []string         // of its accounts
	pid     int              // 0 unless the benchmark started the system
	more    []int            // of the followers
	cluster *harness.Cluster // nil for other systems

	// profile, if not nil, writes a CPU profile of the next d to path.
	profile func(ctx context.Context, path string, d time.Duration) error
	stop    func() error
	kill    func() error // sends SIGKILL; nil except for a single engine
}

func (s *system) usage() (usage, error) {
	var sum usage
	for _, pid := range s.pids() {
		u, err := readUsage(pid)
		if err != nil {
			return usage{}, err
		}
		sum.CPU += u.CPU
		sum.RSSBytes += u.RSSBytes
		sum.PeakRSSBytes += u.PeakRSSBytes
	}
	return sum, nil
}

// client returns an API client for the first account, and a function that closes its connections.
func (s *system) client() (*client.Client, func(), error) {
	h := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 8}}
	c, err := client.New(s.url, s.keys[0], client.Options{HTTPClient: h})
	return c, h.CloseIdleConnections, err
}

// pids returns the system's local processes.
func (s *system) pids() []int {
	if s.pid == 0 {
		return nil
	}
	return append([]int{s.pid}, s.more...)
}

// settle waits until the system's processes are idle, at most limit for each.
func (s *system) settle(ctx context.Context, limit time.Duration) error {
	for _, pid := range s.pids() {
		if err := settle(ctx, pid, limit); err != nil {
			return err
		}
	}
	return nil
}

// metrics scrapes /metrics. It returns nil if the system has none or an external server denies it.
func (s *system) metrics(ctx context.Context) (page, error) {
	if s.url == "" || s.name == report.Forwarder {
		return nil, nil
	}
	p, err := scrape(ctx, s.url)
	if err != nil && s.name == report.Server {
		return nil, nil
	}
	return p, err
}

func startForwarder(ctx context.Context, o systemConfig, workers int) (*system, error) {
	var ready serverReady
	p, err := startPart(ctx, o.Child, roleForwarder, ForwarderOptions{Workers: workers, CA: o.CA}, &ready)
	if err != nil {
		return nil, err
	}
	return &system{
		name: report.Forwarder,
		url:  "http://" + ready.Addr,
		pid:  p.pid(),
		profile: func(_ context.Context, path string, d time.Duration) error {
			path, err := filepath.Abs(path)
			if err != nil {
				return err
			}
			return p.ask(request{Do: doProfile, Path: path, Duration: d}, new(struct{}))
		},
		stop: p.close,
	}, nil
}

const (
	// readyWait bounds how long a server may take until it is ready.
	readyWait = 30 * time.Second
	// stopWait bounds how long a process may take to exit after SIGTERM.
	stopWait = 30 * time.Second
)

// startEngine starts harepost serve with its data in dir, and creates accounts.
func startEngine(ctx context.Context, name string, o systemConfig, accounts int, dir string) (*system, error) {
	server, err := harness.NewServer(o.Engine, filepath.Join(dir, "data"), "--dev")
	if err != nil {
		return nil, err
	}
	server.ID = fmt.Sprintf("%s (%s)", name, o.Engine[0])
	pprofAddr := ""
	if o.Pprof {
		if pprofAddr, err = harness.FreeAddress("127.0.0.1"); err != nil {
			return nil, err
		}
		server.Flags = append(server.Flags, "--pprof", pprofAddr)
	}
	server.Flags = append(server.Flags, o.EngineFlags...)
	if err := server.Begin(); err != nil {
		return nil, err
	}
	s := &system{
		name: name,
		url:  server.URL(),
		pid:  server.Process.PID(),
		profile: func(ctx context.Context, path string, d time.Duration) error {
			return fetchProfile(ctx, pprofAddr, path, d)
		},
		stop: func() error { return stopServer(server.Stop) },
		kill: func() error { server.Kill(); return nil },
	}
	if err := waitReady(ctx, server); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	if s.keys, err = createAccounts(ctx, server, accounts); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

// stopServer calls stop with a new timeout, since the run's context may already be done.
func stopServer(stop func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopWait)
	defer cancel()
	return stop(ctx)
}

// waitReady waits until servers are ready.
func waitReady(ctx context.Context, servers ...*harness.Server) error {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	for _, s := range servers {
		if err := s.Ready(ctx); err != nil {
			return err
		}
	}
	return nil
}

// createAccounts creates accounts and returns their API keys.
func createAccounts(ctx context.Context, server *harness.Server, count int) (keys []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	for range count {
		account, err := server.CreateAccount(ctx, "bench")
		if err != nil {
			return nil, err
		}
		keys = append(keys, account.APIKey)
	}
	return keys, nil
}

// fetchProfile writes the CPU profile of a pprof listener to path.
func fetchProfile(ctx context.Context, addr, path string, d time.Duration) error {
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", addr, max(1, int(d.Seconds())))
	profile, err := callAs(ctx, "", http.MethodGet, url, nil, http.StatusOK)
	if err != nil {
		return fmt.Errorf("bench: profile the engine: %w", err)
	}
	if err := os.WriteFile(path, profile, 0o644); err != nil {
		return fmt.Errorf("bench: profile the engine: %w", err)
	}
	return nil
}
