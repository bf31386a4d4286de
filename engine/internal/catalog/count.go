package catalog

import (
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/record"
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
func CountEndpoints(s *Service) (n EndpointCounts, err error) {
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
	for from, upper := record.Endpoint.Range(); from != nil && err == nil; {
		lower, left := from, endpointsPerRead
		from = nil
		err = errors.Join(s.core.Err(), s.core.Read(func(st *state.State) error {
			return st.Records().Visit(a, lower, upper, false, func(key, value []byte) (bool, error) {
				if left--; left < 0 {
					from = append(from, key...)
					return false, nil
				}
				var ep fanout.Endpoint
				switch err := record.DecodeEndpointState(value, &ep); {
				case err != nil:
					return false, err
				case ep.App == hidden.ID:
				case ep.Disabled:
					n.Disabled++
				default:
					if n.Enabled++; ep.App != lastApp {
						n.Apps, lastApp = n.Apps+1, ep.App
					}
				}
				return true, nil
			})
		}))
	}
	return err
}
