package retention

import (
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/keylock"
)

// Interval is how often the leader looks for expired data.
const Interval = time.Minute

// Periods specify how long each kind of data is kept.
type Periods struct {
	Finished    time.Duration // delivered and canceled deliveries
	Dead        time.Duration // dead letters; 0 keeps them
	Payload     time.Duration // bodies of finished deliveries, and payloads that have arrived; 0 keeps them
	Idempotency time.Duration // idempotency keys
	Messages    time.Duration // messages and their attempts; 0 keeps them
}

// A Service drops expired data and sweeps deleted accounts. It is safe for concurrent use, except
// for ReleaseOrders.
type Service struct {
	core     *core.Core
	periods  Periods
	sweeping chan struct{}

	// The cutoffs and the state.HistoryCutoffs of the last complete passes.
	retained, retainedHistory atomic.Value

	// dropping is held while an account's messages are dropped. A second plan of the same messages
	// could free an eventId that a new message has taken meanwhile.
	dropping keylock.Locks[account.ID]

	released  state.OrderID // where ReleaseOrders resumes
	releasing runner.Round

	keys keyUpkeep
}

// New returns a Service.
func New(c *core.Core, p Periods) *Service {
	return &Service{core: c, periods: p, sweeping: make(chan struct{}, 1), keys: keyUpkeep{wake: make(chan struct{}, 1), beginning: make(chan struct{}, 1)}}
}

// Tasks returns the background work of the service.
func (s *Service) Tasks() []runner.Task {
	return []runner.Task{
		{Name: "retention", Every: Interval, Leader: true, Step: runner.Reading(s.core, s.DropExpired)},
		{Name: "key_index", Every: Interval, Leader: true, Step: runner.Reading(s.core, s.DropKeyPeriods), Wake: s.keys.wake},
		{Name: "key_index_sweep", Every: time.Hour, Leader: true, Step: s.DropGoneKeys},
		{Name: "order_release", Every: Interval, Leader: true, Step: runner.Reading(s.core, s.ReleaseOrders)},
		{Name: "account_sweep", Every: Interval, Leader: true, Step: s.sweep, Wake: s.sweeping},
	}
}
