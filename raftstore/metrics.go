package raftstore

import (
	"io"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

// nodeMetrics holds a node's metrics.
type nodeMetrics struct {
	set      *metrics.Set
	commit   *metrics.PrometheusHistogram
	snapshot *metrics.PrometheusHistogram
	sent     snapshotMetrics
	received snapshotMetrics
	termsLed *metrics.Counter
}

// snapshotMetrics counts the completed snapshot transfers in one direction.
type snapshotMetrics struct {
	took  *metrics.PrometheusHistogram
	bytes *metrics.Counter
}

func newSnapshotMetrics(set *metrics.Set, direction string) snapshotMetrics {
	return snapshotMetrics{
		took:  set.NewPrometheusHistogramExt("harepost_cluster_snapshot_"+direction+"_duration_seconds", snapshotBuckets),
		bytes: set.NewCounter("harepost_cluster_snapshot_" + direction + "_bytes_total"),
	}
}

func (m *snapshotMetrics) add(bytes int64, took time.Duration) {
	m.took.Update(took.Seconds())
	m.bytes.AddInt64(bytes)
}

var (
	commitBuckets   = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5}
	snapshotBuckets = []float64{.01, .1, .5, 1, 5, 10, 30, 60, 300}
)

func newNodeMetrics() *nodeMetrics {
	set := metrics.NewSet()
	return &nodeMetrics{
		set:      set,
		commit:   set.NewPrometheusHistogramExt("harepost_cluster_commit_duration_seconds", commitBuckets),
		snapshot: set.NewPrometheusHistogramExt("harepost_cluster_snapshot_duration_seconds", snapshotBuckets),
		sent:     newSnapshotMetrics(set, "sent"),
		received: newSnapshotMetrics(set, "received"),
		termsLed: set.NewCounter("harepost_cluster_elections_won_total"),
	}
}

// WriteMetrics writes the node's metrics in the Prometheus text format.
func (n *Node) WriteMetrics(w io.Writer) {
	n.metrics.set.WritePrometheus(w)
}
