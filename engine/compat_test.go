package engine

import (
	"bytes"
	"maps"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/compat"
)

// TestCompatLaneMetricsAreKept covers the metrics that appear only while deliveries are pending.
// TestCompatMetricsAreKept covers the others.
func TestCompatLaneMetricsAreKept(t *testing.T) {
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	paused := true
	if _, err := e.ChangeDestinations(t.Context(), a, DestinationRef{FlowKey: "flow"}, DestinationChange{Paused: &paused}); err != nil {
		t.Fatal(err)
	}
	target := Target{URL: "http://127.0.0.1:9/", Scheme: "http", Host: "127.0.0.1", Port: 9, URI: "/"}
	if _, err := e.Send(t.Context(), a, inFlow(target, Flow{Key: "flow"})); err != nil {
		t.Fatal(err)
	}
	e.destinations.UpdateMetrics()
	var page bytes.Buffer
	e.WriteMetrics(&page)
	items := compat.Items{}
	items.AddMetrics(page.String())
	maps.DeleteFunc(items, func(name string, _ []string) bool {
		return !strings.HasPrefix(name, "harepost_destination_") && !strings.HasPrefix(name, "harepost_lane_")
	})
	compat.Keep(t, "metrics-lanes", items)
}
