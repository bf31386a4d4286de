package retention

import (
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/state"
)

// Interval is how often Service.DropExpired must be called.
const Interval = time.Minute

// Periods specify how long each kind of data is kept.
type Periods struct {
	Finished    time.Duration // delivered and canceled deliveries
	Dead        time.Duration // dead letters
	Payload     time.Duration // bodies of finished deliveries, and payloads that have arrived; 0 keeps them
	Idempotency time.Duration // idempotency keys
	Messages    time.Duration // messages and their attempts; 0 keeps them
}

// A Service drops expired data and sweeps deleted accounts. Only SweepSoon is safe for concurrent
// use.
type Service struct {
	core    *core.Core
	periods Periods

	retained cutoffs     // cutoffs used by the last complete pass
	released state.Order // where ReleaseOrders resumes
	sweeping chan struct{}

	retainedHistory state.HistoryCutoffs // like retained, for messages
}

// New returns a Service.
func New(c *core.Core, p Periods) *Service {
	return &Service{core: c, periods: p, sweeping: make(chan struct{}, 1)}
}
