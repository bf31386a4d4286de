package catalog

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// ReadStoreID returns the identity of a state, or "" if it has none.
func ReadStoreID(st *state.State) (string, error) {
	value, err := st.Records().Get(command.ServerAccount, record.StoreIdentity.Key())
	if err != nil || value == nil {
		return "", err
	}
	identity, err := record.StoreIdentity.Decode(value, nil)
	return identity.ID, err
}

// EnsureStoreID returns the identity of the engine's data, which all nodes of a cluster and all later backups
// have. The first call creates it. Its errors include [ErrNotLeader].
func (s *Service) EnsureStoreID(ctx context.Context) (id string, err error) {
	key := record.StoreIdentity.Key()
	defer s.store.nameLocks.lock(command.ServerAccount, key).Unlock()
	w, err := s.store.begin(ctx, command.ServerAccount)
	if err == nil {
		err = s.store.core.Read(func(st *state.State) (err error) { id, err = ReadStoreID(st); return err })
	}
	if err != nil || id != "" {
		return id, err
	}
	id, w.urgent = fmt.Sprintf("%016x", rand.Uint64()), true // a nearly full disk needs its backup too
	if err := put(s.store, w, record.StoreIdentity, key, nil, &record.Identity{ID: id}); err != nil {
		return "", err
	}
	return id, s.store.commit(w)
}
