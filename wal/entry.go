package wal

import (
	"encoding/binary"
	"errors"
)

// Index is the position of an entry in the log. The first entry has index 1; 0 means "none".
type Index uint64

// EntryType is a tag for the log's user. The log stores it without interpreting it.
type EntryType uint8

// An Entry is one record of the log.
type Entry struct {
	Index  Index     // assigned by Append; if the caller sets it, it must be the next index
	Term   uint64    // stored but not interpreted
	Type   EntryType // stored but not interpreted
	Ext    []byte    // small metadata, stored with Data
	Data   []byte    // not copied; must not change until Committed returns or the log fails
	Cookie any       // not stored; passed to Committed with the entry
}

// maxEntryOverheadBytes bounds the encoded size of an entry without Ext and Data. The encoding is:
//
//	uvarint  length of data
//	uvarint  term minus the previous entry's term (modulo 2^64; 0 before the first)
//	byte     type
//	uvarint  length of ext
//	bytes    ext, then data
//
// Indexes are consecutive, starting with the index in the frame header.
const maxEntryOverheadBytes = 3*binary.MaxVarintLen64 + 1

// entrySlotBytes is the queue space charged per entry in addition to its bytes, so that empty
// entries are bounded too. It is about the size of an Entry.
const entrySlotBytes = 96

func (e *Entry) bytes() int64 { return int64(len(e.Ext)) + int64(len(e.Data)) }

func (e *Entry) queueBytes() int64 { return e.bytes() + entrySlotBytes }

func appendEntry(dst []byte, e *Entry, previousTerm uint64) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(e.Data)))
	dst = binary.AppendUvarint(dst, e.Term-previousTerm)
	dst = append(dst, byte(e.Type))
	dst = binary.AppendUvarint(dst, uint64(len(e.Ext)))
	dst = append(dst, e.Ext...)
	return append(dst, e.Data...)
}

var errEntryBytes = errors.New("malformed entry")

// An entryDecoder iterates over the entries of an uncompressed payload. Their Ext and Data alias
// the payload.
type entryDecoder struct {
	rest []byte
	next Index
	term uint64
}

func (d *entryDecoder) done() bool { return len(d.rest) == 0 }

func (d *entryDecoder) entry() (Entry, error) {
	dataBytes, err := d.uvarint()
	if err != nil {
		return Entry{}, err
	}
	delta, err := d.uvarint()
	if err != nil {
		return Entry{}, err
	}
	if len(d.rest) == 0 {
		return Entry{}, errEntryBytes
	}
	typ := EntryType(d.rest[0])
	d.rest = d.rest[1:]
	extBytes, err := d.uvarint()
	if err != nil {
		return Entry{}, err
	}
	have := uint64(len(d.rest))
	if extBytes > have || dataBytes > have-extBytes {
		return Entry{}, errEntryBytes
	}
	d.term += delta
	e := Entry{Index: d.next, Term: d.term, Type: typ}
	e.Ext, d.rest = d.rest[:extBytes:extBytes], d.rest[extBytes:]
	e.Data, d.rest = d.rest[:dataBytes:dataBytes], d.rest[dataBytes:]
	d.next++
	return e, nil
}

func (d *entryDecoder) uvarint() (uint64, error) {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		return 0, errEntryBytes
	}
	d.rest = d.rest[n:]
	return v, nil
}
