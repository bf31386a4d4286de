package e2e

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/randtest"
)

// between returns a random duration.
func between(r *rand.Rand, lo, hi time.Duration) time.Duration {
	return lo + time.Duration(r.Int64N(int64(hi-lo)))
}

// A server that is killed repeatedly under load, on a real disk, loses no acknowledged send. It
// repeats only attempts that were in flight or not yet synced.
func TestKilledServersLoseNothing(t *testing.T) {
	t.Parallel()
	random := randtest.Source(t)
	kills := randtest.Runs(t, 6)
	s := startLoadedServer(t)
	s.start(16, 20*time.Millisecond)
	for range kills {
		harnesstest.InjectDelay(between(random, 200*time.Millisecond, 1500*time.Millisecond))
		if random.IntN(2) == 0 {
			s.waitAcknowledged(s.server.logs)
		}
		s.kill()
		s.server.start()
	}
	s.finishAndCheck()
}

// On SIGTERM under load the server records every attempt and exits with status 0, so no attempt is
// repeated.
func TestKillBySIGTERMUnderLoadRepeatsNothing(t *testing.T) {
	t.Parallel()
	random := randtest.Source(t)
	rounds := randtest.Scaled(t, 3)
	s := startLoadedServer(t)
	s.start(16, 10*time.Millisecond)
	for range rounds {
		harnesstest.InjectDelay(between(random, 200*time.Millisecond, 800*time.Millisecond))
		s.server.stop()
		if logs := s.server.logs(); !strings.Contains(logs, "everything accepted is on disk") {
			t.Errorf("the shutdown is not logged:\n%s", logs)
		}
		s.settle()
		s.server.start()
	}
	s.finishAndCheck() // there was no outage: every repeated attempt is an error
}
