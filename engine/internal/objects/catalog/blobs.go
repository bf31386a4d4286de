package catalog

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// blobs is the part of a Service that keeps confidential bytes: responses and the token secret.
type blobs struct{ *store }

// Response returns the data that was stored under hash in the last 12 hours.
func (s blobs) Response(_ context.Context, a account.ID, hash [16]byte) (data []byte, found bool, err error) {
	since, until := s.core.Clock.Span(record.ResponseWindow)
	first := record.ResponseKey(time.UnixMilli(since), hash)
	for key := record.ResponseKey(time.UnixMilli(until), hash); key != nil; {
		blob, found, err := load(s.store, a, record.Response, key)
		if err != nil || found && blob.StoredAt.UnixMilli() <= since {
			return nil, false, err
		}
		if found {
			return blob.Data, true, nil
		}
		if key, err = s.earlierResponseKey(a, first, key); err != nil {
			return nil, false, err
		}
	}
	return nil, false, nil
}

// earlierResponseKey returns key in the previous bucket that has responses, or nil if there is none
// in or after first's bucket. After a leap of the clock, many empty buckets lie between the two.
func (s blobs) earlierResponseKey(a account.ID, first, key []byte) (earlier []byte, err error) {
	bucket := len(key) - len([16]byte{})
	if bytes.Compare(first, key) >= 0 {
		return nil, nil
	}
	err = s.scan(a, first[:bucket], key[:bucket], true, func(found, _ []byte) (bool, error) {
		earlier = slices.Concat(found[:bucket], key[bucket:])
		return false, nil
	})
	return earlier, err
}

// SaveResponse stores the response to an idempotent request. It does not keep data.
func (s blobs) SaveResponse(ctx context.Context, a account.ID, hash [16]byte, data []byte) error {
	// A client that has given up is the most likely to repeat its request.
	w, err := s.begin(context.WithoutCancel(ctx), a)
	if err != nil {
		return err
	}
	if a == command.ServerAccount {
		defer s.nameLocks.lock(a, record.TokenSecret.Key()).Unlock()
		if err := s.addServerKey(w); err != nil {
			return err
		}
	}
	// The request has taken effect, so the budget must not refuse its response.
	s.opts.Budgets.Charge(w.payer, int64(budget.ChangeBytes+len(data)))
	w.payer = budget.Payer{}
	return s.commitBlob(w, record.Response, record.ResponseKey(w.now, hash), data)
}

// StoresDigests reports whether every node can read a stored response that has the digest of its request.
func (s blobs) StoresDigests() bool { return s.core.TryProtocol(protocol.Release0_12) }

// putReply adds the response about a created object to w, unless reply is nil.
func putReply[T any](s *store, w *write, reply *fanout.Reply[T], created *T) error {
	if reply == nil {
		return nil
	}
	blob := record.Blob{StoredAt: w.now, Data: reply.Encode(created)}
	return put(s, w, record.Response, record.ResponseKey(w.now, reply.Hash), nil, &blob)
}

func (s blobs) commitBlob(w *write, kind *record.Kind[record.Blob], key, data []byte) error {
	if err := put(s.store, w, kind, key, nil, &record.Blob{StoredAt: w.now, Data: data}); err != nil {
		return err
	}
	return s.commit(w)
}

// tokenSecretBytes is enough for HS512.
const tokenSecretBytes = 64

// StoredTokenSecret returns the secret that signs tokens, or ErrNotFound. It writes nothing, so it
// suits requests that are not authenticated yet.
func (s blobs) StoredTokenSecret(context.Context) ([]byte, error) {
	secret, _, err := s.readTokenSecret()
	return secret, err
}

// TokenSecret returns the secret that signs tokens, and generates it on first use. It also seals a
// secret from before encryption was turned on.
func (s blobs) TokenSecret(ctx context.Context) ([]byte, error) {
	if secret, current, err := s.readTokenSecret(); current {
		return secret, err
	}
	key := record.TokenSecret.Key()
	defer s.nameLocks.lock(command.ServerAccount, key).Unlock()
	w, err := s.begin(ctx, command.ServerAccount)
	if err != nil {
		return nil, err
	}
	secret, current, err := s.readTokenSecret()
	if errors.Is(err, fanout.ErrNotFound) {
		secret = make([]byte, tokenSecretBytes)
		rand.Read(secret)
	} else if err != nil || current {
		return secret, err
	}
	if err := s.admit(w); err != nil {
		return nil, err
	}
	if err := s.addServerKey(w); err != nil {
		return nil, err
	}
	w.urgent = true // tokens must work while the disk is full
	if err := s.commitBlob(w, record.TokenSecret, key, secret); err != nil {
		return nil, err
	}
	return secret, nil
}

// addServerKey gives command.ServerAccount a data key, if it needs one. The caller has locked the token secret.
func (s blobs) addServerKey(w *write) error {
	if !s.vault.Enabled() || s.core.State().Directory().DataKey(w.Account) != nil {
		return nil
	}
	return s.vault.AddDataKey(context.WithoutCancel(w.ctx), w.term, w.Account)
}

// readTokenSecret returns the secret, and whether it is stored in the form that it would get now.
func (s blobs) readTokenSecret() (secret []byte, current bool, err error) {
	key := record.TokenSecret.Key()
	value, err := s.lookUp(command.ServerAccount, key)
	if err != nil {
		return nil, false, err
	}
	if value == nil {
		return nil, false, fmt.Errorf("token secret: %w", fanout.ErrNotFound)
	}
	blob, err := record.TokenSecret.Decode(value, s.vault.RecordCipher(command.ServerAccount, key))
	return blob.Data, record.TokenSecret.IsSealed(value) == s.vault.Enabled(), err
}
