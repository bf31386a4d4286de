package vault

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
)

// Vault holds the accounts' unwrapped data keys.
type Vault struct {
	core  *core.Core
	keys  *seal.Keyring // nil if encryption is off
	boxes sync.Map      // AccountID to *seal.Box
	zstd  compressor

	lacking map[account.ID]bool // accounts whose stored data key cannot be unwrapped; owned by the applier
	locked  atomic.Bool         // lacking is not empty
}

// New returns an empty vault. keys is nil if encryption is off. Call Unlock before using it.
func New(c *core.Core, keys *seal.Keyring) *Vault {
	return &Vault{core: c, keys: keys, zstd: newCompressor()}
}

// Enabled reports whether new data is encrypted.
func (v *Vault) Enabled() bool { return v.keys != nil }

// Locked reports whether any stored data key cannot be unwrapped.
func (v *Vault) Locked() bool { return v.locked.Load() }

var errNoKeyFile = errors.New("the data is encrypted: start with the key file that it was encrypted with (--encryption-key-file)")

// Unlock unwraps every data key, so that a wrong key file is detected early. It runs on the
// applier, or before the applier starts.
func (v *Vault) Unlock(dir *state.Directory) error {
	v.lacking = make(map[account.ID]bool)
	var failed error
	for a, w := range dir.DataKeys() {
		if err := v.open(a, w); err != nil {
			failed = err
		}
	}
	v.locked.Store(failed != nil)
	return failed
}

// open unwraps an account's data key and updates v.lacking.
func (v *Vault) open(a account.ID, wrapped []byte) (err error) {
	var box *seal.Box
	if v.keys == nil {
		err = errNoKeyFile
	} else {
		box, err = v.keys.Unwrap(uint64(a), wrapped)
	}
	if err != nil {
		v.lacking[a] = true
		return fmt.Errorf("engine: data key of %s: %w", a, err)
	}
	v.boxes.Store(a, box)
	delete(v.lacking, a)
	return nil
}

// Reload reloads the data keys from dir, and drops those that it lacks, such as uncommitted ones.
// The remaining keys stay available to concurrent readers throughout.
func (v *Vault) Reload(dir *state.Directory) error {
	err := v.Unlock(dir)
	v.boxes.Range(func(a, _ any) bool {
		if dir.DataKey(a.(account.ID)) == nil {
			v.boxes.Delete(a)
		}
		return true
	})
	return err
}

// Box returns an account's data key, or nil if encryption is off or the account was swept.
func (v *Vault) Box(a account.ID) *seal.Box {
	if v.keys == nil {
		return nil
	}
	b, _ := v.boxes.Load(a)
	box, _ := b.(*seal.Box)
	return box
}

// add generates a data key for an account and returns it wrapped.
func (v *Vault) add(a account.ID) (wrapped []byte, err error) {
	if wrapped, err = v.keys.NewDataKey(rand.Reader, uint64(a)); err != nil {
		return nil, err
	}
	box, err := v.keys.Unwrap(uint64(a), wrapped)
	if err != nil {
		return nil, err
	}
	v.boxes.Store(a, box)
	return wrapped, nil
}

// SyncAccount loads an account's data key from dir, or forgets it if the account was swept. If the
// key was rewrapped with a master key that this node lacks, the loaded copy stays usable.
func (v *Vault) SyncAccount(a account.ID, dir *state.Directory) (err error) {
	wrapped := dir.DataKey(a)
	switch {
	case wrapped != nil:
		err = v.open(a, wrapped)
	case !dir.Has(a) && !dir.IsDeleted(a):
		v.boxes.Delete(a)
		delete(v.lacking, a)
	}
	v.locked.Store(len(v.lacking) > 0)
	return err
}

// EnsureDataKeys creates missing data keys, as after encryption is turned on. It also rewraps the
// keys whose master key is no longer the active one.
func (v *Vault) EnsureDataKeys(ctx context.Context, term uint64) error {
	if v.keys == nil {
		return nil
	}
	dir := v.core.State().Directory()
	wrapped, fresh, rewrapped := dir.DataKeys(), 0, 0
	for _, a := range dir.Accounts() {
		if wrapped[a] != nil {
			continue
		}
		if err := v.AddDataKey(ctx, term, a); err != nil {
			return err
		}
		fresh++
	}
	for a, w := range wrapped {
		again, err := v.keys.Rewrap(uint64(a), w)
		if err == nil && again != nil {
			rewrapped++
			err = v.core.Propose(ctx, term, command.AppendPutDataKey(nil, a, again))
		}
		if err != nil {
			return fmt.Errorf("engine: rewrap the data key of %s: %w", a, err)
		}
	}
	v.core.Logger.Info("payloads are encrypted; other keys of the key file are not needed any more, except for older backups",
		"active_key", v.keys.Active(), "accounts", len(wrapped)+fresh, "new_data_keys", fresh, "rewrapped", rewrapped)
	return nil
}

// AddDataKey generates and commits an account's data key. It must precede any data sealed with it.
func (v *Vault) AddDataKey(ctx context.Context, term uint64, a account.ID) error {
	wrapped, err := v.add(a)
	if err == nil {
		err = v.core.Propose(ctx, term, command.AppendPutDataKey(nil, a, wrapped))
	}
	if err != nil {
		return fmt.Errorf("engine: data key of %s: %w", a, err)
	}
	return nil
}

// toWrite returns the key for new data, or nil if encryption is off. It returns ErrUnauthorized if
// the account was swept meanwhile, so a missing key never causes clear text in the log.
func (v *Vault) toWrite(a account.ID) (*seal.Box, error) {
	box := v.Box(a)
	if box == nil && v.keys != nil {
		return nil, core.ErrUnauthorized
	}
	return box, nil
}

// SealSend encrypts the headers of rec in place, and returns the body to store.
func (v *Vault) SealSend(a account.ID, rec *delivery.Record, body []byte) ([]byte, error) {
	box, err := v.toWrite(a)
	if err != nil || box == nil {
		return body, err
	}
	d, err := box.Delivery(rec.ID)
	if err != nil {
		return nil, fmt.Errorf("engine: seal %s: %w", rec.ID, err)
	}
	rec.SealHeaders(d)
	body, isCompressed := v.compress(body)
	body = sealContent(d, body, isCompressed)
	rec.BodyCRC = delivery.BodyCRC(body)
	return body, nil
}

var errNoDataKey = errors.New("the account has no data key")

// Sealer returns the cipher of a sealed delivery.
func (v *Vault) Sealer(a account.ID, id delivery.ID) (seal.Delivery, error) {
	box := v.Box(a)
	if box == nil {
		return seal.Delivery{}, fmt.Errorf("engine: open %s: %w", id, errNoDataKey)
	}
	return box.Delivery(id)
}

// SealSecret returns a signing secret in its stored form.
func (v *Vault) SealSecret(a account.ID, secret account.Secret) (account.Secret, error) {
	box, err := v.toWrite(a)
	if err == nil && box != nil {
		secret.Text = box.SealText(secret.Text)
	}
	return secret, err
}

// OpenSecret decrypts a stored signing secret. A secret from before encryption was turned on stays
// in clear text until it is rotated.
func (v *Vault) OpenSecret(a account.ID, kept string) (string, error) {
	if !seal.IsSealedText(kept) {
		return kept, nil
	}
	box := v.Box(a)
	if box == nil {
		return "", fmt.Errorf("engine: signing secret of %s: %w", a, errNoDataKey)
	}
	return box.OpenText(kept)
}

// OpenView decrypts the responses in view, and its headers and body if payload is set.
func (v *Vault) OpenView(a account.ID, view *delivery.Delivery, w *delivery.Row, payload bool) error {
	var rec delivery.Record
	if err := w.DecodeRecord(&rec); err != nil || !rec.Sealed {
		return err
	}
	d, err := v.Sealer(a, view.ID)
	if err != nil {
		return err
	}
	for i := range view.Attempts {
		at := &view.Attempts[i]
		if at.ResponseBody, err = d.Open(seal.Response, at.ResponseBody); err != nil {
			return err
		}
		if at.ResponseHeaders, err = d.Open(seal.ResponseHeaders, at.ResponseHeaders); err != nil {
			return err
		}
	}
	if !payload {
		return nil
	}
	if err := rec.OpenHeaders(d); err != nil {
		return err
	}
	view.Headers, view.Callback, view.FailureCallback = rec.Headers, rec.Callback, rec.FailureCallback
	view.Body, err = v.OpenBody(d, view.Body)
	return err
}
