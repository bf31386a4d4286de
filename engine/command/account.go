package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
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

func touchKeysFields(c *codec.Coder, v *[]KeyUse) {
	uses := codec.ListUpTo(c, v, MaxKeyUses)
	for i := range uses {
		codec.ID(c, &uses[i].Account)
		codec.ID(c, &uses[i].Key)
		c.Int64(&uses[i].At)
	}
}

// AppendTouchKeys appends the command that records up to MaxKeyUses key uses.
func AppendTouchKeys(dst []byte, uses []KeyUse) []byte {
	return encode(dst, KindTouchKeys, &uses, touchKeysFields)
}

// ReadTouchKeys decodes the payload.
func ReadTouchKeys(r *wire.Reader) (uses []KeyUse, err error) { return decode(r, touchKeysFields) }

// AppendDeleteAccount appends the command that deletes an account with its keys, domains and
// secrets. Later sends are ignored. at is the time in Unix milliseconds.
func AppendDeleteAccount(dst []byte, a account.ID, at int64) []byte {
	return encodePair(dst, KindDeleteAccount, a, at, (*codec.Coder).Int64)
}

// ReadDeleteAccount decodes the payload.
func ReadDeleteAccount(r *wire.Reader) (a account.ID, at int64, err error) {
	return decodePair(r, (*codec.Coder).Int64)
}

// MaxSwept is the maximum limit of a sweep command.
const MaxSwept = 1 << 20

func sweepLimit(c *codec.Coder, limit *int) {
	c.Count(limit, MaxSwept)
	c.Check(*limit > 0)
}

// AppendSweepAccount appends the command that drops up to limit pending deliveries of a deleted
// account. If it finds fewer, it drops all the account's remaining data.
func AppendSweepAccount(dst []byte, a account.ID, limit int) []byte {
	return encodePair(dst, KindSweepAccount, a, limit, sweepLimit)
}

// ReadSweepAccount decodes the payload.
func ReadSweepAccount(r *wire.Reader) (a account.ID, limit int, err error) {
	return decodePair(r, sweepLimit)
}
