package record

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// A Receipt identifies an accepted request at its source. Its key is the source's name and a slot.
type Receipt struct{ Data []byte }

// A Mark is how far a source was read, in its reader's own format.
type Mark struct {
	Source string
	Data   []byte
}

// A Refusal is a request that can never be accepted, from a source that cannot keep it.
type Refusal struct {
	ID        string // begins with the source's name
	Position  uint64 // at the source
	CreatedAt time.Time

	Key, App, Error string
	Data            []byte // as the source had it
}

// The records of sources.
var (
	Receipts = Declare(Kind[Receipt]{
		Prefix: 'S', Name: "receipt of a source", Plural: "sources", Protocol: protocol.Release0_3,
		MaxCount: 1 << 20, MaxBytes: 1 << 10, // the slots are the real bound
		Fields: func(c *codec.Coder, r *Receipt) { c.Rest(&r.Data) },
	})
	Marks = Declare(Kind[Mark]{
		Prefix: 'W', Name: "mark of a source", Plural: "marks of sources", Protocol: protocol.Release0_4,
		MaxCount: 10_000, MaxBytes: 2 << 10,
		ID: func(m *Mark) string { return m.Source },
		Fields: func(c *codec.Coder, m *Mark) {
			c.String(&m.Source)
			c.Rest(&m.Data)
		},
	})
	Refusals = Declare(Kind[Refusal]{
		Prefix: 'R', Name: "refused request", Plural: "refused requests", Protocol: protocol.Release0_3,
		MaxCount: 1000, MaxBytes: 17 << 20,
		ID: func(r *Refusal) string { return r.ID },
		Fields: func(c *codec.Coder, r *Refusal) {
			c.String(&r.ID)
			c.Uint64(&r.Position)
			c.Time(&r.CreatedAt)
			c.Secret(func(c *codec.Coder) {
				c.String(&r.Key)
				c.String(&r.App)
				c.String(&r.Error)
				c.Rest(&r.Data)
			})
		},
	})
)

// ErasesPayload reports whether c deletes or replaces the body of a schedule, or a refused request.
func ErasesPayload(c *command.Records) bool {
	return slices.ContainsFunc(c.Changes, func(change command.RecordChange) bool {
		kind := Prefix(change.Key[0])
		return change.Op == command.DeleteRecord && (kind == ScheduledBodies.Prefix || kind == Refusals.Prefix)
	})
}
