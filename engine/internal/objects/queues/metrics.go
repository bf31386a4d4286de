package queues

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
)

// topQueues is the number of queues that get their own metric series.
const topQueues = 10

// A scan is the result of reading all queues.
type scan struct {
	queues, paused int
	lag            int64
	top            []ranked // the largest lag first
}

type ranked struct {
	ref
	lag int64
}

func (w *scan) add(a account.ID, q lane.Queue) {
	w.queues++
	if q.Paused {
		w.paused++
	}
	w.lag += q.Lag
	if q.Lag > 0 {
		i, _ := slices.BinarySearchFunc(w.top, q.Lag, func(r ranked, lag int64) int { return cmp.Or(cmp.Compare(lag, r.lag), -1) })
		w.top = slices.Insert(w.top, i, ranked{ref{a, q.Name}, q.Lag})
		w.top = w.top[:min(len(w.top), topQueues)]
	}
}

// UpdateMetrics reads the rows of all queues. A follower reports none, as for destinations.
func (s *Service) UpdateMetrics() (err error) {
	w := new(scan)
	if s.core.IsLeader() {
		err = s.core.LongRead(func(st *state.State) error { return st.Queues().Each(account.All, w.add) })
	}
	s.lastScan.Store(w)
	return err
}

// WriteMetrics writes the metrics of the last update in Prometheus text format.
func (s *Service) WriteMetrics(out io.Writer) {
	w := cmp.Or(s.lastScan.Load(), new(scan))
	fmt.Fprintf(out, "harepost_queues %d\nharepost_queues_paused %d\nharepost_queues_lag %d\n", w.queues, w.paused, w.lag)
	for _, q := range w.top {
		fmt.Fprintf(out, "harepost_queue_lag{account=%s,queue=%s} %d\n", phrase.MetricLabel(q.account), phrase.MetricLabel(q.name), q.lag)
	}
}
