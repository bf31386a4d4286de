package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
)

// vault holds the accounts' unwrapped data keys.
type vault struct {
	keys  *seal.Keyring // nil if encryption is off
	boxes sync.Map      // AccountID to *seal.Box

	lacking map[AccountID]bool // accounts whose stored data key cannot be unwrapped; owned by the applier
	locked  atomic.Bool        // lacking is not empty
}

var errNoKeyFile = errors.New("the data is encrypted: start with the key file that it was encrypted with")

// unlock unwraps every data key, so that a wrong key file is detected early. It runs on the
// applier, or before the applier starts.
func (v *vault) unlock(dir *state.Directory) error {
	v.lacking = make(map[AccountID]bool)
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
func (v *vault) open(a AccountID, wrapped []byte) (err error) {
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

// renew reloads the data keys from dir, and drops those that it lacks, such as uncommitted ones.
// The remaining keys stay available to concurrent readers throughout.
func (v *vault) renew(dir *state.Directory) error {
	err := v.unlock(dir)
	v.boxes.Range(func(a, _ any) bool {
		if dir.DataKey(a.(AccountID)) == nil {
			v.boxes.Delete(a)
		}
		return true
	})
	return err
}

// box returns an account's data key, or nil if encryption is off or the account was swept.
func (v *vault) box(a AccountID) *seal.Box {
	if v.keys == nil {
		return nil
	}
	b, _ := v.boxes.Load(a)
	box, _ := b.(*seal.Box)
	return box
}

// add generates a data key for an account and returns it wrapped.
func (v *vault) add(a AccountID) (wrapped []byte, err error) {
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

// follow loads an account's data key from dir, or forgets it if the account was swept. If the key
// was rewrapped with a master key that this node lacks, the loaded copy stays usable.
func (v *vault) follow(a AccountID, dir *state.Directory) (err error) {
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

// Locked reports whether the data is encrypted with keys that this node lacks. Such a node keeps a
// complete replica, but cannot be the leader.
func (e *Engine) Locked() bool { return e.vault.locked.Load() }

// FitToLead returns an error if this node should not become the leader: it lacks encryption keys,
// its disk is full, or a state file is damaged.
func (e *Engine) FitToLead() error {
	switch {
	case e.DamagedFiles() > 0:
		return errors.New("one of its state files is damaged")
	case e.Locked():
		return errors.New("it lacks keys of the encrypted data")
	case e.space.isShort():
		return errors.New("its disk is full")
	}
	return nil
}

// logLocked logs that this follower lacks encryption keys.
func (e *Engine) logLocked(err error) {
	e.opts.Logger.Error("this node lacks keys of the encrypted data: it runs as a follower and exits if it is elected; start it with the key file that the other nodes have", "error", err)
}

// ensureDataKeys creates missing data keys, as after encryption is turned on. It also rewraps the
// keys whose master key is no longer the active one.
func (e *Engine) ensureDataKeys(ctx context.Context, term uint64) error {
	v := &e.vault
	if v.keys == nil {
		return nil
	}
	dir := e.state().Directory()
	wrapped, fresh, rewrapped := dir.DataKeys(), 0, 0
	for _, a := range dir.Accounts() {
		if wrapped[a] != nil {
			continue
		}
		if err := e.addDataKey(ctx, term, a); err != nil {
			return err
		}
		fresh++
	}
	for a, w := range wrapped {
		again, err := v.keys.Rewrap(uint64(a), w)
		if err == nil && again != nil {
			rewrapped++
			err = e.commits.propose(ctx, term, command.AppendPutDataKey(nil, a, again))
		}
		if err != nil {
			return fmt.Errorf("engine: rewrap the data key of %s: %w", a, err)
		}
	}
	e.opts.Logger.Info("payloads are encrypted; other keys of the key file are not needed any more, except for older backups",
		"active_key", v.keys.Active(), "accounts", len(wrapped)+fresh, "new_data_keys", fresh, "rewrapped", rewrapped)
	return nil
}

// addDataKey generates and commits an account's data key. It must precede any data sealed with it.
func (e *Engine) addDataKey(ctx context.Context, term uint64, a AccountID) error {
	wrapped, err := e.vault.add(a)
	if err == nil {
		err = e.commits.propose(ctx, term, command.AppendPutDataKey(nil, a, wrapped))
	}
	if err != nil {
		return fmt.Errorf("engine: data key of %s: %w", a, err)
	}
	return nil
}

// toWrite returns the key for new data, or nil if encryption is off. It returns ErrUnauthorized if
// the account was swept meanwhile, so a missing key never causes clear text in the log.
func (v *vault) toWrite(a AccountID) (*seal.Box, error) {
	box := v.box(a)
	if box == nil && v.keys != nil {
		return nil, ErrUnauthorized
	}
	return box, nil
}

// sealSend encrypts the headers of rec in place, and returns the body to store.
func (e *Engine) sealSend(a AccountID, rec *delivery.Record, body []byte) ([]byte, error) {
	box, err := e.vault.toWrite(a)
	if err != nil || box == nil {
		return body, err
	}
	d, err := box.Delivery(rec.ID)
	if err != nil {
		return nil, fmt.Errorf("engine: seal %s: %w", rec.ID, err)
	}
	rec.SealHeaders(d)
	body = d.Seal(seal.Body, body)
	rec.BodyCRC = delivery.BodyCRC(body)
	return body, nil
}

var errNoDataKey = errors.New("the account has no data key")

// sealer returns the cipher of a sealed delivery.
func (e *Engine) sealer(a AccountID, id DeliveryID) (seal.Delivery, error) {
	box := e.vault.box(a)
	if box == nil {
		return seal.Delivery{}, fmt.Errorf("engine: open %s: %w", id, errNoDataKey)
	}
	return box.Delivery(id)
}

// openView decrypts the responses in v, and its headers and body if payload is set.
func (e *Engine) openView(a AccountID, v *Delivery, w *delivery.Row, payload bool) error {
	var rec delivery.Record
	if err := w.DecodeRecord(&rec); err != nil || !rec.Sealed {
		return err
	}
	d, err := e.sealer(a, v.ID)
	if err != nil {
		return err
	}
	for i := range v.Attempts {
		at := &v.Attempts[i]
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
	v.Headers = rec.Headers
	v.Body, err = d.Open(seal.Body, v.Body)
	return err
}

// sealSecret returns a signing secret in its stored form.
func (e *Engine) sealSecret(a AccountID, secret Secret) (Secret, error) {
	box, err := e.vault.toWrite(a)
	if err == nil && box != nil {
		secret.Text = box.SealText(secret.Text)
	}
	return secret, err
}

// openSecret decrypts a stored signing secret. A secret from before encryption was turned on stays
// in clear text until it is rotated.
func (e *Engine) openSecret(a AccountID, kept string) (string, error) {
	if !seal.IsSealedText(kept) {
		return kept, nil
	}
	box := e.vault.box(a)
	if box == nil {
		return "", fmt.Errorf("engine: signing secret of %s: %w", a, errNoDataKey)
	}
	return box.OpenText(kept)
}
