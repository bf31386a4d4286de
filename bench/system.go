package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/harness"
)

// A system is the subject of a round: an engine, a cluster, a forwarder or an external server.
type system struct {
	name string   // as in a report
	url  string   // of its API; empty for the direct POST
	keys []string // of its accounts
	pid  int      // 0 unless the benchmark started the system
	more []int    // of the followers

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

// startSystem starts the requested system with its data in dir.
func startSystem(ctx context.Context, o Options, want stageOptions, dir string) (*system, error) {
	switch want.system {
	case report.Direct:
		return &system{name: report.Direct, stop: func() error { return nil }}, nil
	case report.Server:
		return &system{name: report.Server, url: strings.TrimRight(o.URL, "/"), keys: o.Keys, stop: func() error { return nil }}, nil
	case report.Forwarder:
		return startForwarder(ctx, o, want.workers)
	case report.Cluster:
		return startCluster(ctx, o, max(want.accounts, 1), dir)
	default:
		return startEngine(ctx, want.system, o, max(want.accounts, 1), dir)
	}
}

func startForwarder(ctx context.Context, o Options, connections int) (*system, error) {
	workers := cmp.Or(o.ForwarderWorkers, connections)
	p, err := startPart(ctx, o.Child, roleForwarder, ForwarderOptions{Workers: workers, QueueRequests: o.QueueRequests, CA: o.CA})
	if err != nil {
		return nil, err
	}
	var ready forwarderReady
	if err := p.hear("start", &ready); err != nil {
		return nil, errors.Join(err, p.close())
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
			return p.ask(request{Do: doProfile, Path: path, Duration: d}, new(forwarderStatus))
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
func startEngine(ctx context.Context, name string, o Options, accounts int, dir string) (*system, error) {
	server, err := harness.NewServer(o.Engine, filepath.Join(dir, "data"), "--dev")
	if err != nil {
		return nil, err
	}
	server.ID = fmt.Sprintf("%s (%s)", name, o.Engine[0])
	pprofAddr := ""
	if o.ProfileDir != "" {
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
	profile, err := call(ctx, http.MethodGet, url, nil, http.StatusOK)
	if err != nil {
		return fmt.Errorf("bench: profile the engine: %w", err)
	}
	if err := os.WriteFile(path, profile, 0o644); err != nil {
		return fmt.Errorf("bench: profile the engine: %w", err)
	}
	return nil
}

// control makes the requests that are not part of the load. It keeps no idle connections, which
// would delay a server's shutdown.
var control = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// call makes one request and returns the response body, or an error unless the status is want.
func call(ctx context.Context, method, url string, body []byte, want int) ([]byte, error) {
	return callAs(ctx, "", method, url, body, want)
}

// callAs is Call with a bearer token.
func callAs(ctx context.Context, key, method, url string, body []byte, want int) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if key != "" {
		r.Header.Set("Authorization", "Bearer "+key)
	}
	answer, err := control.Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	const answerLimit = 64 << 20 // a profile may be some MiB
	text, err := io.ReadAll(io.LimitReader(answer.Body, answerLimit))
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != want {
		return nil, fmt.Errorf("%s %s: %s: %.200s", method, url, answer.Status, text)
	}
	return text, nil
}
