// Package command defines the commands in the engine's log, and their encodings. A command carries
// all its ids, times and jitter, so applying it needs no clock and no randomness. The same log
// therefore gives the same state on every node and in every replay.
//
// # Encoding
//
//	version   byte, 1
//	kind      byte, see [Kind]
//	payload   see the command, or the function that names its fields
//
// Numbers and strings are encoded as in package wire. A decoder accepts exactly the output of its
// encoder. An unknown version or kind is an error that stops the node, because skipping a command
// would lose data.
//
// # Not for other programs
//
// This package is internal to the server, and its names may change in any release.
// Other programs should use only the packages that docs/embedding.md lists.
package command

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

const version = 1

// ErrUnknown means that a command has a version or kind that this program does not know.
var ErrUnknown = errors.New("unknown command")

// Parse returns the kind of a command and a reader of its payload.
func Parse(b []byte) (Kind, wire.Reader, error) {
	if b = bare(b); len(b) < 2 {
		return 0, wire.Reader{}, wire.ErrMalformed
	}
	k := Kind(b[1])
	if b[0] != version || kinds[k] == unknownKind {
		return 0, wire.Reader{}, fmt.Errorf("%w: version %d, kind %d", ErrUnknown, b[0], b[1])
	}
	return k, wire.NewReader(b[2:]), nil
}

func head(dst []byte, k Kind) []byte { return append(dst, version, byte(k)) }

// encode appends a command of a kind, with v as its payload.
func encode[T any](dst []byte, k Kind, v *T, fields func(*codec.Coder, *T)) []byte {
	return codec.Append(head(dst, k), v, fields)
}

// decode decodes a whole payload.
func decode[T any](r *wire.Reader, fields func(*codec.Coder, *T)) (T, error) {
	v := codec.Read(r, fields)
	return v, finish(r)
}

// encodePair is encode for a payload of an account and one more field.
func encodePair[T any](dst []byte, k Kind, a account.ID, v T, field func(*codec.Coder, *T)) []byte {
	return codec.Append(encode(dst, k, &a, codec.ID), &v, field)
}

// decodePair reverses encodePair.
func decodePair[T any](r *wire.Reader, field func(*codec.Coder, *T)) (account.ID, T, error) {
	a := codec.Read(r, codec.ID[account.ID])
	v, err := decode(r, field)
	return a, v, err
}

// finish returns the reader's error. Unread bytes are an error too.
func finish(r *wire.Reader) error {
	if len(r.Rest()) > 0 {
		r.Fail()
	}
	return r.Err()
}

// An Accept creates a delivery from a send. Payload:
//
//	flags        byte: 1 stored, 2 idempotent, 4 ordered, 8 body apart, 16 replaces
//	idempotency  16 bytes, if idempotent: hash of key, target, method and body
//	replaces     16 bytes, with that flag: the id of an earlier send with that hash
//	order        16 bytes, if ordered: hash of the ordering key; zero for a named queue
//	destination  8 bytes: the lane within the account
//	record       string, see package delivery
//	body         the rest
//
// Stored sends the delivery directly to the disk queue. It is set if the first attempt is too far
// off to be worth the memory, and for an ordering key or a named queue, which Pebble keeps in order.
//
// Apart stores even a short body outside the row, so that DropBodies can drop it. The flag is in
// the command because all nodes must agree on which deliveries can still be replayed.
type Accept struct {
	Stored      bool
	Idempotent  bool
	Hash        [16]byte
	Replaces    *delivery.ID // an earlier send with that hash, which needs an entry of its own; protocol.Release0_12
	Ordered     bool         // only if Stored
	OrderHash   delivery.OrderHash
	Apart       bool
	Destination uint64
	Record      []byte
	Body        []byte
}

const (
	acceptStored = 1 << iota
	acceptIdempotent
	acceptOrdered
	acceptApart
	acceptReplaces
)

// AppendAccept appends the command for record and body.
func AppendAccept(dst []byte, a *Accept) []byte {
	dst = head(dst, KindAccept)
	flags := byte(0)
	if a.Stored {
		flags |= acceptStored
	}
	if a.Idempotent {
		flags |= acceptIdempotent
	}
	if a.Ordered {
		flags |= acceptOrdered
	}
	if a.Apart {
		flags |= acceptApart
	}
	if a.Replaces != nil {
		flags |= acceptReplaces
	}
	dst = append(dst, flags)
	if a.Idempotent {
		dst = append(dst, a.Hash[:]...)
	}
	if a.Replaces != nil {
		dst = append(dst, a.Replaces[:]...)
	}
	if a.Ordered {
		dst = append(dst, a.OrderHash[:]...)
	}
	dst = binary.BigEndian.AppendUint64(dst, a.Destination)
	dst = wire.AppendBytes(dst, a.Record)
	return append(dst, a.Body...)
}

// ReadAccept decodes the payload. Record and Body alias it.
func ReadAccept(r *wire.Reader) (Accept, error) {
	var a Accept
	flags := r.Byte()
	if flags > acceptStored|acceptIdempotent|acceptOrdered|acceptApart|acceptReplaces || flags&acceptOrdered != 0 && flags&acceptStored == 0 {
		r.Fail()
	}
	a.Stored = flags&acceptStored != 0
	a.Idempotent = flags&acceptIdempotent != 0
	if a.Idempotent {
		copy(a.Hash[:], r.Fixed(len(a.Hash)))
	}
	if flags&acceptReplaces != 0 {
		a.Replaces = new(delivery.ID)
		copy(a.Replaces[:], r.Fixed(len(a.Replaces)))
	}
	if a.Ordered = flags&acceptOrdered != 0; a.Ordered {
		copy(a.OrderHash[:], r.Fixed(len(a.OrderHash)))
	}
	a.Apart = flags&acceptApart != 0
	a.Destination = r.Uint64()
	a.Record = r.Bytes()
	a.Body = r.Rest()
	return a, r.Err()
}

// An Attempt records that an attempt of a delivery ended. Payload:
//
//	account      8 bytes
//	id           16 bytes
//	number       of the attempt, to detect duplicates
//	status       byte: the delivery's new status
//	updated      zigzag milliseconds
//	next         zigzag milliseconds: when the next attempt is due, if retrying
//	record       see delivery.AppendAttempt
//	request      only with a Request: zigzag milliseconds of its expiry, and then the rest
//
// With a URL, the kind is KindMessageAttempt, and URL and Response precede the payload as strings.
type Attempt struct {
	Account   account.ID
	ID        delivery.ID
	Number    int
	Status    delivery.Status
	UpdatedAt int64 // Unix milliseconds
	NextDue   int64 // Unix milliseconds, only if Status is Retrying
	Record    []byte

	// For the history of a message. URL is empty for a send, and if the application was deleted.
	URL      string // the endpoint's URL at the time of the attempt
	Response []byte // the response body; Record has less of it, or none

	// Request is what a transformation has made of the request, or nil. It is kept like a payload that
	// expires at RequestExpiresAt. It needs protocol.Release0_3.
	Request          []byte
	RequestExpiresAt int64

	// The deliveries that report the attempt, or nil. See AppendCallbacks and ReadCallbacks.
	Callback, FailureCallback *Accept
}

// AppendAttempt appends the command for an attempt.
func AppendAttempt(dst []byte, a *Attempt, record *delivery.Attempt) []byte {
	if a.URL == "" {
		dst = head(dst, KindAttempt)
	} else {
		dst = wire.AppendBytes(wire.AppendString(head(dst, KindMessageAttempt), a.URL), a.Response)
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(a.Account))
	dst = append(dst, a.ID[:]...)
	dst = binary.AppendUvarint(dst, uint64(a.Number))
	dst = append(dst, byte(a.Status))
	dst = binary.AppendVarint(dst, a.UpdatedAt)
	dst = binary.AppendVarint(dst, a.NextDue)
	dst = delivery.AppendAttempt(dst, record)
	if len(a.Request) == 0 {
		return dst
	}
	return append(binary.AppendVarint(dst, a.RequestExpiresAt), a.Request...)
}

// ReadAttempt decodes the payload. Record aliases it.
func ReadAttempt(r *wire.Reader) (Attempt, error) {
	var a Attempt
	a.Account = account.ID(r.Uint64())
	copy(a.ID[:], r.Fixed(len(a.ID)))
	a.Number = r.Int(1 << 20)
	a.Status = delivery.Status(r.Byte())
	if !a.Status.Valid() || a.Status == delivery.Queued {
		r.Fail()
	}
	a.UpdatedAt = r.Varint()
	a.NextDue = r.Varint()
	a.Record = r.Rest()
	check := wire.NewReader(a.Record)
	delivery.ReadAttempt(&check)
	if rest := len(check.Rest()); rest > 0 {
		a.Record = a.Record[:len(a.Record)-rest]
		a.RequestExpiresAt, a.Request = check.Varint(), check.Rest()
		if len(a.Request) == 0 {
			r.Fail()
		}
	}
	if check.Err() != nil {
		r.Fail()
	}
	return a, r.Err()
}

// AppendCreateAccount appends the command that creates an account with its first key.
func AppendCreateAccount(dst []byte, a *account.Account, k *account.Key) []byte {
	return k.Append(a.Append(head(dst, KindCreateAccount)))
}

// ReadCreateAccount decodes the payload. Strings alias it.
func ReadCreateAccount(r *wire.Reader) (a account.Account, k account.Key, err error) {
	a.Read(r)
	k.Read(r)
	return a, k, finish(r)
}

// AppendCreateKey appends the command that creates a key.
func AppendCreateKey(dst []byte, k *account.Key) []byte {
	return k.Append(head(dst, KindCreateKey))
}

// ReadCreateKey decodes the payload. Strings alias it.
func ReadCreateKey(r *wire.Reader) (k account.Key, err error) {
	k.Read(r)
	return k, finish(r)
}

// AppendRevokeKey appends the command that revokes a key.
func AppendRevokeKey(dst []byte, a account.ID, k account.KeyID) []byte {
	return encodePair(dst, KindRevokeKey, a, k, codec.ID[account.KeyID])
}

// ReadRevokeKey decodes the payload.
func ReadRevokeKey(r *wire.Reader) (a account.ID, k account.KeyID, err error) {
	return decodePair(r, codec.ID[account.KeyID])
}

// AppendPutDomain appends the command that adds a domain or replaces it, as
// when it becomes verified.
func AppendPutDomain(dst []byte, d *account.Domain) []byte {
	return d.Append(head(dst, KindPutDomain))
}

// ReadPutDomain decodes the payload. Strings alias it.
func ReadPutDomain(r *wire.Reader) (d account.Domain, err error) {
	d.Read(r)
	return d, finish(r)
}

// AppendDeleteDomain appends the command that removes a domain.
func AppendDeleteDomain(dst []byte, a account.ID, name string) []byte {
	return encodePair(dst, KindDeleteDomain, a, name, (*codec.Coder).String)
}

// ReadDeleteDomain decodes the payload. The name aliases it.
func ReadDeleteDomain(r *wire.Reader) (a account.ID, name string, err error) {
	return decodePair(r, (*codec.Coder).String)
}

// AppendPutDataKey appends the command that sets or replaces an account's wrapped data key.
func AppendPutDataKey(dst []byte, a account.ID, wrapped []byte) []byte {
	return encodePair(dst, KindPutDataKey, a, wrapped, (*codec.Coder).SharedBytes)
}

// ReadPutDataKey decodes the payload. The key aliases it.
func ReadPutDataKey(r *wire.Reader) (a account.ID, wrapped []byte, err error) {
	return decodePair(r, (*codec.Coder).SharedBytes)
}

// A Retain drops the data of the accounts in [First, Last] that is older than its bounds, which are
// in Unix milliseconds. A pass over many accounts takes several commands, so that none delays the
// log for long.
type Retain struct {
	First, Last account.ID
	Finished    int64 // delivered and cancelled deliveries
	Dead        int64 // dead letters
	Idempotency int64 // idempotency keys, of all accounts; 0: none
}

func retainFields(c *codec.Coder, v *Retain) {
	codec.ID(c, &v.First)
	codec.ID(c, &v.Last)
	c.Int64(&v.Finished)
	c.Int64(&v.Dead)
	c.Int64(&v.Idempotency)
}

// AppendRetain appends the command.
func AppendRetain(dst []byte, c *Retain) []byte { return encode(dst, KindRetain, c, retainFields) }

// ReadRetain decodes the payload.
func ReadRetain(r *wire.Reader) (c Retain, err error) { return decode(r, retainFields) }

// A DropBodies drops separately stored bodies in the accounts [First, Last] and keeps their rows.
// It affects deliveries that were delivered or cancelled earlier than Before.
type DropBodies struct {
	First, Last account.ID
	Before      int64 // Unix milliseconds
}

func dropBodiesFields(c *codec.Coder, v *DropBodies) {
	codec.ID(c, &v.First)
	codec.ID(c, &v.Last)
	c.Int64(&v.Before)
}

// AppendDropBodies appends the command.
func AppendDropBodies(dst []byte, c *DropBodies) []byte {
	return encode(dst, KindDropBodies, c, dropBodiesFields)
}

// ReadDropBodies decodes the payload.
func ReadDropBodies(r *wire.Reader) (c DropBodies, err error) { return decode(r, dropBodiesFields) }

// A Trim drops all finished deliveries of the accounts in [First, Last] that were accepted before
// Accepted.
type Trim struct {
	First, Last account.ID
	Accepted    int64 // Unix milliseconds
	KeepDead    bool  // except the dead letters
}

func trimFields(c *codec.Coder, v *Trim) {
	codec.ID(c, &v.First)
	codec.ID(c, &v.Last)
	c.Int64(&v.Accepted)
	if c.Optional(1, protocol.Release0_11, "keeping dead letters at the size limit", v.KeepDead) && c.Decoding() {
		v.KeepDead = true
	}
}

// AppendTrim appends the command.
func AppendTrim(dst []byte, c *Trim) []byte { return encode(dst, KindTrim, c, trimFields) }

// ReadTrim decodes the payload.
func ReadTrim(r *wire.Reader) (c Trim, err error) { return decode(r, trimFields) }
