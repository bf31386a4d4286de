package engine

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// blocksLoaded returns the block bytes that reads have loaded from disk or cache, excluding flushes
// and compactions.
func blocksLoaded(e *Engine) (n uint64) {
	for _, c := range e.state().Metrics().CategoryStats {
		if c.Category == 0 {
			n += c.CategoryStats.BlockBytes
		}
	}
	return n
}

// A scrape of the metrics costs the same however many deliveries there are: it
// reads nothing of the state, and makes as many allocations with 5,000 pending
// deliveries as with none.
// It is not parallel, because it counts allocations.
func TestAScrapeReadsNothing(t *testing.T) {
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	scrape := func() { e.WriteMetrics(io.Discard) }
	scrape()
	none := testing.AllocsPerRun(50, scrape)
	for n := range 10 {
		sends := make([]*Send, 500)
		for i := range sends {
			sends[i] = sendTo(target, fmt.Sprint(n, " ", i))
			sends[i].NotBefore = time.Now().Add(time.Hour)
		}
		for _, r := range sendBatch(e, a, sends...) {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
	}
	if err := e.state().Flush(); err != nil { // rows in memory are not counted
		t.Fatal(err)
	}
	before := blocksLoaded(e)
	if _, err := e.Deliveries().List(a, Filter{}, DeliveryID{}, 25); err != nil || blocksLoaded(e) == before {
		t.Fatalf("a page loads no blocks: nothing is measured; %v", err)
	}
	// Background work after a flush is temporary, so retry until only the scrape is measured.
	awaitCondition(t, "scrapes beside 5,000 deliveries that read nothing of the state and do no more than beside none", func() bool {
		before := blocksLoaded(e)
		many := testing.AllocsPerRun(10, scrape)
		return blocksLoaded(e) == before && many < 2*none
	})
}

func TestDispatchLagGrowsOnlyWhileServerDelaysAttempts(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a, ctx := newAccount(t, e), t.Context()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	isZero := func(metric string) bool {
		e.destinations.UpdateMetrics()
		var page strings.Builder
		e.WriteMetrics(&page)
		return strings.Contains(page.String(), metric+" 0\n")
	}
	if err := e.Quiesce(ctx); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if _, err := e.Send(ctx, a, inFlow(target, Flow{Key: "orders"})); err != nil {
			t.Fatal(err)
		}
	}
	awaitCondition(t, "lag while the server starts no attempts", func() bool { return !isZero("harepost_dispatch_lag_seconds") })
	if _, err := e.Destinations().Change(ctx, a, DestinationRef{FlowKey: "orders"}, DestinationChange{Rate: new(0.1)}); err != nil {
		t.Fatal(err)
	}
	e.Resume()
	awaitCondition(t, "no lag while due deliveries wait for their rate", func() bool {
		return isZero("harepost_dispatch_lag_seconds") && !isZero("harepost_oldest_due_delivery_age_seconds")
	})
}
