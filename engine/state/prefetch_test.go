package state

import (
	"testing"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/test/must"
)

func TestBodiesThatMoveArePrefetchedWithinABound(t *testing.T) {
	const deliveries = 20
	for _, c := range []struct {
		bodyBytes  int
		status     delivery.Status
		wantBodies int
	}{
		{2000, delivery.Delivered, deliveries},
		{maxPrefetchedBodyBytes / 16, delivery.Delivered, 16},
		{2000, delivery.Retrying, 0},
		{inlineBodyBytes, delivery.Delivered, 0},
	} {
		f := newTraffic(t)
		f.bodyBytes = c.bodyBytes
		accepts := f.accepts(t, deliveries, true)
		f.apply(t, accepts)

		ap := &f.state.applier
		batch, err := parseBatch(attempts(accepts, 1, c.status))
		must.NoError(t, err)
		ap.attempts, err = appendAttempts(nil, batch)
		must.NoError(t, err)
		ap.prefetchRows()
		if bodies := len(ap.prefetched) - deliveries; bodies != c.wantBodies {
			t.Errorf("%+v: %d bodies are prefetched", c, bodies)
		}

		f.apply(t, attempts(accepts, 1, c.status))
		mustBeConsistent(t, f.state) // each body has its checksum
	}
}
