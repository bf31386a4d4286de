package server

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/raftstore"
	"github.com/harepost/harepost/test/compat"
)

// TestCompatMetricsAreKept checks the names and labels on a server's metrics page. Some metrics
// appear only with certificates, peers or pending deliveries. To avoid missing any, the test
// requires every metric named in the source to be on the page.
func TestCompatMetricsAreKept(t *testing.T) {
	items := compat.Items{}
	items.AddMetrics(metricsPage(t))
	maps.DeleteFunc(items, func(name string, _ []string) bool { // not every kernel has them
		return strings.HasPrefix(name, "process_io_") || strings.HasPrefix(name, "process_pressure_")
	})
	compat.Keep(t, "metrics", items)
	for name, place := range metricsInSource(t) {
		if strings.HasPrefix(name, "harepost_destination_") {
			continue // per-lane metrics are covered by TestCompatLaneMetricsAreKept
		}
		if name == "harepost_endpoint_info" || name == "harepost_endpoint_failing_seconds" {
			continue // they need a failing endpoint; see TestFailingEndpointIsNamedInEventsAndMetrics
		}
		if name == "harepost_certificate_expiry_seconds" {
			continue // it needs a certificate; see TestExpiringCertificateIsAnEventAndAMetric
		}
		if strings.HasPrefix(name, "harepost_applications_") || name == "harepost_endpoints" || name == "harepost_endpoints_failing" || name == "harepost_schedules_failing" {
			continue // the leader counts them after some seconds; see engine/census_test.go
		}
		if strings.HasPrefix(name, "harepost_backup_") || name == "harepost_scheduled_backups_total" || name == "harepost_trace_spans_total" {
			continue // they need a bucket or a collector; see test/e2e/thirdparty
		}
		if name == "harepost_outbox" {
			continue // a table
		}
		if name == "harepost_queue_lag" {
			continue // it needs a pending delivery in a queue; see engine/queues_test.go
		}
		shown := func(metric string) bool {
			return metric == name || metric == name+"_count" || strings.HasSuffix(name, "_") && strings.HasPrefix(metric, name)
		}
		if !slices.ContainsFunc(slices.Collect(maps.Keys(items)), shown) {
			t.Errorf("%s: %s is not on the page of this test: give its server the option that the metric needs", place, name)
		}
	}
}

// metricsPage returns the metrics of a one-node cluster with certificates, followed by the metrics
// that a leader reports for its peers.
func metricsPage(t *testing.T) string {
	t.Helper()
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

var metricName = regexp.MustCompile(`\bharepost_[a-z0-9_]+`)

// metricsInSource returns the metric names in string literals of the server's packages, with their
// positions. For a concatenated name it returns the prefix, such as "harepost_cluster_snapshot_".
func metricsInSource(t *testing.T) map[string]string {
	t.Helper()
	names := map[string]string{}
	files := token.NewFileSet()
	root := compat.Root(t)
	for _, dir := range []string{"api", "cmd/harepost", "engine", "internal", "raftstore", "scheduler", "transport", "wal"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, 0)
			if err != nil {
				return err
			}
			ast.Inspect(file, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.Field:
					return n.Tag == nil // tags name JSON fields
				case *ast.BasicLit:
					for _, name := range metricName.FindAllString(n.Value, -1) {
						names[name] = files.Position(n.Pos()).String()
					}
				}
				return true
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return names
}
