package keys

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
)

// PeriodSeconds is the longest period of the index of idempotency keys. Each multiple begins one.
const PeriodSeconds = uint32(IdempotencyBucket / time.Second)

// SecondOf returns the Unix second of a time. The last period takes all times that 32 bits cannot hold.
func SecondOf(unixMilli int64) uint32 {
	return uint32(min(max(unixMilli, 0)/1000, int64(math.MaxUint32-2*PeriodSeconds)))
}

// AppendPeriod appends the prefix of all accounts' entries in the periods that begin at a second.
func AppendPeriod(dst []byte, start uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, SpaceKeyIndex), start)
}

// AppendKeyEntry appends the key of an entry, or a prefix if hash is shorter than 16 bytes.
func AppendKeyEntry(dst []byte, start uint32, a account.ID, hash []byte) []byte {
	return append(binary.BigEndian.AppendUint64(AppendPeriod(dst, start), uint64(a)), hash...)
}

// StartOfEntry returns the start of an entry's period.
func StartOfEntry(key []byte) uint32 { return binary.BigEndian.Uint32(key[1:]) }

// AppendOwnKey appends the key of a send's own entry.
func AppendOwnKey(dst []byte, a account.ID, hash [16]byte, id delivery.ID) []byte {
	return append(append(AppendAccount(dst, SpaceOwnKey, a), hash[:]...), id[:]...)
}

// OwnKeyPrefix returns the start of an account's own entries whose hashes have a prefix.
func OwnKeyPrefix(a account.ID, hashPrefix []byte) []byte {
	return append(AppendAccount(nil, SpaceOwnKey, a), hashPrefix...)
}
