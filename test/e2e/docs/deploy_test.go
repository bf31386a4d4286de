package docs_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

var (
	metricName = regexp.MustCompile(`\bharepost_[a-z0-9_]+`)
	exported   = regexp.MustCompile(`(?m)^((?:harepost|process|go)_[a-z0-9_]+)`)
	monitored  = regexp.MustCompile(`\b(?:harepost|process|go)_[a-z0-9_]+`)
)

// A metricsPage holds the metric names on a page, and the label values keyed by "name{label".
type metricsPage struct {
	names  map[string]bool
	values map[string]map[string]bool
}

// readMetrics returns the metrics of a new one-node cluster with TLS. Harepost exports its series
// from startup, except those in conditionalMetrics.
func readMetrics(t *testing.T) metricsPage {
	t.Helper()
	r := newReader(t)
	writeCertificate(t, r.dir)
	r.startTerminal("metrics", block{text: "harepost serve --dev --data-dir ./data --tls-cert cert.pem --tls-key key.pem " +
		"--node-id n1 --cluster-addr 127.0.0.1:0 --bootstrap-expect 1"})
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	resp, err := client.Get("https://127.0.0.1:" + r.ports["8080"] + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	shown := metricsPage{map[string]bool{}, map[string]map[string]bool{}}
	for _, m := range exported.FindAllStringSubmatch(string(page), -1) {
		shown.names[m[1]] = true
		shown.names[strings.TrimSuffix(m[1], "_bucket")] = true // documents also use a histogram's base name
	}
	for _, m := range series.FindAllStringSubmatch(string(page), -1) {
		for _, l := range matcher.FindAllStringSubmatch(m[2], -1) {
			of := m[1] + "{" + l[1]
			if shown.values[of] == nil {
				shown.values[of] = map[string]bool{}
			}
			shown.values[of][l[3]] = true
		}
	}
	return shown
}

// writeCertificate writes a self-signed cert.pem and its key.pem to dir.
func writeCertificate(t *testing.T, dir string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string]*pem.Block{"cert.pem": {Type: "CERTIFICATE", Bytes: cert}, "key.pem": {Type: "PRIVATE KEY", Bytes: private}} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(b), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

var (
	series  = regexp.MustCompile(`\b((?:harepost|process|go)_[a-z0-9_]+)\{([^}]*)\}`)
	matcher = regexp.MustCompile(`(\w+)(=~?|!=|!~)\\?"([^"\\]*)\\?"`)
)

// TestAlertsMatchSeries checks that every label value in the alerts and the dashboard is exported;
// otherwise an alert would never fire. It skips variables and labels that Prometheus adds.
func TestAlertsMatchSeries(t *testing.T) {
	shown := readMetrics(t)
	found := 0
	for _, file := range []string{filepath.Join(root, "deploy", "prometheus", "rules.yml"), filepath.Join(root, "deploy", "grafana", "dashboard.json")} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range series.FindAllStringSubmatch(string(text), -1) {
			for _, l := range matcher.FindAllStringSubmatch(m[2], -1) {
				if l[1] == "job" || l[1] == "instance" || strings.Contains(l[3], "$") {
					continue
				}
				for _, value := range strings.Split(l[3], "|") { // the =~ matchers use only alternation
					found++
					isKind := m[1] == "harepost_conditions" && l[1] == "kind" && condition.Find(value) != nil // the leader's appear after some seconds
					if !shown.values[m[1]+"{"+l[1]][value] && !conditionalSeries[m[1]+"{"+l[1]+"="+value+"}"] && !isKind {
						t.Errorf("%s: no series has %s{%s=%q}", file, m[1], l[1], value)
					}
				}
			}
		}
	}
	if found < 4 {
		t.Errorf("only %d label values found", found)
	}
}

// conditionalSeries lists the label values of conditionalMetrics that queries select.
var conditionalSeries = map[string]bool{
	"harepost_endpoints{state=enabled}": true, "harepost_endpoints{state=disabled}": true,
	"harepost_scheduled_backups_total{result=succeeded}": true, "harepost_scheduled_backups_total{result=failed}": true,
	"harepost_trace_spans_total{result=dropped}": true,
	"harepost_endpoint_info{owner=company}":      true, "harepost_certificate_expiry_seconds{owner=company}": true,
}

// conditionalMetrics lists the names that an idle one-node cluster does not export.
var conditionalMetrics = map[string]bool{
	"harepost_signature": true, // a field of listen --json
	"harepost_data":      true, // a volume of Compose
	"harepost_default":   true, // its network

	// These need pending deliveries; package engine tests them.
	"harepost_destination_pending": true, "harepost_destination_in_flight": true, "harepost_destination_oldest_due_age_seconds": true,
	"harepost_queue_lag": true,

	"harepost_task_last_success_timestamp_seconds": true, // after a task's first step; package runner tests it

	// These need a source; package api tests them.
	"harepost_source_up": true, "harepost_source_lag_seconds": true, "harepost_source_pending": true, "harepost_source_refused": true,
	"harepost_source_accepted_total": true, "harepost_source_errors_total": true,

	"harepost_outbox": true, // a table

	// These need a failing endpoint; package engine tests them.
	"harepost_endpoint_failing_seconds": true, "harepost_endpoint_info": true,

	// The leader counts these after some seconds; package engine tests them.
	"harepost_endpoints": true, "harepost_endpoints_failing": true, "harepost_schedules_failing": true,
	"harepost_applications_with_endpoints": true, "harepost_applications_failing": true,

	// These need scheduled backups or tracing.
	"harepost_backup_age_seconds": true, "harepost_backup_overdue_seconds": true, "harepost_backup_size_bytes": true,
	"harepost_backup_duration_seconds": true, "harepost_scheduled_backups_total": true, "harepost_trace_spans_total": true,
	"harepost_backup_deletion_blocked": true, "harepost_backup_log_age_seconds": true,

	// This needs a client certificate; see TestExpiringCertificateIsAnEventAndAMetric.
	"harepost_certificate_expiry_seconds": true,

	// These need peers; see TestClusterMetrics.
	"harepost_cluster_peer_lag_entries": true, "harepost_cluster_peer_lag_bytes": true, "harepost_cluster_peer_reachable": true,

	// This needs cluster certificates; see TestClusterRefusesWrongCertificates.
	"harepost_cluster_certificate_not_after_timestamp_seconds": true,
}

// TestMetricsExist checks that a server exports every metric named in the alerts, the dashboard and
// the documents.
func TestMetricsExist(t *testing.T) {
	names := readMetrics(t).names
	checkFile := func(file string, re *regexp.Regexp) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		written, _, _ := strings.Cut(string(text), "\n## All metrics\n") // package metricdoc generates that section
		found := re.FindAllString(written, -1)
		if len(found) == 0 && re == monitored {
			t.Errorf("%s names no metric", file)
		}
		for _, name := range found {
			if !names[name] && !conditionalMetrics[name] {
				t.Errorf("%s: %s is not on the metrics page", file, name)
			}
		}
	}
	checkFile(filepath.Join(root, "deploy", "prometheus", "rules.yml"), monitored)
	checkFile(filepath.Join(root, "deploy", "grafana", "dashboard.json"), monitored)
	for _, file := range documents(t) {
		checkFile(file, metricName)
	}
}

// runTool runs a validation tool and fails the test if the tool fails.
func runTool(t *testing.T, tool string, args ...string) {
	t.Helper()
	harnesstest.Need(t, tool)
	if text, err := exec.CommandContext(t.Context(), tool, args...).CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", tool, err, text)
	}
}

// TestUnit verifies the systemd units, with the program path replaced by one that exists.
func TestUnit(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "deploy", "systemd", "harepost.service"))
	if err != nil {
		t.Fatal(err)
	}
	unit := filepath.Join(t.TempDir(), "harepost.service")
	if err := os.WriteFile(unit, bytes.ReplaceAll(text, []byte("/usr/local/bin/harepost"), []byte(harnesstest.Program(t))), 0o600); err != nil {
		t.Fatal(err)
	}
	socket, err := os.ReadFile(filepath.Join(root, "deploy", "systemd", "harepost.socket"))
	must.NoError(t, err)
	socketUnit := filepath.Join(filepath.Dir(unit), "harepost.socket")
	must.NoError(t, os.WriteFile(socketUnit, socket, 0o600))
	runTool(t, "systemd-analyze", "verify", "--man=no", unit, socketUnit)
	address := regexp.MustCompile(`(?m)^ListenStream=(.+)$`).FindSubmatch(socket)[1]
	must.Equal(t, "the service listens on the socket's address", bytes.Contains(text, []byte(" HAREPOST_LISTEN="+string(address)+" ")), true)
}

// A server on 0.0.0.0 cannot be reached in a network that has only IPv6.
func TestDeploymentsListenOnBothIPVersions(t *testing.T) {
	address := regexp.MustCompile(`HAREPOST_(?:LISTEN|CLUSTER_ADDR)(?:=|: |, value: )"?([^"\s]+)`)
	for _, file := range []string{"Dockerfile", "docker/compose.cluster.yaml", "kubernetes/harepost.yaml", "kubernetes/cluster.yaml"} {
		text, err := os.ReadFile(filepath.Join(root, "deploy", file))
		found := address.FindAllSubmatch(text, -1)
		if len(found) == 0 {
			t.Errorf("%s: no listen address found: %v", file, err)
		}
		for _, m := range found {
			if m[1][0] != ':' {
				t.Errorf("%s listens on %s, want a port without a host", file, m[1])
			}
		}
	}
}
