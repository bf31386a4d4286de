package engine

import (
	"errors"

	"github.com/harepost/harepost/engine/internal/objects/queues"
	"github.com/harepost/harepost/internal/queue"
)

// Queues manages named queues. A send joins one with Params.Queue.
type Queues = queues.Service

// Types that the methods of Queues take or return.
type (
	Queue       = queue.Queue
	QueueChange = queue.Change
)

// Queues returns the named queues of all accounts.
func (e *Engine) Queues() *Queues { return e.queues }

// admitToQueue creates the queue of a send, unless it exists.
func (e *Engine) admitToQueue(a AccountID, s *Send) error {
	if s.OrderingKey != "" {
		return errors.New("engine: a send cannot have both a queue and an ordering key")
	}
	return queues.Admit(e.queues, a, s.Queue, s.KeyID)
}
