package vault

import (
	"crypto/sha256"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/record"
	"github.com/harepost/harepost/engine/seal"
)

// SealRecord returns the stored form of a record's confidential data.
func (v *Vault) SealRecord(a account.ID, key, data []byte) (record.Private, error) {
	box, err := v.toWrite(a)
	if err != nil {
		return record.Private{}, err
	}
	if box == nil {
		return record.Private{Data: data}, nil
	}
	cipher, err := recordCipher(box, key)
	if err != nil {
		return record.Private{}, err
	}
	return record.Private{Sealed: true, Data: cipher.Seal(seal.Record, data)}, nil
}

// OpenRecord reverses SealRecord. It also accepts data from before encryption was turned on.
func (v *Vault) OpenRecord(a account.ID, key []byte, p record.Private) ([]byte, error) {
	if !p.Sealed {
		return p.Data, nil
	}
	box := v.Box(a)
	if box == nil {
		return nil, fmt.Errorf("engine: open a record of %s: %w", a, errNoDataKey)
	}
	cipher, err := recordCipher(box, key)
	if err != nil {
		return nil, err
	}
	return cipher.Open(seal.Record, p.Data)
}

// recordCipher derives a cipher from a record's key, so that the data opens under no other key.
func recordCipher(box *seal.Box, key []byte) (seal.Delivery, error) {
	hash := sha256.Sum256(key)
	return box.Delivery([16]byte(hash[:]))
}
