package scenario

import (
	"context"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/internal/wake"
)

// poll calls check every 50 ms until it returns true or an error.
func poll(ctx context.Context, check func() (bool, error)) error {
	for {
		if done, err := check(); err != nil || done {
			return err
		}
		if err := wake.After(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

// watchMetrics polls the system's metrics until they satisfy want or limit has passed since from.
// It returns the time since from, and whether they did.
func watchMetrics(ctx context.Context, st *bench.Testbed, from clock.Moment, limit time.Duration, want func(system.Metrics) bool) (took time.Duration, ok bool, err error) {
	err = poll(ctx, func() (bool, error) {
		p, err := st.System.Metrics(ctx)
		took, ok = clock.Now().Sub(from), want(p)
		return ok || took > limit, err
	})
	return took, ok, err
}
