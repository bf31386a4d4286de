package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/wire"
)

// AppendPutAccount appends the command that replaces an account's row. It does not affect the
// account's keys and domains.
func AppendPutAccount(dst []byte, a *account.Account) []byte {
	return a.Append(head(dst, KindPutAccount))
}

// ReadPutAccount decodes the payload. Strings alias it.
func ReadPutAccount(r *wire.Reader) (a account.Account, err error) {
	a.Read(r)
	return a, finish(r)
}

// A KeyUse records when a key was last used.
type KeyUse struct {
	Account account.ID
	Key     account.KeyID
	At      int64 // Unix milliseconds
}

// MaxKeyUses limits the uses per command, so that applying one takes only a few milliseconds.
const MaxKeyUses = 4096

// AppendTouchKeys appends the command that records up to MaxKeyUses key uses. The payload is their
// number, then for each the account and key (8 bytes each) and the time (zigzag milliseconds).
func AppendTouchKeys(dst []byte, uses []KeyUse) []byte {
	dst = binary.AppendUvarint(head(dst, KindTouchKeys), uint64(len(uses)))
	for _, u := range uses {
		dst = binary.BigEndian.AppendUint64(dst, uint64(u.Account))
		dst = binary.BigEndian.AppendUint64(dst, uint64(u.Key))
		dst = binary.AppendVarint(dst, u.At)
	}
	return dst
}

// ReadTouchKeys decodes the payload.
func ReadTouchKeys(r *wire.Reader) (uses []KeyUse, err error) {
	for n := r.Int(MaxKeyUses); n > 0 && r.Err() == nil; n-- {
		uses = append(uses, KeyUse{account.ID(r.Uint64()), account.KeyID(r.Uint64()), r.Varint()})
	}
	return uses, finish(r)
}

// AppendDeleteAccount appends the command that deletes an account with its keys, domains and
// secrets. Later sends are ignored. at is the time in Unix milliseconds.
func AppendDeleteAccount(dst []byte, a account.ID, at int64) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindDeleteAccount), uint64(a))
	return binary.AppendVarint(dst, at)
}

// ReadDeleteAccount decodes the payload.
func ReadDeleteAccount(r *wire.Reader) (a account.ID, at int64, err error) {
	a, at = account.ID(r.Uint64()), r.Varint()
	return a, at, finish(r)
}

// MaxSwept is the maximum limit of a sweep command.
const MaxSwept = 1 << 20

// AppendSweepAccount appends the command that drops up to limit pending deliveries of a deleted
// account. If it finds fewer, it drops all the account's remaining data.
func AppendSweepAccount(dst []byte, a account.ID, limit int) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindSweepAccount), uint64(a))
	return binary.AppendUvarint(dst, uint64(limit))
}

// ReadSweepAccount decodes the payload.
func ReadSweepAccount(r *wire.Reader) (a account.ID, limit int, err error) {
	a, limit = account.ID(r.Uint64()), r.Int(MaxSwept)
	if limit == 0 {
		r.Fail()
	}
	return a, limit, finish(r)
}
