// Package census exports gauges that are too costly to read at each scrape, such as the number of
// disabled endpoints.
//
// Only the leader counts, from stored data, so the gauges are right after a restart or a failover. A
// gauge is absent until the leader has counted it in its term: a zero would look like a recovery.
//
// The caller runs [Census.Run] in a goroutine. [Census.WriteMetrics] may be called from any.
package census

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
)

const (
	checkInterval = 5 * time.Second // for a new term
	minInterval   = time.Minute     // between two runs of a Count

	// restFactor is the pause after a count, in multiples of its duration. It limits a count of very
	// many objects to 2% of a core.
	restFactor = 50
)

// A Gauge is a series, with its labels, and its value.
type Gauge struct {
	Series string
	Value  int
}

// A Count computes gauges. It must return soon after the engine stops.
type Count func() ([]Gauge, error)

// A Census repeats counts, and keeps their results.
type Census struct {
	core    *core.Core
	tallies []tally
}

// A tally is a Count with its last result.
type tally struct {
	count Count
	last  atomic.Pointer[result]
}

type result struct {
	gauges []Gauge // none if the count has failed
	term   uint64
	next   time.Time
}

// New returns a Census. Each count has its own pace.
func New(c *core.Core, counts ...Count) *Census {
	census := &Census{core: c, tallies: make([]tally, len(counts))}
	for i, count := range counts {
		census.tallies[i].count = count
	}
	return census
}

// Run repeats the counts until the engine stops.
func (c *Census) Run() {
	tick := time.Tick(checkInterval)
	for {
		select {
		case <-tick:
			for i := range c.tallies {
				c.countIfDue(&c.tallies[i])
			}
		case <-c.core.Context().Done():
			return
		}
	}
}

func (c *Census) countIfDue(t *tally) {
	term, began := c.core.Term(), time.Now()
	if last := t.last.Load(); term == 0 || last != nil && last.term == term && began.Before(last.next) {
		return
	}
	gauges, err := t.count()
	if err != nil {
		if gauges = nil; c.core.Err() == nil {
			c.core.Logger.Error("a count for the metrics failed and will be repeated", "error", err)
		}
	}
	t.last.Store(&result{gauges, term, began.Add(max(minInterval, restFactor*time.Since(began)))})
}

// WriteMetrics writes the gauges of the present term in Prometheus text format.
func (c *Census) WriteMetrics(out io.Writer) {
	for i := range c.tallies {
		if last := c.tallies[i].last.Load(); last != nil && last.term == c.core.Term() {
			for _, g := range last.gauges {
				fmt.Fprintf(out, "%s %d\n", g.Series, g.Value)
			}
		}
	}
}
