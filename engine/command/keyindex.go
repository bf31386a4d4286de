package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A KeyIndex maintains the index of the sends' idempotency keys. It needs protocol.Release0_12. The
// parts that are not zero apply in the order of the fields.
type KeyIndex struct {
	// Begin notes that every send from the id From on is indexed. The other fields are zero then.
	Begin bool
	From  delivery.ID

	Account account.ID
	Own     []OwnKey  // sends that outlive their period
	Gone    []OwnKey  // own entries whose sends are gone
	Drop    KeyPeriod // a period whose entries are dropped
	SplitAt uint32    // Unix seconds at which a new period begins
}

// An OwnKey is the entry of a send in no period.
type OwnKey struct {
	Hash [16]byte
	ID   delivery.ID
}

// A KeyPeriod is a span of the ids' times, in Unix seconds. It excludes End.
type KeyPeriod struct{ Start, End uint32 }

func keyIndexFields(c *codec.Coder, v *KeyIndex) {
	c.Bool(&v.Begin)
	if v.Begin {
		c.Fixed(v.From[:])
		return
	}
	codec.ID(c, &v.Account)
	for _, list := range []*[]OwnKey{&v.Own, &v.Gone} {
		for i := range codec.List(c, list) {
			c.Fixed((*list)[i].Hash[:])
			c.Fixed((*list)[i].ID[:])
		}
	}
	for _, field := range []*uint32{&v.Drop.Start, &v.Drop.End, &v.SplitAt} {
		seconds := uint64(*field)
		c.Uvarint(&seconds)
		c.Check(seconds < 1<<32)
		*field = uint32(seconds)
	}
}

// AppendKeyIndex appends the command.
func AppendKeyIndex(dst []byte, c *KeyIndex) []byte {
	return encode(dst, KindKeyIndex, c, keyIndexFields)
}

// ReadKeyIndex decodes the payload.
func ReadKeyIndex(r *wire.Reader) (c KeyIndex, err error) { return decode(r, keyIndexFields) }
