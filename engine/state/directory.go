package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A Directory holds all accounts with their keys, domains and lane settings. It is kept in memory
// because every request reads it. The applier writes it, and any goroutine may read it.
type Directory struct {
	mu       sync.RWMutex
	accounts map[account.ID]*entry
	keys     map[[sha256.Size]byte]keyRef
	dataKeys map[account.ID][]byte   // wrapped
	deleted  map[account.ID]struct{} // deleted accounts that are not swept yet
}

type entry struct {
	account account.Account
	keys    map[account.KeyID]account.Key
	domains map[string]account.Domain
	lanes   map[uint64]lane.Setting // by destination; allocated on first use

	laneOrder *destinationSet // the sorted keys of lanes; nil while lanes is nil
}

type keyRef struct {
	account account.ID
	id      account.KeyID
}

func newDirectory() *Directory {
	return &Directory{
		accounts: make(map[account.ID]*entry),
		keys:     make(map[[sha256.Size]byte]keyRef),
		dataKeys: make(map[account.ID][]byte),
		deleted:  make(map[account.ID]struct{}),
	}
}

// KeyByHash finds a key by the hash of its text. Its timing reveals nothing about a key: only hashes
// are compared, and the final comparison takes constant time.
func (d *Directory) KeyByHash(hash [sha256.Size]byte) (account.Key, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	ref, ok := d.keys[hash]
	if !ok {
		return account.Key{}, false
	}
	k := d.accounts[ref.account].keys[ref.id]
	return k, subtle.ConstantTimeCompare(k.Hash[:], hash[:]) == 1
}

// Authenticate is like KeyByHash, but returns only the ids, and so finds no restricted key.
func (d *Directory) Authenticate(hash [sha256.Size]byte) (account.ID, account.KeyID, bool) {
	k, ok := d.KeyByHash(hash)
	if !ok || k.Restricted() {
		return 0, 0, false
	}
	return k.Account, k.ID, true
}

// Account returns the account with the given id.
func (d *Directory) Account(id account.ID) (account.Account, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[id]
	if e == nil {
		return account.Account{}, false
	}
	return e.account, true
}

// Has reports whether the account exists and is not deleted.
func (d *Directory) Has(id account.ID) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.accounts[id] != nil
}

// Suspended returns the ids of the suspended accounts.
func (d *Directory) Suspended() (ids []account.ID) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for id, e := range d.accounts {
		if e.account.Suspended {
			ids = append(ids, id)
		}
	}
	return ids
}

// Deleted returns the sorted ids of the deleted accounts that are not fully swept.
func (d *Directory) Deleted() []account.ID {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Sorted(maps.Keys(d.deleted))
}

// IsDeleted reports whether the account is deleted but not fully swept.
func (d *Directory) IsDeleted(id account.ID) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	_, ok := d.deleted[id]
	return ok
}

// Len returns the number of accounts.
func (d *Directory) Len() int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return len(d.accounts)
}

// Accounts returns the sorted ids of all accounts.
func (d *Directory) Accounts() []account.ID {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Sorted(maps.Keys(d.accounts))
}

// AccountsAfter returns up to limit accounts with ids above after, in ascending order, and whether
// more follow.
func (d *Directory) AccountsAfter(after account.ID, limit int) (page []account.Account, more bool) {
	ids := d.Accounts()
	from, found := slices.BinarySearch(ids, after)
	if found {
		from++
	}
	ids = ids[from:]
	if more = len(ids) > limit; more {
		ids = ids[:limit]
	}
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, id := range ids {
		if e := d.accounts[id]; e != nil { // nil if it was just deleted
			page = append(page, e.account)
		}
	}
	return page, more
}

// Key returns an API key of an account.
func (d *Directory) Key(a account.ID, id account.KeyID) (account.Key, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[a]
	if e == nil {
		return account.Key{}, false
	}
	k, ok := e.keys[id]
	return k, ok
}

// Keys returns the API keys of an account, oldest first.
func (d *Directory) Keys(id account.ID) []account.Key {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[id]
	if e == nil {
		return nil
	}
	keys := slices.AppendSeq(make([]account.Key, 0, len(e.keys)), maps.Values(e.keys))
	slices.SortFunc(keys, func(a, b account.Key) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID))
	})
	return keys
}

// Domain returns a domain of an account by its normalised name.
func (d *Directory) Domain(id account.ID, name string) (account.Domain, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[id]
	if e == nil {
		return account.Domain{}, false
	}
	dom, ok := e.domains[name]
	return dom, ok
}

// Domains returns the domains of an account, oldest first.
func (d *Directory) Domains(id account.ID) []account.Domain {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[id]
	if e == nil {
		return nil
	}
	domains := slices.AppendSeq(make([]account.Domain, 0, len(e.domains)), maps.Values(e.domains))
	slices.SortFunc(domains, func(a, b account.Domain) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), strings.Compare(a.Name, b.Name))
	})
	return domains
}

// Covers reports whether host is a verified domain of the account or a subdomain of one.
func (d *Directory) Covers(id account.ID, host string) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	e := d.accounts[id]
	if e == nil {
		return false
	}
	for {
		if dom, ok := e.domains[host]; ok && !dom.VerifiedAt.IsZero() {
			return true
		}
		dot := strings.IndexByte(host, '.')
		if dot < 0 {
			return false
		}
		host = host[dot+1:]
	}
}

// DataKey returns the wrapped data key of an account, or nil. The caller must not modify it.
func (d *Directory) DataKey(id account.ID) []byte {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.dataKeys[id]
}

// DataKeys returns the wrapped data keys of all accounts.
func (d *Directory) DataKeys() map[account.ID][]byte {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return maps.Clone(d.dataKeys)
}

func (d *Directory) putDataKey(id account.ID, wrapped []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dataKeys[id] = wrapped
}

// putAccount adds or updates an account. An update keeps its keys, domains and settings.
func (d *Directory) putAccount(a account.Account) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.accounts[a.ID]; e != nil {
		e.account = a
		return
	}
	d.accounts[a.ID] = &entry{
		account: a,
		keys:    make(map[account.KeyID]account.Key),
		domains: make(map[string]account.Domain),
	}
}

// deleteAccount removes an account with its keys, domains and settings, and marks it for sweeping.
func (d *Directory) deleteAccount(id account.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.accounts[id]; e != nil {
		for _, k := range e.keys {
			delete(d.keys, k.Hash)
		}
		delete(d.accounts, id)
	}
	d.deleted[id] = struct{}{}
}

// forget removes the mark and the data key of a fully swept account.
func (d *Directory) forget(id account.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.deleted, id)
	delete(d.dataKeys, id)
}

func (d *Directory) putKey(k account.Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.accounts[k.Account]; e != nil {
		e.keys[k.ID] = k
		d.keys[k.Hash] = keyRef{k.Account, k.ID}
	}
}

func (d *Directory) deleteKey(a account.ID, id account.KeyID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.accounts[a]; e != nil {
		delete(d.keys, e.keys[id].Hash)
		delete(e.keys, id)
	}
}

func (d *Directory) putDomain(dom account.Domain) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.accounts[dom.Account]; e != nil {
		e.domains[dom.Name] = dom
	}
}

func (d *Directory) deleteDomain(a account.ID, name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.accounts[a]; e != nil {
		delete(e.domains, name)
	}
}

func (s *State) loadDirectory() error {
	load := func(space byte, read func(r *wire.Reader)) error {
		return s.db.Scan([]byte{space}, []byte{space + 1}, func(key, value []byte) error {
			r := wire.NewReader(append([]byte(nil), value...))
			read(&r)
			if r.Err() != nil || len(r.Rest()) > 0 {
				return fmt.Errorf("state: row %q: %w", key, wire.ErrMalformed)
			}
			return nil
		})
	}
	return errors.Join(
		s.db.Scan([]byte{keys.SpaceDataKey}, []byte{keys.SpaceDataKey + 1}, func(key, value []byte) error {
			if len(key) != 1+8 {
				return fmt.Errorf("state: row %q: %w", key, wire.ErrMalformed)
			}
			s.dir.putDataKey(account.ID(binary.BigEndian.Uint64(key[1:])), bytes.Clone(value))
			return nil
		}),
		load(keys.SpaceAccount, func(r *wire.Reader) {
			var a account.Account
			a.Read(r)
			s.dir.putAccount(a)
		}),
		load(keys.SpaceJob, func(r *wire.Reader) {
			var j job.Job
			j.Read(r)
			s.jobs.put(j)
		}),
		load(keys.SpaceKey, func(r *wire.Reader) {
			var k account.Key
			k.Read(r)
			s.dir.putKey(k)
		}),
		load(keys.SpaceSetting, func(r *wire.Reader) {
			var set lane.Setting
			set.Read(r)
			s.dir.putLane(set)
		}),
		load(keys.SpaceDomain, func(r *wire.Reader) {
			var d account.Domain
			d.Read(r)
			s.dir.putDomain(d)
		}),
		s.loadTombstones(),
	)
}
