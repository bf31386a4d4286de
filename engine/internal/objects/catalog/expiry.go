package catalog

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// The bounds of one step.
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
	round          runner.Round
}

// NewExpirer returns an Expirer for the records of s.
func NewExpirer(s *Service) *Expirer { return &Expirer{store: s.store} }

// Step continues the pass over all accounts, or begins the next. It writes to the log only if a
// record has expired.
func (x *Expirer) Step(ctx context.Context, st *state.State) error {
	var failure error
	for accounts, endpoints, commits := 0, 0, 0; accounts < stepAccounts && endpoints < stepEndpoints && commits < stepCommits && ctx.Err() == nil; accounts++ {
		a, found, err := st.Records().NextOwner(x.after)
		if err != nil { // the first record of the next account is damaged
			next, _ := st.Directory().AccountsAfter(x.after, 1)
			if found = len(next) > 0; found {
				a = next[0].ID
			}
		}
		x.after = a
		if !found {
			return x.round.Note(cmp.Or(failure, err), true)
		}
		read, committed, err := x.expire(ctx, a, stepEndpoints-endpoints)
		endpoints += read
		if committed {
			commits++
		}
		if err != nil && failure == nil {
			failure = fmt.Errorf("%s: %w", a, err)
		}
	}
	return x.round.Note(failure, false)
}

// expire drops an account's expired responses to idempotent requests. It also reads up to limit records
// of deleted endpoints, and drops the expired records.
func (x *Expirer) expire(ctx context.Context, a account.ID, limit int) (read int, committed bool, err error) {
	s := x.store
	w, err := s.begin(ctx, a)
	if err != nil {
		return 0, false, err
	}
	oldestLive := record.ResponseKey(s.core.TrustedNow().Add(-record.ResponseWindow), [16]byte{})
	if err := s.dropRange(w, record.Response.Key(), oldestLive); err != nil {
		return 0, false, err
	}
	if read, err = x.dropEndpoints(w, limit); err != nil || len(w.Changes) == 0 {
		return read, false, err
	}
	return read, true, s.commit(w)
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
