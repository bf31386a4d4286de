package stats

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
)

const (
	firstDelay  = 5 * time.Second // lets a new leader resume its deliveries first
	minInterval = time.Minute     // between two runs of a GaugeCount

	// restFactor is the pause after a count, in multiples of its duration. It limits a count of very
	// many objects to 2% of a core.
	restFactor = 50
)

// A Gauge is a series, with its labels, and its value.
type Gauge struct {
	Series string
	Value  int
}

// A GaugeCount computes gauges. It must return soon after the engine stops.
type GaugeCount func() ([]Gauge, error)

// A Census exports gauges that are too costly to read at each scrape, such as the number of disabled
// endpoints. It is safe for concurrent use, except for Task.
//
// Only the leader counts, from stored data, so the gauges are right after a restart or a failover. A
// gauge is absent until the leader has counted it in its term: a zero would look like a recovery.
type Census struct {
	core    *core.Core
	results []*atomic.Pointer[result]
}

type result struct {
	gauges []Gauge // none if the count has failed
	term   uint64
}

// NewCensus returns a Census without counts.
func NewCensus(c *core.Core) *Census { return &Census{core: c} }

// Task adds a count, and returns the task that repeats it.
func (c *Census) Task(name string, count GaugeCount) runner.Task {
	last := new(atomic.Pointer[result])
	last.Store(new(result))
	c.results = append(c.results, last)
	return runner.Task{Name: name, Every: minInterval, Leader: true, Step: func(context.Context) (runner.Next, error) {
		term, began := c.core.Term(), time.Now()
		if last.Load().term != term {
			last.Store(&result{term: term})
			return runner.In(firstDelay), nil
		}
		gauges, err := count()
		if err != nil {
			gauges = nil
		}
		last.Store(&result{gauges, term})
		return runner.In(max(minInterval, restFactor*time.Since(began))), err
	}}
}

// WriteMetrics writes the gauges of the present term in Prometheus text format.
func (c *Census) WriteMetrics(out io.Writer) {
	for _, r := range c.results {
		if last := r.Load(); last.term == c.core.Term() {
			for _, g := range last.gauges {
				fmt.Fprintf(out, "%s %d\n", g.Series, g.Value)
			}
		}
	}
}
