package record

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// The records of the audit trail, which need protocol.Release0_3. They hold no secret, and so are not
// encrypted. Package trail describes their use.
const (
	AuditEntry     Prefix = 'A' // by id: an entry
	AuditIndex     Prefix = 'I' // by id: an AuditPlace; belongs to command.ServerAccount
	AuditMerge     Prefix = 'M' // by what is merged: the id of the entry that counts it
	AuditAllowance Prefix = 'Q' // by day, class and application: the number of entries so far
)

func init() {
	register(AuditEntry, rules{check: checkAuditEntry})
	register(AuditIndex, rules{check: func(key, value []byte, _ Getter) error { return errOf(DecodeAuditPlace(key, value)) }})
	register(AuditMerge, rules{check: func(_, value []byte, _ Getter) error { return errOf(DecodeAuditID(value)) }})
	register(AuditAllowance, rules{check: checkNumber})
}

// ExpiresAudit reports whether c is the command with which retention drops entries.
func ExpiresAudit(c *command.Records) bool {
	return len(c.Changes) == 1 && c.Changes[0].Op == command.DeleteRecords && Prefix(c.Changes[0].Key[0]) == AuditIndex
}

// AuditKey returns the key of an entry, or of its place in the index.
func (p Prefix) AuditKey(id audit.ID) []byte { return append(p.Key(), id[:]...) }

// DecodeAuditID decodes a value that consists of an entry's id.
func DecodeAuditID(value []byte) (audit.ID, error) {
	if len(value) != len(audit.ID{}) {
		return audit.ID{}, fmt.Errorf("decode the id of an audit entry: %w", wire.ErrMalformed)
	}
	return audit.ID(value), nil
}

func auditFields(c *codec.Coder, e *audit.Entry) {
	c.Version(version)
	c.Fixed(e.ID[:])
	c.Uint64(&e.Account)
	for _, text := range []*string{
		(*string)(&e.Action), &e.Object.Type, &e.Object.ID, &e.Object.Name, &e.App,
		(*string)(&e.Actor.Type), &e.Actor.ID, &e.Actor.Name, &e.Actor.RequestID, &e.Actor.Address,
	} {
		c.String(text)
	}
	for i := range codec.List(c, (*[]audit.Change)(&e.Changes)) {
		c.String(&e.Changes[i].Field)
		c.String(&e.Changes[i].From)
		c.String(&e.Changes[i].To)
	}
	c.Int(&e.Count)
	c.Time(&e.First)
}

// EncodeAuditEntry returns an entry's value.
func EncodeAuditEntry(e *audit.Entry) []byte {
	c := codec.Encoder(make([]byte, 0, 256), nil)
	auditFields(&c, e)
	return c.Encoded()
}

// DecodeAuditEntry reverses EncodeAuditEntry. Strings alias value.
func DecodeAuditEntry(value []byte) (e audit.Entry, err error) {
	c := codec.Decoder(value, nil)
	auditFields(&c, &e)
	if _, err := c.Finish(); err != nil {
		return e, fmt.Errorf("decode an audit entry: %w", err)
	}
	return e, nil
}

func checkAuditEntry(key, value []byte, _ Getter) error {
	e, err := DecodeAuditEntry(value)
	if err == nil && !bytes.Equal(key, AuditEntry.AuditKey(e.ID)) {
		return errWrongKey
	}
	return err
}

// An AuditPlace says where an entry is stored. It outlives the entry if the account is deleted.
type AuditPlace struct {
	ID       audit.ID
	Owner    account.ID
	MergeKey []byte // of the owner's record that names the entry; empty if there is none
}

// Encode returns the record's key and value.
func (p *AuditPlace) Encode() (key, value []byte) {
	return AuditIndex.AuditKey(p.ID), append(EncodeNumber(uint64(p.Owner)), p.MergeKey...)
}

// DecodeAuditPlace reverses Encode. The result aliases value.
func DecodeAuditPlace(key, value []byte) (AuditPlace, error) {
	if len(key) != 1+len(audit.ID{}) || len(value) < 8 || len(value) > 8 && Prefix(value[8]) != AuditMerge {
		return AuditPlace{}, fmt.Errorf("decode the place of an audit entry: %w", wire.ErrMalformed)
	}
	return AuditPlace{audit.ID(key[1:]), account.ID(binary.BigEndian.Uint64(value)), value[8:]}, nil
}
