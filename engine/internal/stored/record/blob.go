package record

import (
	"encoding/binary"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// A Blob holds secret bytes.
type Blob struct {
	StoredAt time.Time
	Data     []byte
}

// Response is the response to an idempotent request, under its ResponseKey.
var Response = Declare(Kind[Blob]{Prefix: 'i', Name: "stored response", Protocol: protocol.Records, Fields: blobFields})

// TokenSecret is the secret that signs tokens. It belongs to command.ServerAccount.
var TokenSecret = Declare(Kind[Blob]{Prefix: 's', Name: "token secret", Protocol: protocol.Records, Fields: blobFields})

func blobFields(c *codec.Coder, b *Blob) {
	c.Time(&b.StoredAt)
	c.Secret(func(c *codec.Coder) { c.Rest(&b.Data) })
}

// ResponseWindow is how long a stored response is valid, and the time span of one bucket.
const ResponseWindow = 12 * time.Hour

// ResponseKey returns the key of a response that was stored at the given time: its bucket (4 bytes)
// and its hash.
func ResponseKey(at time.Time, hash [16]byte) []byte {
	bucket := uint32(max(at.UnixMilli(), 0) / ResponseWindow.Milliseconds())
	return append(binary.BigEndian.AppendUint32(Response.Key(), bucket), hash[:]...)
}
