package transport

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/harepost/harepost/internal/phrase"
)

// A reason is why a destination has no idle connection: what became of its last one.
type reason uint8

const (
	reasonFirst          reason = iota // there was none, as far as is remembered
	reasonBusy                         // it is in use
	reasonReceiverClosed               // or has announced or shown that it would
	reasonExpired                      // by our limits on idle time and age, or with its address or certificate
	reasonPoolFull
	reasonFailed // an exchange left it in doubt
	reasons
)

var reasonLabels = [reasons]string{"first", "busy", "receiver_closed", "expired", "pool_full", "failed"}

// openings counts new connections by their reason. An ended connection explains only the next new
// one, so the count for a limit is the number of handshakes that a higher limit could save.
type openings struct {
	latest hostMemo[reason]
	counts [reasons]atomic.Uint64
}

func (o *openings) opened(d destination) {
	o.counts[o.latest.change(d, func(reason) reason { return reasonBusy })].Add(1)
}

func (o *openings) ended(d destination, why reason) {
	o.latest.change(d, func(reason) reason { return why })
}

// WriteMetrics writes the metrics of connections in Prometheus text format.
func (t *Transport) WriteMetrics(w io.Writer) {
	fmt.Fprintf(w, "harepost_target_connections %d\n", max(t.pool.open.Load(), 0))
	fmt.Fprintf(w, "harepost_target_connections_idle %d\n", t.pool.idle.Load())
	for why, label := range reasonLabels {
		fmt.Fprintf(w, "harepost_target_connections_opened_total{reason=%s} %d\n", phrase.MetricLabel(label), t.pool.openings.counts[why].Load())
	}
}
