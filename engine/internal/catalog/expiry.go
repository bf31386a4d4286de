package catalog

import (
	"bytes"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/record"
	"github.com/harepost/harepost/engine/state"
)

// The bounds of one step, which keep it from delaying the maintenance loop.
const (
	stepAccounts  = 1024
	stepEndpoints = 4096
	stepCommits   = 64
)

// An Expirer drops old responses and deleted endpoints. Only one goroutine may use it.
type Expirer struct {
	store *store

	// The next step begins with the first account above after. If that is still partial, it
	// continues with the deleted endpoint at the key resume.
	after, partial account.ID
	resume         []byte
}

// NewExpirer returns an Expirer for the records of s.
func NewExpirer(s *Service) *Expirer { return &Expirer{store: s.store} }

// Step continues the pass over all accounts, or begins the next. It writes to the log only if a
// record has expired.
func (x *Expirer) Step(st *state.State) {
	c := x.store.core
	if err := x.step(st); err != nil && c.Err() == nil && c.IsLeader() {
		c.Logger.Error("dropping expired responses and deleted endpoints failed and will be retried", "error", err)
	}
}

func (x *Expirer) step(st *state.State) error {
	s := x.store
	for accounts, endpoints, commits := 0, 0, 0; accounts < stepAccounts && endpoints < stepEndpoints && commits < stepCommits; accounts++ {
		a, found, err := st.Records().NextOwner(x.after)
		x.after = a // an error in one account does not block the others
		if err != nil || !found {
			return err
		}
		w, err := s.begin(s.core.Context(), a)
		if err != nil {
			return err
		}
		oldestLive := record.ResponseKey(s.core.TrustedNow().Add(-record.ResponseWindow), [16]byte{})
		if err := s.dropRange(w, record.Response.Key(), oldestLive); err != nil {
			return err
		}
		read, err := x.dropEndpoints(w, stepEndpoints-endpoints)
		endpoints += read
		if err == nil && len(w.Changes) > 0 {
			commits++
			err = s.commit(w)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropEndpoints reads up to limit deleted endpoints, and adds the deletion of expired ones to w.
func (x *Expirer) dropEndpoints(w *write, limit int) (read int, err error) {
	lower, upper := record.DeletedEndpoint.Range()
	if x.partial == w.Account {
		lower = x.resume
	}
	x.partial = 0
	now := x.store.core.TrustedNow()
	err = x.store.scan(w.Account, lower, upper, false, func(key, value []byte) (bool, error) {
		if read == limit {
			x.after, x.partial, x.resume = w.Account-1, w.Account, bytes.Clone(key)
			return false, nil
		}
		read++
		ep, err := record.DeletedEndpoint.Decode(value, nil)
		if err == nil && now.Sub(ep.UpdatedAt) > x.store.opts.RetainDeleted {
			w.Delete(bytes.Clone(key))
		}
		return true, err
	})
	return read, err
}
