package timecheck

import (
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/protocol"
	"github.com/harepost/harepost/engine/state"
)

const (
	// stepDeliveries is how many pending deliveries one read covers.
	stepDeliveries = 4096

	// movesPerCommand keeps a command short, because sends wait while it is applied.
	movesPerCommand = 64

	// retryAfter is the pause after a failed repair.
	retryAfter = 10 * time.Second
)

// runRepairs repairs each leap that the clock reports while this node is the leader.
func (s *Service) runRepairs() {
	c, failed := s.core, false
	for {
		select {
		case <-s.repair:
		case <-c.Context().Done():
			return
		}
		term := c.Term()
		leap, repaired, ok := c.Clock.Misplanned()
		if term == 0 || !ok {
			continue
		}
		moved, err := s.replanAll(term, leap)
		if moved > 0 {
			c.Logger.Info("attempts that a wrong clock had planned were moved", "deliveries", moved)
		}
		if err == nil {
			repaired()
			failed = false
			continue
		}
		if !failed && c.Err() == nil && !errors.Is(err, core.ErrNotLeader) {
			failed = true
			c.Logger.Error("moving the attempts that a wrong clock has planned failed and will be retried", "error", err)
		}
		select {
		case <-time.After(retryAfter):
		case <-c.Context().Done():
		}
	}
}

// replanAll makes one pass over all accounts. A damaged file ends only its account's part.
func (s *Service) replanAll(term uint64, leap clock.Leap) (moved int, err error) {
	for _, a := range s.core.State().Directory().Accounts() {
		n, err := s.replan(term, a, leap)
		moved += n
		if file, damaged := state.DamagedFile(err); damaged {
			s.core.Logger.Error("some pending deliveries cannot be checked for a wrong clock", "account", a, "file", file)
		} else if err != nil {
			return moved, err
		}
	}
	return moved, nil
}

func (s *Service) replan(term uint64, a account.ID, leap clock.Leap) (moved int, err error) {
	c := s.core
	for cursor := []byte(nil); ; {
		var moves []command.Amendment
		now := c.Now().UnixMilli()
		err := c.Read(func(st *state.State) (err error) {
			moves, cursor, err = st.Misplanned(a, leap.Shift, now, cursor, stepDeliveries)
			return err
		})
		if err == nil && len(moves) > 0 {
			err = c.RequireProtocol(protocol.Views, "planning attempts again after a wrong clock")
		}
		if err != nil {
			return moved, err
		}
		for part := range slices.Chunk(moves, movesPerCommand) {
			cmd := command.AppendAmend(nil, &command.Amend{Account: a, At: now, Amendments: part})
			r := c.Submit(c.Context(), term, core.Command{Data: cmd})
			if r.Err != nil {
				return moved, r.Err
			}
			moved += r.Changed
		}
		if err := c.Err(); err != nil || cursor == nil {
			return moved, err
		}
	}
}
