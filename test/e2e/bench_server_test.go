package e2e

import (
	"crypto/tls"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/harepost/harepost/bench/report"
)

// With --receiver-url, bench can measure a server that delivers only to verified HTTPS hosts. A run
// with an unknown key fails.
func TestReleaseCheckBenchMeasuresProductionServer(t *testing.T) {
	t.Parallel()
	const host = "bench.example.net"
	w := startWorld(t)
	key := w.tenant(t, "bench").verified(t, host).key

	// Find a free port for the receiver.
	free := listenLoopback(t, "127.0.0.1:0")
	receiver := free.Addr().String()
	free.Close()
	front := listenLoopback(t, "127.0.0.1:0")
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: receiver})
	wires := &http.Transport{}
	proxy.Transport = wires
	srv := &http.Server{Handler: proxy}
	var done sync.WaitGroup
	done.Go(func() {
		srv.Serve(tls.NewListener(front, &tls.Config{Certificates: []tls.Certificate{w.ca.Valid(host)}}))
	})
	t.Cleanup(func() { srv.Close(); done.Wait(); wires.CloseIdleConnections() })

	file := filepath.Join(t.TempDir(), "report.json")
	bench := func(key string) processResult {
		return runProcess(t, nil, "bench", "throughput", "--quick", "--rounds", "1", "--warmup", "50ms", "--duration", "200ms",
			"--connections", "4", "--systems", "server", "--dir", t.TempDir(), "--output", file, "--url", w.server.URL, "--api-key", key,
			"--receiver-listen", receiver, "--receiver-url", w.name(host, front.Addr())+"/in")
	}
	if r := bench(key); r.Status != exitOK {
		t.Fatalf("status %d\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
	found, err := readReport(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, round := range found.Rounds {
		if v := round.Values; v[report.Accepted] == 0 || v[report.Arrived] != v[report.Accepted] || v[report.Lost] > 0 {
			t.Errorf("%v, first failure %q", v, round.FirstFailure)
		}
	}
	if r := bench("hp_live_unknown"); r.Status != exitFailed || !strings.Contains(r.Stderr, "check --api-key") {
		t.Errorf("with an unknown key: status %d\n%s", r.Status, r.Stderr)
	}
}
