package server

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/test/must"
)

func TestStayAfterTransferEndsWithinDrainTimeout(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name                           string
		election, drain, elapsed, want time.Duration
	}{
		{"the defaults", s, 30 * s, 0, 2 * s},
		{"the slowest transfer", s, 30 * s, transferTimeout, 2 * s},
		{"a long election timeout", 4 * s, 30 * s, 0, 8 * s},
		{"a short drain timeout", s, 4 * s, 2 * s, s},
		{"a drain timeout that has passed", s, s, 2 * s, 0},
	} {
		var srv Server
		srv.cfg.ElectionTimeout, srv.cfg.DrainTimeout = c.election, c.drain
		must.Equal(t, "the stay with "+c.name, srv.stayAfterTransfer(c.elapsed), c.want)
	}
}

func TestKeepServingEndsAtStorageFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv := Server{log: slog.New(slog.DiscardHandler), failed: make(chan error, 1)}
		began := time.Now()
		time.AfterFunc(3*time.Second, func() { srv.failed <- errors.New("sync failed") })
		must.NoError(t, srv.keepServing(time.Second))
		must.Equal(t, "the failure is returned", srv.keepServing(time.Minute) != nil, true)
		must.Equal(t, "the time served", time.Since(began), 3*time.Second)
	})
}
