package command

import (
	"bytes"
	"math"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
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
// interpret them.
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

func recordsFields(c *codec.Coder, v *Records) {
	codec.ID(c, &v.Account)
	for i := range codec.List(c, &v.Changes) {
		change := &v.Changes[i]
		codec.Byte(c, &change.Op)
		c.SharedBytes(&change.Key)
		c.SharedBytes(&change.Value)
		c.Check(len(change.Key) > 0 && change.hasValidValue())
	}
}

// AppendRecords appends the command.
func AppendRecords(dst []byte, c *Records) []byte { return encode(dst, KindRecords, c, recordsFields) }

// ReadRecords decodes the payload. Keys and values alias it.
func ReadRecords(r *wire.Reader) (c Records, err error) {
	c = codec.Read(r, recordsFields) // this command is frequent, and decode would allocate
	return c, finish(r)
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
