package vault

import (
	"crypto/sha256"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/seal"
)

// RecordCipher returns the cipher of a record's secret fields. They open under no other key.
func (v *Vault) RecordCipher(a account.ID, key []byte) codec.Cipher {
	hash := sha256.Sum256(key)
	return &recordCipher{v, a, [16]byte(hash[:])}
}

type recordCipher struct {
	vault   *Vault
	account account.ID
	keyHash [16]byte
}

func (c *recordCipher) Seal(data []byte) (stored []byte, sealed bool, err error) {
	box, err := c.vault.toWrite(c.account)
	if err != nil || box == nil {
		return data, false, err
	}
	d, err := box.Delivery(c.keyHash)
	if err != nil {
		return nil, false, err
	}
	return d.Seal(seal.Record, data), true, nil
}

func (c *recordCipher) Open(stored []byte) ([]byte, error) {
	box := c.vault.Box(c.account)
	if box == nil {
		return nil, fmt.Errorf("engine: open a record of %s: %w", c.account, errNoDataKey)
	}
	d, err := box.Delivery(c.keyHash)
	if err != nil {
		return nil, err
	}
	return d.Open(seal.Record, stored)
}
