// Package system starts the systems that a benchmark measures, and reads their CPU time, memory,
// disk writes and metrics.
package system

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/forwarder"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
)

// Config holds the options for starting a system.
type Config struct {
	Engine      []string      // command that runs harepost
	EngineFlags []string      // extra flags for serve
	Env         []string      // extra variables for serve
	Child       []string      // command that runs a child process
	CA          string        // extra PEM roots for the forwarder
	Resolver    string        // the forwarder's name server
	Timeout     time.Duration // of the forwarder's attempts; 0: none
	Pprof       bool          // make the engine serve profiles
}

// A System is the subject of a round: an engine, a cluster, a forwarder or an external server.
type System struct {
	Name      string           // as in a report
	URL       string           // the API's URL; empty for the direct POST
	Keys      []string         // the accounts' API keys
	PID       int              // 0 unless the benchmark started the system
	followers []int            // the followers' process ids
	cluster   *harness.Cluster // nil for other systems

	// NoMetrics is set for a server that may not be Harepost.
	NoMetrics bool

	// Profile, if not nil, writes a CPU profile of the next d to path.
	Profile func(ctx context.Context, path string, d time.Duration) error
	// BackupBytes, if not nil, returns the size of a new backup of the engine.
	BackupBytes func(ctx context.Context) (int64, error)
	Stop        func() error
	Kill        func() error // sends SIGKILL; nil except for a single engine
}

// Usage returns the sum over the system's processes.
func (s *System) Usage() (Usage, error) {
	var sum Usage
	for _, pid := range s.pids() {
		u, err := readUsage(pid)
		if err != nil {
			return Usage{}, err
		}
		sum.CPU += u.CPU
		sum.RSSBytes += u.RSSBytes
		sum.PeakRSSBytes += u.PeakRSSBytes
	}
	return sum, nil
}

// Client returns an API client for the first account, and a function that closes its connections.
func (s *System) Client() (*client.Client, func(), error) {
	h := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 8}}
	c, err := client.New(s.URL, s.Keys[0], client.Options{HTTPClient: h})
	return c, h.CloseIdleConnections, err
}

// pids returns the system's local processes.
func (s *System) pids() []int {
	if s.PID == 0 {
		return nil
	}
	return append([]int{s.PID}, s.followers...)
}

// Settle waits until the system's processes are idle, at most limit for each.
func (s *System) Settle(ctx context.Context, limit time.Duration) error {
	for _, pid := range s.pids() {
		if err := settle(ctx, pid, limit); err != nil {
			return err
		}
	}
	return nil
}

// Metrics scrapes /metrics. It returns nil if the system has none or an external server denies it.
func (s *System) Metrics(ctx context.Context) (Metrics, error) {
	if report.IsBaseline(s.Name) || s.NoMetrics {
		return nil, nil
	}
	p, err := scrape(ctx, s.URL)
	if err != nil && s.Name == report.Server {
		return nil, nil
	}
	return p, err
}

// StartForwarder starts the log-only forwarder with its log in dir, or without dir the stateless one.
func StartForwarder(ctx context.Context, o Config, workers int, dir string) (*System, error) {
	name, options := report.Forwarder, forwarder.Options{Workers: workers, CA: o.CA, Resolver: o.Resolver, Timeout: o.Timeout}
	if dir != "" {
		name, options.LogPath = report.LogOnly, filepath.Join(dir, "forwarder.log")
	}
	var ready child.ServerReady
	p, err := child.Start(ctx, o.Child, child.RoleForwarder, options, &ready)
	if err != nil {
		return nil, err
	}
	return &System{
		Name: name,
		URL:  "http://" + ready.Addr,
		PID:  p.PID(),
		Profile: func(_ context.Context, path string, d time.Duration) error {
			path, err := filepath.Abs(path)
			if err != nil {
				return err
			}
			return p.Call(child.Request{Do: child.DoProfile, Path: path, Duration: d}, new(struct{}))
		},
		Stop: p.Close,
	}, nil
}

// ReadyWait bounds how long a server may take to become ready.
const ReadyWait = 30 * time.Second

// StartEngine starts harepost serve with its data in dir, and creates accounts.
func StartEngine(ctx context.Context, name string, o Config, accounts int, dir string) (*System, error) {
	adminToken := rand.Text() // for BackupBytes
	server, err := harness.NewServer(o.Engine, filepath.Join(dir, "data"), "--dev", "--admin-token", adminToken)
	if err != nil {
		return nil, err
	}
	server.AdminToken = adminToken
	server.Group = true // after Ctrl-C, the load must end before the server does
	server.ID = fmt.Sprintf("%s (%s)", name, o.Engine[0])
	pprofAddr := ""
	if o.Pprof {
		if pprofAddr, err = harness.FreeAddress("127.0.0.1"); err != nil {
			return nil, err
		}
		server.Flags = append(server.Flags, "--pprof", pprofAddr)
	}
	server.Flags, server.Env = append(server.Flags, o.EngineFlags...), o.Env
	if err := server.Begin(); err != nil {
		return nil, err
	}
	s := &System{
		Name: name,
		URL:  server.URL(),
		PID:  server.Process.PID(),
		Profile: func(ctx context.Context, path string, d time.Duration) error {
			return fetchProfile(ctx, pprofAddr, path, d)
		},
		BackupBytes: func(ctx context.Context) (int64, error) {
			c, err := server.Client("")
			if err != nil {
				return 0, err
			}
			defer c.CloseIdleConnections()
			var size byteCount
			err = c.Backup(ctx, &size)
			return int64(size), err
		},
		Stop: func() error { return stopServer(server.Stop) },
		Kill: func() error { server.Kill(); return nil },
	}
	if err := waitReady(ctx, server); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	if s.Keys, err = createAccounts(ctx, server, accounts); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// A byteCount is a writer that only counts.
type byteCount int64

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}

// stopServer calls stop with a new timeout, since the run's context may already be done.
func stopServer(stop func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), child.StopWait)
	defer cancel()
	return stop(ctx)
}

// waitReady waits until servers are ready.
func waitReady(ctx context.Context, servers ...*harness.Server) error {
	ctx, cancel := context.WithTimeout(ctx, ReadyWait)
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
	ctx, cancel := context.WithTimeout(ctx, ReadyWait)
	defer cancel()
	for i := range count {
		account, err := server.CreateAccount(ctx, fmt.Sprint("bench", i+1))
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
	profile, err := call(ctx, "", http.MethodGet, url, nil, http.StatusOK)
	if err != nil {
		return fmt.Errorf("bench: profile the engine: %w", err)
	}
	if err := os.WriteFile(path, profile, 0o644); err != nil {
		return fmt.Errorf("bench: profile the engine: %w", err)
	}
	return nil
}
