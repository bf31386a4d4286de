package server

import (
	"fmt"
	"io"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/timezone"
)

func (srv *Server) writeMetrics(w io.Writer) {
	srv.engine.WriteMetrics(w)
	srv.transport.WriteMetrics(w)
	metrics.WriteProcessMetrics(w)
	srv.openFiles.writeMetrics(w, time.Now())
	srv.memory.writeMetrics(w)
	srv.traces.WriteMetrics(w)
	rules := timezone.Current()
	fmt.Fprintf(w, "harepost_zone_rules_info{version=%s,origin=%s} 1\n", phrase.MetricLabel(rules.Version), phrase.MetricLabel(rules.Origin))
	if srv.backups != nil {
		srv.backups.WriteMetrics(w)
	}
	if srv.cluster != nil {
		srv.cluster.node.WriteMetrics(w)
		if certs := srv.cluster.certs; certs != nil {
			metrics.WriteGaugeUint64(w, "harepost_cluster_certificate_not_after_timestamp_seconds", uint64(max(certs.NotAfter().Unix(), 0)))
		}
		st := srv.cluster.adapter.Status()
		writeClusterMetrics(w, &st)
	}
	if srv.cfg.certificate != nil {
		metrics.WriteGaugeUint64(w, "harepost_tls_certificate_not_after_timestamp_seconds", uint64(srv.cfg.certificate.notAfter().Unix()))
	}
}

// writeClusterMetrics writes the node's status in Prometheus text format. Only the leader has the
// per-peer series.
func writeClusterMetrics(w io.Writer, s *api.ClusterStatus) {
	flag := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	fmt.Fprintf(w, "harepost_cluster_leads %d\n", flag(s.Role == api.RoleLeader))
	fmt.Fprintf(w, "harepost_cluster_has_leader %d\n", flag(s.Leader != ""))
	fmt.Fprintf(w, "harepost_cluster_term %d\n", s.Term)
	fmt.Fprintf(w, "harepost_cluster_last_index %d\n", s.Last)
	fmt.Fprintf(w, "harepost_cluster_applied_index %d\n", s.Applied)
	fmt.Fprintf(w, "harepost_cluster_lag_entries %d\n", s.Lag())
	fmt.Fprintf(w, "harepost_cluster_members %d\n", len(s.Members))
	for _, m := range s.Members {
		if m.Known && m.ID != s.Node {
			fmt.Fprintf(w, "harepost_cluster_peer_reachable{node=%s} %d\n", phrase.MetricLabel(m.ID), flag(m.Reachable))
			fmt.Fprintf(w, "harepost_cluster_peer_lag_entries{node=%s} %d\n", phrase.MetricLabel(m.ID), m.LagEntries)
			fmt.Fprintf(w, "harepost_cluster_peer_lag_bytes{node=%s} %d\n", phrase.MetricLabel(m.ID), m.LagBytes)
		}
	}
}
