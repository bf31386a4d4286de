package vault

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/wire"
)

// paramsMark begins a stored payload that has the parameters for scripts before it. In one value,
// both are encrypted, expired and erased by the same code. The mark is random and no valid text, so no
// payload of an earlier release has it, and a new one that does is stored with empty parameters.
const paramsMark = "\xff\x8c\x1d\xe7\x52\xb0\x09\xf4\x6a\xc3\x97\x2e\xd8\x41\xbb\x75"

// SealPayload returns the payload of a message in its stored form. params need protocol.Release0_3.
func (v *Vault) SealPayload(a account.ID, message delivery.ID, payload, params []byte) ([]byte, error) {
	if len(params) > 0 || bytes.HasPrefix(payload, []byte(paramsMark)) {
		payload = slices.Concat(wire.AppendBytes([]byte(paramsMark), params), payload)
	}
	box, err := v.toWrite(a)
	if err != nil || box == nil {
		return payload, err
	}
	d, err := box.Delivery(message)
	if err != nil {
		return nil, fmt.Errorf("engine: seal %s: %w", message, err)
	}
	return d.Seal(seal.Body, payload), nil
}

// OpenPayload reverses SealPayload.
func (v *Vault) OpenPayload(a account.ID, message delivery.ID, stored []byte, sealed bool) (payload, params []byte, err error) {
	if payload = stored; sealed {
		d, err := v.Sealer(a, message)
		if err != nil {
			return nil, nil, err
		}
		if payload, err = d.Open(seal.Body, stored); err != nil {
			return nil, nil, err
		}
	}
	if rest, ok := bytes.CutPrefix(payload, []byte(paramsMark)); ok {
		r := wire.NewReader(rest)
		params = r.Bytes()
		return r.Rest(), params, r.Err()
	}
	return payload, nil, nil
}
