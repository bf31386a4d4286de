package engine

import (
	"net/http"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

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
	if _, err := e.ChangeDestinations(ctx, a, DestinationRef{FlowKey: "orders"}, DestinationChange{Rate: new(0.1)}); err != nil {
		t.Fatal(err)
	}
	e.Resume()
	awaitCondition(t, "no lag while due deliveries wait for their rate", func() bool {
		return isZero("harepost_dispatch_lag_seconds") && !isZero("harepost_oldest_due_delivery_age_seconds")
	})
}
