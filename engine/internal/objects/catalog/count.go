package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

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
		if err := n.addAccount(s, a); err != nil {
			return n, fmt.Errorf("count the endpoints of %s: %w", a, err)
		}
	}
	return n, nil
}

func (n *EndpointCounts) addAccount(s *Service, a account.ID) error {
	hidden, _, err := load(s.store, a, record.OperationalApp, record.OperationalApp.Key())
	var lastApp fanout.ID // an application's endpoints are adjacent
	count := func(ep record.EndpointSummary) bool {
		switch {
		case ep.App == hidden.ID:
		case ep.Disabled:
			n.Disabled++
		default:
			n.Enabled++
			if ep.App != lastApp {
				n.Apps, lastApp = n.Apps+1, ep.App
			}
		}
		return false
	}
	return errors.Join(err, s.EachEndpoint(a, count, nil))
}

// HasCustomerEndpoint reports whether one of an account's applications has an endpoint.
func (s *Service) HasCustomerEndpoint(a account.ID) (found bool, err error) {
	for from, upper := record.Endpoint.Range(); from != nil && !found && err == nil; {
		var apps []fanout.ID
		_, from, err = s.selectEndpoints(a, from, upper, func(ep record.EndpointSummary) bool {
			apps = append(apps, ep.App)
			return false
		})
		found = slices.ContainsFunc(apps, func(app fanout.ID) bool { return s.IsCustomer(a, app) })
	}
	return found, err
}

// EachEndpoint calls selects with every endpoint of an account, and fn with those that it selects. It
// bypasses the cache, and decrypts none.
//
// Only the selected endpoints are copied and decoded. The others allocate nothing, because the walks
// that run every few seconds would otherwise drive the garbage collector. selects runs inside a read,
// and fn outside.
func (s *Service) EachEndpoint(a account.ID, selects func(record.EndpointSummary) bool, fn func(*fanout.Endpoint)) error {
	for from, upper := record.Endpoint.Range(); from != nil; {
		selected, next, readErr := s.selectEndpoints(a, from, upper, selects)
		for _, value := range selected {
			ep := new(fanout.Endpoint)
			if err := record.Endpoint.DecodeInto(ep, value, nil); err != nil {
				return err
			}
			fn(ep)
		}
		if readErr != nil {
			return readErr
		}
		from = next
	}
	return nil
}

// selectEndpoints makes one read of EachEndpoint. It returns copies of the selected records, also those
// before an error, and the key at which to continue, or nil.
func (s *store) selectEndpoints(a account.ID, lower, upper []byte, selects func(record.EndpointSummary) bool) (selected [][]byte, next []byte, err error) {
	if err := s.core.Err(); err != nil {
		return nil, nil, err
	}
	left := endpointsPerRead
	err = s.core.Read(func(st *state.State) error {
		return st.Records().Visit(a, lower, upper, false, func(key, value []byte) (bool, error) {
			left--
			if left < 0 {
				next = bytes.Clone(key)
				return false, nil
			}
			summary, err := record.SummarizeEndpoint(value)
			if err == nil && selects(summary) {
				selected = append(selected, bytes.Clone(value))
			}
			return true, err
		})
	})
	return selected, next, err
}
