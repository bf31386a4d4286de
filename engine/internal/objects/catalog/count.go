package catalog

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// endpointsPerRead bounds one read of a count, because a read delays a shutdown or a snapshot.
const endpointsPerRead = 256

// EndpointCounts are the numbers of endpoints, without those for operational webhooks.
type EndpointCounts struct {
	Enabled, Disabled int
	Apps              int // with an enabled endpoint
}

// CountEndpoints reads the endpoints of all accounts. It bypasses the cache, and decrypts none.
func (s *Service) CountEndpoints() (n EndpointCounts, err error) {
	for _, a := range s.core.State().Directory().Accounts() {
		if err := n.addAccount(s.store, a); err != nil {
			return n, fmt.Errorf("count the endpoints of %s: %w", a, err)
		}
	}
	return n, nil
}

func (n *EndpointCounts) addAccount(s *store, a account.ID) error {
	hidden, _, err := load(s, a, record.OperationalApp, record.OperationalApp.Key())
	var lastApp fanout.ID // an application's endpoints are adjacent
	return errors.Join(err, s.visitEndpoints(a, func(value []byte) error {
		var ep fanout.Endpoint
		switch err := record.DecodeEndpointState(value, &ep); {
		case err != nil:
			return err
		case ep.App == hidden.ID:
		case ep.Disabled:
			n.Disabled++
		default:
			if n.Enabled++; ep.App != lastApp {
				n.Apps, lastApp = n.Apps+1, ep.App
			}
		}
		return nil
	}))
}

// EachEndpoint calls fn with every endpoint of an account. It bypasses the cache, and decrypts none.
func (s *Service) EachEndpoint(a account.ID, fn func(*fanout.Endpoint)) error {
	return s.visitEndpoints(a, func(value []byte) error {
		ep, err := record.Endpoint.Decode(value, nil)
		if err == nil {
			fn(&ep)
		}
		return err
	})
}

// visitEndpoints calls fn, outside a read, with a copy of the record of every endpoint of an account.
func (s *store) visitEndpoints(a account.ID, fn func(value []byte) error) (err error) {
	for from, upper := record.Endpoint.Range(); from != nil && err == nil; {
		var page [][]byte
		lower := from
		from = nil
		err = errors.Join(s.core.Err(), s.core.Read(func(st *state.State) error {
			return st.Records().Visit(a, lower, upper, false, func(key, value []byte) (bool, error) {
				if len(page) == endpointsPerRead {
					from = bytes.Clone(key)
					return false, nil
				}
				page = append(page, bytes.Clone(value))
				return true, nil
			})
		}))
		for i := 0; i < len(page) && err == nil; i++ {
			err = fn(page[i])
		}
	}
	return err
}
