package messages

import (
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/filter"
)

// EventOf returns a message that was accepted at a time, as filters see it.
func EventOf(m *fanout.Message, accepted time.Time) *filter.Event {
	return &filter.Event{ID: m.EventID, Topic: m.EventType, Time: accepted, Channels: m.Channels, Tags: m.Tags, Data: m.Payload}
}

// checkFilter returns a [*fanout.FieldError] if an endpoint's stored filter cannot decide.
func checkFilter(ep *fanout.Endpoint) error {
	err := filter.Err(ep.Filter)
	if err == nil {
		return nil
	}
	return &fanout.FieldError{Field: "filter", Reason: fmt.Sprintf("the stored filter of endpoint %s %v; replace or delete that filter, or disable the endpoint",
		fanout.EndpointPrefix.Format(ep.ID), err)}
}

// Passing returns the stored messages that pass a filter, and those whose payload is gone.
func Passing(s *Service, st *state.State, a account.ID, f *filter.Filter, ids []delivery.ID) (passing []delivery.ID, err error) {
	if err := filter.Err(f); err != nil {
		return nil, fmt.Errorf("the endpoint's stored filter %w", err)
	}
	for _, id := range ids {
		m, _, err := s.readMessage(st, a, id)
		if errors.Is(err, fanout.ErrNotFound) {
			continue // retention has just dropped it
		} else if err != nil {
			return nil, err
		}
		if m.Expired || f.Match(EventOf(&m, id.Time())) {
			passing = append(passing, id)
		}
	}
	return passing, nil
}

// Stored returns a message with its payload and the parameters for scripts, or fanout.ErrPayloadGone.
func Stored(s *Service, a account.ID, id delivery.ID) (m fanout.Message, err error) {
	err = s.core.Read(func(st *state.State) error {
		if m, _, err = s.readMessage(st, a, id); m.Expired {
			return fanout.ErrPayloadGone
		}
		return err
	})
	return m, err
}
