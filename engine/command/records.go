package command

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/wire"
)

// ServerAccount owns the records that belong to no account. It can have a data key, but it is
// never created, listed or deleted.
const ServerAccount account.ID = math.MaxUint64

// A RecordOp is a kind of change to records.
type RecordOp uint8

// The operations. Their numbers are part of the log's format.
const (
	PutRecord     RecordOp = 1
	DeleteRecord  RecordOp = 2
	DeleteRecords RecordOp = 3 // from Key up to, but excluding, Value
)

// A RecordChange is one step of a Records command.
type RecordChange struct {
	Op    RecordOp
	Key   []byte // not empty
	Value []byte // empty only for DeleteRecord
}

// Records changes small keyed values of one account, atomically and in order. Applying it does not
// interpret them. The payload is the account (8 bytes), the number of changes, and for each:
//
//	op     byte
//	key    string
//	value  string
type Records struct {
	Account account.ID
	Changes []RecordChange
}

// Put adds a change that sets a record. Like the other methods, it keeps its arguments.
func (c *Records) Put(key, value []byte) {
	c.Changes = append(c.Changes, RecordChange{PutRecord, key, value})
}

// Delete adds a change that deletes a record.
func (c *Records) Delete(key []byte) {
	c.Changes = append(c.Changes, RecordChange{DeleteRecord, key, nil})
}

// DeleteRange adds a change that deletes the records in [lower, upper).
func (c *Records) DeleteRange(lower, upper []byte) {
	c.Changes = append(c.Changes, RecordChange{DeleteRecords, lower, upper})
}

// AppendRecords appends the command.
func AppendRecords(dst []byte, c *Records) []byte { return c.appendPayload(head(dst, KindRecords)) }

func (c *Records) appendPayload(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.Account))
	dst = binary.AppendUvarint(dst, uint64(len(c.Changes)))
	for _, change := range c.Changes {
		dst = wire.AppendBytes(append(dst, byte(change.Op)), change.Key)
		dst = wire.AppendBytes(dst, change.Value)
	}
	return dst
}

// ReadRecords decodes the payload. Keys and values alias it.
func ReadRecords(r *wire.Reader) (c Records, err error) {
	c = readRecordsPayload(r)
	return c, finish(r)
}

func readRecordsPayload(r *wire.Reader) (c Records) {
	c.Account = account.ID(r.Uint64())
	for n := r.Int(len(r.Rest())); n > 0 && r.Err() == nil; n-- {
		change := RecordChange{RecordOp(r.Byte()), r.Bytes(), r.Bytes()}
		if len(change.Key) == 0 || !change.hasValidValue() {
			r.Fail()
		}
		c.Changes = append(c.Changes, change)
	}
	return c
}

func (c *RecordChange) hasValidValue() bool {
	switch c.Op {
	case PutRecord:
		return len(c.Value) > 0
	case DeleteRecord:
		return len(c.Value) == 0
	case DeleteRecords:
		return bytes.Compare(c.Key, c.Value) < 0
	}
	return false
}
