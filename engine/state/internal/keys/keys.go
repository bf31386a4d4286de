package keys

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
)

// The key spaces, identified by the first byte of a key.
const (
	SpaceAccount     = 'a'
	SpaceKey         = 'k'
	SpaceDomain      = 'n'
	SpaceRow         = 'd'
	SpaceLateRow     = 'e'
	SpaceBody        = 'b'
	SpaceLateBody    = 'c'
	SpaceQueue       = 'q'
	SpaceIdempotency = 'i'
	SpaceMeta        = 'm'
	SpaceRecord      = 'r'
	SpaceJob         = 'j'
	SpaceDataKey     = 'w'
	SpaceTombstone   = 't'
	SpaceOrder       = 'o'
	SpaceTurn        = 'p'
	SpaceHeld        = 'h'
	SpaceNamedQueue  = 'v'
	SpaceSetting     = 'l'
	SpaceBacklog     = 'u'
	SpaceLoss        = 'f'
	SpaceSlow        = 's'
	SpaceKeyIndex    = 'x'
	SpaceOwnKey      = 'y'
	SpaceKeyPeriods  = 'z'
)

const (
	// LateAfter is the time after acceptance from which a finishing delivery counts as late. The
	// key of a late delivery includes the day on which it finished.
	LateAfter = time.Hour

	// IdempotencyBucket is the time span of idempotency keys that are dropped together. A lookup
	// reads two more buckets than the window spans.
	IdempotencyBucket = 6 * time.Hour

	// DayMillis is the length of a day in milliseconds.
	DayMillis = 24 * 60 * 60 * 1000
)

// A Class groups the statuses whose bodies share a key range and a retention period.
type Class byte

// The classes. Their numbers are part of the format.
const (
	ClassPending Class = iota
	ClassDone
	ClassDead
)

// ClassOf returns the class of a status.
func ClassOf(s delivery.Status) Class {
	switch {
	case !s.Final():
		return ClassPending
	case s.Dead():
		return ClassDead
	}
	return ClassDone
}

// IsOfDeadLetters reports whether a key or a range's prefix belongs to the rows or bodies of dead letters.
func IsOfDeadLetters(key []byte) bool {
	const accountEnd = 1 + 8
	switch key[0] {
	case SpaceRow, SpaceLateRow:
		return delivery.Status(key[accountEnd]).Dead()
	case SpaceBody, SpaceLateBody:
		return Class(key[accountEnd]) == ClassDead
	}
	return false
}

// AppendAccount appends the prefix of an account's keys in a key space.
func AppendAccount(dst []byte, space byte, a account.ID) []byte {
	return binary.BigEndian.AppendUint64(append(dst, space), uint64(a))
}

// AppendAPIKey appends the key of an API key's row.
func AppendAPIKey(dst []byte, a account.ID, k account.KeyID) []byte {
	return binary.BigEndian.AppendUint64(AppendAccount(dst, SpaceKey, a), uint64(k))
}

// AppendDomain appends the key of a domain.
func AppendDomain(dst []byte, a account.ID, name string) []byte {
	return append(AppendAccount(dst, SpaceDomain, a), name...)
}

// RecordPrefixBytes is the length of the prefix that Record adds.
const RecordPrefixBytes = 1 + 8

// Record returns the full key of an account's record.
func Record(a account.ID, key []byte) []byte {
	return append(AppendAccount(make([]byte, 0, RecordPrefixBytes+len(key)), SpaceRecord, a), key...)
}

// A Place determines the keys of a delivery's row and body.
type Place struct {
	Account account.ID
	Status  delivery.Status
	Late    bool   // it finished more than LateAfter after its acceptance
	Day     uint32 // the day on which it finished; only if Late
	ID      delivery.ID
}

// PlaceOf returns the place of a delivery that got status s at updated, in Unix milliseconds.
func PlaceOf(a account.ID, s delivery.Status, id delivery.ID, updated int64) Place {
	p := Place{Account: a, Status: s, ID: id}
	if s.Final() && updated-id.UnixMilli() > LateAfter.Milliseconds() {
		p.Late, p.Day = true, DayOf(updated)
	}
	return p
}

// DayOf returns the number of whole days since the Unix epoch.
func DayOf(unixMilli int64) uint32 { return uint32(max(unixMilli, 0) / DayMillis) }

// AppendRowPrefix appends the key of the row without its id.
func (p *Place) AppendRowPrefix(dst []byte) []byte {
	if !p.Late {
		return append(AppendAccount(dst, SpaceRow, p.Account), byte(p.Status))
	}
	dst = append(AppendAccount(dst, SpaceLateRow, p.Account), byte(p.Status))
	return binary.BigEndian.AppendUint32(dst, p.Day)
}

// LateRows returns the prefix of an account's late rows with a status. A day follows it.
func LateRows(a account.ID, s delivery.Status) []byte {
	return append(AppendAccount(nil, SpaceLateRow, a), byte(s))
}

// AppendRow appends the key of the row.
func (p *Place) AppendRow(dst []byte) []byte { return append(p.AppendRowPrefix(dst), p.ID[:]...) }

// ParseRow reverses AppendRow.
func ParseRow(key []byte) (p Place, ok bool) {
	const statusEnd = 1 + 8 + 1
	switch rest := len(key) - statusEnd - len(p.ID); {
	case rest == 4 && key[0] == SpaceLateRow:
		p.Late, p.Day = true, binary.BigEndian.Uint32(key[statusEnd:])
	case rest != 0 || key[0] != SpaceRow:
		return p, false
	}
	p.Account, p.Status = account.ID(binary.BigEndian.Uint64(key[1:])), delivery.Status(key[statusEnd-1])
	p.ID = delivery.ID(key[len(key)-len(p.ID):])
	return p, true
}

// AppendBody appends the key of a separately stored body.
func (p *Place) AppendBody(dst []byte) []byte {
	if !p.Late {
		dst = append(AppendAccount(dst, SpaceBody, p.Account), byte(ClassOf(p.Status)))
	} else {
		dst = append(AppendAccount(dst, SpaceLateBody, p.Account), byte(ClassOf(p.Status)))
		dst = binary.BigEndian.AppendUint32(dst, p.Day)
	}
	return append(dst, p.ID[:]...)
}

// AppendJob appends the key of a job.
func AppendJob(dst []byte, a account.ID, id job.ID) []byte {
	return binary.BigEndian.AppendUint64(AppendAccount(dst, SpaceJob, a), uint64(id))
}

// BucketOf returns the idempotency bucket of a time.
func BucketOf(unixMilli int64) uint32 {
	return uint32(max(unixMilli, 0) / IdempotencyBucket.Milliseconds())
}

// AppendIdempotency appends the key of an idempotency hash.
func AppendIdempotency(dst []byte, bucket uint32, a account.ID, hash [16]byte) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, SpaceIdempotency), bucket)
	dst = binary.BigEndian.AppendUint64(dst, uint64(a))
	return append(dst, hash[:]...)
}

// Successor returns the smallest key after all keys with the prefix. It always exists, because
// every prefix begins with a letter.
func Successor(prefix []byte) []byte {
	s := append([]byte(nil), prefix...)
	for i := len(s) - 1; i >= 0; i-- {
		s[i]++
		if s[i] != 0 {
			return s[:i+1]
		}
	}
	panic("state: a prefix of 0xff bytes only has no successor")
}

// Between returns a key halfway between two keys, or nil if they are too close.
func Between(lower, upper []byte) []byte {
	same := 0
	for same < min(len(lower), len(upper)) && lower[same] == upper[same] {
		same++
	}
	var l, u [8]byte
	copy(l[:], lower[same:])
	copy(u[:], upper[same:])
	a, b := binary.BigEndian.Uint64(l[:]), binary.BigEndian.Uint64(u[:])
	middle := a + (b-a)/2
	if middle == a {
		return nil
	}
	key := binary.BigEndian.AppendUint64(append([]byte(nil), lower[:same]...), middle)
	if bytes.Compare(key, lower) <= 0 || bytes.Compare(key, upper) >= 0 {
		return nil
	}
	return key
}
