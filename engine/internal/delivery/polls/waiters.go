package polls

import (
	"context"
	"sync"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
)

// waiters has a signal for each endpoint at which a poll waits. The API bounds those polls.
type waiters struct {
	mu      sync.Mutex
	signals map[endpointKey]*signal
}

type signal struct {
	arrived chan struct{} // closed by the endpoint's next message
	waiting int
}

func (ws *waiters) join(key endpointKey) *signal {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.signals == nil {
		ws.signals = make(map[endpointKey]*signal)
	}
	if ws.signals[key] == nil {
		ws.signals[key] = &signal{arrived: make(chan struct{})}
	}
	ws.signals[key].waiting++
	return ws.signals[key]
}

func (ws *waiters) leave(key endpointKey, s *signal) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	s.waiting--
	if s.waiting == 0 && ws.signals[key] == s {
		delete(ws.signals, key)
	}
}

func (ws *waiters) wake(key endpointKey) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if s := ws.signals[key]; s != nil {
		close(s.arrived)
		delete(ws.signals, key)
	}
}

// Wake wakes the polls that wait for the messages among applied entries.
func (s *Service) Wake(entries []state.Entry) {
	for i := range entries {
		if m := entries[i].Message(); m != nil {
			for _, p := range m.Polled {
				s.waiters.wake(endpointKey{m.Account, p.Endpoint})
			}
		}
	}
}

// Await returns true when this node has a message of an endpoint above an offset. If it cannot read
// the endpoint, any new message counts. It returns false when ctx ends.
func (s *Service) Await(ctx context.Context, a account.ID, endpoint fanout.ID, offset uint64) bool {
	key := endpointKey{a, endpoint}
	for ctx.Err() == nil {
		signal, hasArrived := s.waiters.join(key), false // before the read, so that no message falls between
		err := s.withTail(a, endpoint, func(_ history, t *fanout.Tail) error {
			hasArrived = t.Offset > offset
			return nil
		})
		if !hasArrived {
			select {
			case <-signal.arrived:
				hasArrived = err != nil
			case <-ctx.Done():
			}
		}
		s.waiters.leave(key, signal)
		if hasArrived {
			return true
		}
	}
	return false
}
