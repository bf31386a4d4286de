package server

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/raftstore"
	"github.com/harepost/harepost/test/expected"
)

// TestMetricsAreAsExpected checks the names and labels on a server's metrics page. The engine and
// the scheduled backups have lists of their own, whose conditions need a clock that the test steps.
func TestMetricsAreAsExpected(t *testing.T) {
	items := expected.Items{}
	items.AddMetrics(metricsPage(t))
	expected.File(t, "metrics.txt", items.String())
}

// metricsPage returns the metrics of a one-node cluster with certificates and traces, followed by
// the metrics that a leader reports for its peers.
func metricsPage(t *testing.T) string {
	t.Helper()
	collector := httptest.NewServer(http.NotFoundHandler())
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	dir := t.TempDir()
	if _, err := raftstore.MakeCerts(raftstore.CertOptions{Dir: dir, Nodes: []string{"n1"}, Valid: time.Hour, CAValid: time.Hour, Now: time.Now()}); err != nil {
		t.Fatal(err)
	}
	cert, key, ca := filepath.Join(dir, "n1.pem"), filepath.Join(dir, "n1-key.pem"), filepath.Join(dir, "ca.pem")
	c := mustParseServe(t, "--data-dir", filepath.Join(dir, "data"), "--listen", "127.0.0.1:0", "--tls-cert", cert, "--tls-key", key,
		"--node-id", "n1", "--cluster-addr", "127.0.0.1:0", "--bootstrap-expect", "1", "--election-timeout", "100ms",
		"--cluster-cert", cert, "--cluster-key", key, "--cluster-ca", ca, "--source", "wrong")
	var logs harness.Output
	cfg, err := c.Load(&logs)
	if err != nil {
		t.Fatal(err)
	}
	srv, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatalf("%v\n%s", err, logs.String())
	}
	defer func() {
		if err := srv.Close(); err != nil {
			t.Error(err)
		}
	}()
	var request fasthttp.RequestCtx
	request.Request.SetRequestURI("/metrics")
	srv.api.Handler()(&request)
	page := bytes.NewBuffer(request.Response.Body())
	others := newFakeCluster(raft.Leader, "n1").Status()
	writeClusterMetrics(page, &others)
	return page.String()
}
