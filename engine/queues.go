package engine

import (
	"errors"
)

// admitToQueue creates the queue of a send, unless it exists.
func (e *Engine) admitToQueue(a AccountID, s *Send) error {
	if s.OrderingKey != "" {
		return errors.New("engine: a send cannot have both a queue and an ordering key")
	}
	return e.queues.Admit(a, s.Queue, s.KeyID)
}
