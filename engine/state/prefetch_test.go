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
		ap.prefetchRows(batch)
		if bodies := len(ap.prefetched) - deliveries; bodies != c.wantBodies {
			t.Errorf("%+v: %d bodies are prefetched", c, bodies)
		}

		f.apply(t, attempts(accepts, 1, c.status))
		mustBeConsistent(t, f.state) // each body has its checksum
	}
}

func TestEntryThatBringsItsBodySparesTheRead(t *testing.T) {
	f := newTraffic(t)
	f.bodyBytes = 2000
	accepts := f.accepts(t, 3*minPrefetchedRows, true)
	f.apply(t, accepts)
	entries, wrong := attempts(accepts, 1, delivery.Delivered), make([]byte, f.bodyBytes)
	for i := range entries {
		_, body, err := f.state.FindPending(1, accepts[i].InMemory.ID, 1)
		must.NoError(t, err)
		entries[i].Body = [][]byte{body, wrong, nil}[i%3]
	}

	ap := &f.state.applier
	batch, err := parseBatch(entries)
	must.NoError(t, err)
	ap.attempts, err = appendAttempts(nil, batch)
	must.NoError(t, err)
	ap.prefetchRows(batch)
	for i, e := range entries {
		place := placeBefore(1, accepts[i].InMemory.ID, 1)
		body := ap.prefetched[string(place.AppendBody(nil))]
		if isBrought := len(e.Body) > 0 && &body[0] == &e.Body[0]; isBrought != (i%3 == 0) {
			t.Errorf("entry %d: its own body is used: %t", i, isBrought)
		}
	}

	f.apply(t, entries)
	mustBeConsistent(t, f.state) // each body has its checksum
}
