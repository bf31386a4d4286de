// Package audit declares the entries of the audit trail, for the engine and the API. It has no I/O
// and no goroutines.
//
// The part of the engine that decides on a change describes the change with an [Entry]. The API passes
// the [Actor] in the context. An entry must not contain a secret. So for a URL it records only the
// origin, and for a field with free text it records only the field's name.
package audit

import (
	"encoding/base32"
	"encoding/binary"
	"strings"
	"time"
)

// An Entry says who changed what, and when. Its strings are stored, so they must not change.
type Entry struct {
	ID      ID
	Account uint64 // whose trail has the entry; 0 for the server's, which only the operator reads
	Action  Action
	Object  Object
	App     string // the id of the application that the object is or belongs to, if any
	Actor   Actor
	Changes Changes

	// Count is the number of changes that the entry stands for, and First the time of the earliest.
	// The id and the actor belong to the latest.
	Count int
	First time.Time
}

// An Object is the thing that an action has changed.
type Object struct {
	Type string // such as "endpoint"
	ID   string
	Name string // as it was at the time; often empty
}

// New returns an entry for an object of the type that the action's name begins with.
func New[A ~uint64](account A, action Action, id, name string) *Entry {
	return &Entry{Account: uint64(account), Action: action, Object: Object{action.Subject(), id, name}}
}

// OfServer is New for an entry that belongs to no account.
func OfServer(action Action, id string) *Entry { return New(uint64(0), action, id, "") }

// IfChanged returns e if it has changes, and otherwise nil, which stands for no entry.
func (e *Entry) IfChanged() *Entry {
	if len(e.Changes) == 0 {
		return nil
	}
	return e
}

// An ID identifies an entry. Its first 48 bits are the time in Unix milliseconds, so ids sort by time.
type ID [16]byte

const idPrefix = "aud_"

var idEncoding = base32.NewEncoding("0123456789abcdefghjkmnpqrstvwxyz").WithPadding(base32.NoPadding)

// Time returns the time of the entry.
func (id ID) Time() time.Time {
	return time.UnixMilli(int64(binary.BigEndian.Uint64(id[:]) >> 16)).UTC()
}

func (id ID) String() string { return idPrefix + idEncoding.EncodeToString(id[:]) }

// ParseID reverses String.
func ParseID(text string) (id ID, ok bool) {
	raw, _ := idEncoding.DecodeString(strings.TrimPrefix(text, idPrefix)) // the comparison finds an error
	copy(id[:], raw)
	return id, id.String() == text
}
