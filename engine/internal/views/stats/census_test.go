package stats

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/test/must"
)

// startCensus runs a census on a leader. It must be called in a bubble.
func startCensus(t *testing.T, count GaugeCount) *Census {
	c := NewCensus(coretest.New(t))
	coretest.Run(t, c.core, c.Task("count", count))
	return c
}

func pageAfter(c *Census, d time.Duration) string {
	synctest.Sleep(d)
	var page strings.Builder
	c.WriteMetrics(&page)
	return page.String()
}

func TestSlowCountIsRepeatedLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		c := startCensus(t, func() ([]Gauge, error) {
			if n++; n == 2 {
				time.Sleep(12 * time.Second)
			}
			return []Gauge{{"counts", n}}, nil
		})
		must.Equal(t, "after a minute", pageAfter(c, time.Minute), "counts 1\n")
		must.Equal(t, "ten minutes after the slow count was due", pageAfter(c, 10*time.Minute), "counts 2\n")
		must.Equal(t, "a little later", pageAfter(c, 20*time.Second), "counts 3\n")
	})
}

func TestFailedCountHasNoSeriesUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fails atomic.Bool
		c := startCensus(t, func() ([]Gauge, error) {
			if fails.Load() {
				return []Gauge{{"objects", 1}}, errors.New("damaged")
			}
			return []Gauge{{"objects", 7}}, nil
		})
		must.Equal(t, "at first", pageAfter(c, firstDelay), "objects 7\n")
		fails.Store(true)
		must.Equal(t, "after a failure", pageAfter(c, minInterval), "")
		fails.Store(false)
		must.Equal(t, "after a success", pageAfter(c, minInterval), "objects 7\n")
	})
}
