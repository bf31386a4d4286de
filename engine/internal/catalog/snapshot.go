package catalog

import (
	"fmt"
	"sort"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/record"
)

// A Snapshot is an application with its decrypted endpoints. It is shared and must not be modified.
type Snapshot struct {
	fanout.App
	Endpoints   []fanout.Endpoint // ascending by id; includes disabled ones and expired secrets
	Operational bool              // it is the account's hidden application

	storedBytes int // of the endpoints' records
}

// Endpoint returns the endpoint with the given id, or nil.
func (s *Snapshot) Endpoint(id fanout.ID) *fanout.Endpoint {
	i, found := sort.Find(len(s.Endpoints), func(i int) int { return id.Compare(s.Endpoints[i].ID) })
	if !found {
		return nil
	}
	return &s.Endpoints[i]
}

// find returns the endpoint with the given id or uid, or nil.
func (s *Snapshot) find(ref string) *fanout.Endpoint {
	if id, ok := fanout.EndpointPrefix.Parse(ref); ok {
		return s.Endpoint(id)
	}
	for i := range s.Endpoints {
		if ref != "" && s.Endpoints[i].UID == ref {
			return &s.Endpoints[i]
		}
	}
	return nil
}

// Subscribers returns the snapshot of an application. It does not find the hidden application.
func (s *store) Subscribers(a account.ID, ref string) (*Snapshot, error) {
	id, err := s.resolve(a, ref)
	if err != nil {
		return nil, err
	}
	snap, err := s.SubscribersByID(a, id)
	if err == nil && snap.Operational {
		return nil, notFound("application", ref)
	}
	return snap, err
}

// SubscribersByID returns the snapshot of an application, which may be the hidden one.
func (s *store) SubscribersByID(a account.ID, app fanout.ID) (*Snapshot, error) {
	return s.snapshots.get(a, record.App.Key(app), func() (*Snapshot, int, error) { return s.loadSnapshot(a, app) })
}

// resolve returns the id that an application's ref stands for. The application may not exist.
func (s *store) resolve(a account.ID, ref string) (fanout.ID, error) {
	if id, ok := fanout.AppPrefix.Parse(ref); ok {
		return id, nil
	}
	value, err := s.lookUp(a, record.AppUID.Named(ref))
	if err != nil {
		return fanout.ID{}, err
	}
	if value == nil {
		return fanout.ID{}, notFound("application", ref)
	}
	return record.DecodeID(value)
}

// Estimates of the memory that decoded values take besides their encoding.
const (
	appBytes      = 512
	endpointBytes = 768
	itemBytes     = 64 // one element of a list or map
)

// loadSnapshot reads a snapshot and estimates its size. It reads the application last, so that a
// concurrent deletion cannot make it appear without its endpoints.
func (s *store) loadSnapshot(a account.ID, id fanout.ID) (snap *Snapshot, bytes int, err error) {
	snap = new(Snapshot)
	lower, upper := record.Endpoint.Range(id)
	err = s.scan(a, lower, upper, false, func(key, value []byte) (bool, error) {
		ep, err := record.Endpoint.Decode(value, s.vault.RecordCipher(a, key))
		snap.Endpoints = append(snap.Endpoints, ep)
		snap.storedBytes += len(value)
		bytes += endpointBytes + 2*len(value) + itemBytes*(len(ep.Metadata)+len(ep.Headers)+len(ep.EventTypes))
		return true, err
	})
	if err != nil {
		return nil, 0, err
	}
	key := record.App.Key(id)
	value, err := s.get(a, key)
	if err == nil && value == nil {
		snap.Operational, key = true, record.OperationalApp.Key()
		value, err = s.lookUp(a, key)
	}
	if err == nil && value != nil {
		snap.App, err = record.App.Decode(value, s.vault.RecordCipher(a, key))
	}
	if err != nil {
		return nil, 0, err
	}
	if value == nil || snap.ID != id {
		return nil, 0, notFound("application", fanout.AppPrefix.Format(id))
	}
	return snap, bytes + appBytes + len(value) + itemBytes*len(snap.Metadata), nil
}

// EnabledEndpoint returns an endpoint that may be sent to, or fanout.ErrNotFound or
// fanout.ErrDisabled. The caller must not modify it.
func EnabledEndpoint(s *Service, a account.ID, app, id fanout.ID) (*fanout.Endpoint, error) {
	snap, err := s.SubscribersByID(a, app)
	if err != nil {
		return nil, err
	}
	ep := snap.Endpoint(id)
	switch {
	case ep == nil:
		return nil, fmt.Errorf("endpoint %s: %w", fanout.EndpointPrefix.Format(id), fanout.ErrNotFound)
	case ep.Disabled:
		return nil, fanout.ErrDisabled
	}
	return ep, nil
}
