package catalog

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"cmp"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/orgid"
)

// orgs is the part of a Service that links organizations to accounts.
type orgs struct{ *store }

// derivedOrg and an account's id form the organization of an account that was not created for one.
// Such an organization needs no record. Its fifth byte is above 249, which no generated id has.
const derivedOrg = "\x10\x00\x00\x00\xffaccount"

// maxAccounts is the number of accounts from which no organization gets a new one. All accounts are
// kept in memory.
const maxAccounts = 100_000

var errNoOrg = fmt.Errorf("organization: %w", fanout.ErrNotFound)

// OrgOf returns an account's organization. It writes nothing.
func (s orgs) OrgOf(_ context.Context, a account.ID) (fanout.ID, error) {
	value, err := s.lookUp(a, record.AccountOrg.Key())
	switch {
	case err != nil:
		return fanout.ID{}, err
	case !s.core.State().Directory().Has(a):
		return fanout.ID{}, notFound("account", a.String())
	case value != nil:
		return record.DecodeID(value)
	}
	return fanout.ID(binary.BigEndian.AppendUint64([]byte(derivedOrg), uint64(a))), nil
}

// OrgName is like OrgOf, but returns the name by which the organization's tokens know it.
func (s orgs) OrgName(ctx context.Context, a account.ID) (string, error) {
	if name, found, err := load(s.store, a, record.OrgName, record.OrgName.Key()); found || err != nil {
		return name, err
	}
	org, err := s.OrgOf(ctx, a)
	return fanout.OrgPrefix.Format(org), err
}

// AccountOfOrgName is like AccountOfOrg for the subject of a token, such as org_default.
func (s orgs) AccountOfOrgName(ctx context.Context, name string, create bool) (account.ID, error) {
	org, ok := orgid.Parse(name)
	if !ok {
		return 0, errNoOrg
	}
	return s.accountOf(ctx, org, name, create)
}

// AccountOfOrg returns an organization's account, or ErrNotFound. Both results are cached.
//
// With create, an organization without an account gets a new, trusted one, also after its account
// was deleted. The exception is an organization that was derived from the deleted account. A
// server with maxAccounts accounts returns ErrLimit instead.
func (s orgs) AccountOfOrg(ctx context.Context, org fanout.ID, create bool) (account.ID, error) {
	return s.accountOf(ctx, org, "", create)
}

// accountOf implements AccountOfOrg. An empty name means the id's text.
func (s orgs) accountOf(ctx context.Context, org fanout.ID, name string, create bool) (account.ID, error) {
	if string(org[:len(derivedOrg)]) == derivedOrg {
		a := account.ID(binary.BigEndian.Uint64(org[len(derivedOrg):]))
		if !s.core.State().Directory().Has(a) {
			return 0, errNoOrg
		}
		return a, nil
	}
	a, complete, err := s.link(org)
	switch {
	case err != nil || complete:
		return a, err
	case !create:
		return 0, errNoOrg
	}
	return s.createOrg(ctx, org, cmp.Or(name, fanout.OrgPrefix.Format(org)))
}

// link returns the account id that is reserved for org, or 0, and whether the account links back.
func (s orgs) link(org fanout.ID) (a account.ID, complete bool, err error) {
	value, err := s.lookUp(command.ServerAccount, record.OrgAccount.Key(org))
	if err != nil || value == nil {
		return 0, false, err
	}
	id, err := record.DecodeNumber(value)
	if err != nil {
		return 0, false, err
	}
	back, err := s.lookUp(account.ID(id), record.AccountOrg.Key())
	return account.ID(id), back != nil, err
}

// createOrg reserves an id, creates the account, and links it back to the organization. After a
// crash between these steps, the next call continues with the same account.
func (s orgs) createOrg(ctx context.Context, org fanout.ID, name string) (account.ID, error) {
	key := record.OrgAccount.Key(org)
	defer s.nameLocks.lock(command.ServerAccount, key).Unlock()
	w, err := s.begin(ctx, command.ServerAccount)
	if err != nil {
		return 0, err
	}
	a, complete, err := s.link(org)
	if err != nil || complete {
		return a, err
	}
	w.grows = true
	hashed := name != fanout.OrgPrefix.Format(org)
	if !s.core.State().Directory().Has(a) {
		if s.core.State().Directory().Len() >= s.maxAccounts {
			return 0, fmt.Errorf("%w: a server with %d accounts creates none for a new organization: ask the operator to delete unused ones", fanout.ErrLimit, s.maxAccounts)
		}
		const first = core.OperatorAccount + 1
		a = first + rand.N(command.ServerAccount-first)
		w.Put(key, record.EncodeNumber(uint64(a)))
		if err := s.commit(w); err != nil {
			return 0, err
		}
		if err := s.opts.CreateAccount(context.WithoutCancel(ctx), w.term, a, name); err != nil {
			return 0, err
		}
	}
	w.Records = command.Records{Account: a}
	w.Put(record.AccountOrg.Key(), org[:])
	if hashed {
		if err := put(s.store, w, record.OrgName, record.OrgName.Key(), nil, &name); err != nil {
			return 0, err
		}
	}
	if org == fanout.ManagementOrg {
		for _, t := range operationalTypes {
			t.CreatedAt, t.UpdatedAt = w.now, w.now
			if err := put(s.store, w, record.EventType, record.EventType.KeyOf(&t), nil, &t); err != nil {
				return 0, err
			}
		}
		w.entry = nil // they are part of the account's creation
	}
	return a, s.commit(w)
}
