package catalog

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

// A Snapshot is a copy of a [View], for programs that embed the engine. It is shared and must not be
// modified.
type Snapshot struct {
	fanout.App
	Endpoints   []fanout.Endpoint // ascending by id; includes disabled ones and expired secrets
	Operational bool              // it is the account's hidden application
}

// Endpoint returns the endpoint with the given id, or nil.
func (s *Snapshot) Endpoint(id fanout.ID) *fanout.Endpoint {
	for i := range s.Endpoints {
		if s.Endpoints[i].ID == id {
			return &s.Endpoints[i]
		}
	}
	return nil
}

// Subscribers returns the snapshot of an application. It does not find the hidden application. It
// copies all endpoints after each change, so the engine itself uses views.
func (s *store) Subscribers(a account.ID, ref string) (*Snapshot, error) {
	v, err := s.View(a, ref)
	if err != nil {
		return nil, err
	}
	snap := v.snapshot.Load()
	if snap == nil {
		snap = &Snapshot{App: v.App, Operational: v.Operational}
		for ep := range v.Endpoints.All {
			snap.Endpoints = append(snap.Endpoints, *ep)
		}
		v.snapshot.Store(snap)
	}
	return snap, nil
}
