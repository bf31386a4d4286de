package state

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/inorder"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// An EndpointOrder is the state of an endpoint's ordered messages.
type EndpointOrder = inorder.Line

// OrderOfEndpoint returns the state of an endpoint's ordered messages.
func (s *State) OrderOfEndpoint(a account.ID, endpoint [20]byte) (line inorder.Line, err error) {
	k := OrderID{Account: a, Hash: delivery.HashOrder(inorder.KeyOf(endpoint))}
	row, exists, err := readOrderRow(s.db, k)
	if err != nil || !exists {
		return line, err
	}
	h := &row.heads[0]
	line = inorder.Line{Head: h.id, Blocked: h.held, Release: command.ReleaseOrder{Account: a, Number: h.number, Hash: k.Hash}}
	waiting, counted := s.backlogs.turnsOf(LaneOfEndpoint(a, endpoint))
	line.Waiting = int(waiting)
	if !counted {
		line.Waiting, err = s.WaitingBehind(a, inorder.KeyOf(endpoint), inorder.MaxCounted)
	}
	return line, err
}

// UnwantedBlock is Abandoned for the order of one endpoint. It returns nil if that needs no release.
func (s *State) UnwantedBlock(a account.ID, endpoint [20]byte) (*command.ReleaseOrder, error) {
	c, lost, err := s.checkAbandoned(OrderID{Account: a, Hash: delivery.HashOrder(inorder.KeyOf(endpoint))})
	if !lost {
		return nil, err
	}
	return &c, nil
}

// isUnwanted reports whether a blocking dead letter is a message whose endpoint does not wait for it.
func (s *State) isUnwanted(f *Stored) (bool, error) {
	var rec delivery.Record
	if err := f.Row.DecodeRecord(&rec); err != nil || !rec.OfMessage() {
		return false, err
	}
	value, err := s.Records().Get(account.ID(rec.Account), record.Endpoint.Key(rec.Message.App, rec.Message.Endpoint))
	if err != nil || value == nil {
		return err == nil, err
	}
	ep, err := record.Endpoint.Decode(value, nil)
	return err == nil && !inorder.Blocks(&ep), err
}
