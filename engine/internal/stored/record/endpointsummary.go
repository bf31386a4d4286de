package record

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// An EndpointSummary has what a walk over all endpoints needs to pass most of them by.
type EndpointSummary struct {
	ID, App         fanout.ID
	Disabled        bool
	HasFailingSince bool
	HasOptional     bool // it has a field that is optional in endpointFields, such as any of its Handling
}

// SummarizeEndpoint reads the summary of an endpoint's value, without allocating. It skips fields by
// their released layout, which cannot change.
func SummarizeEndpoint(value []byte) (s EndpointSummary, err error) {
	r := wire.NewReader(value)
	if r.Byte() != version {
		r.Fail()
	}
	copy(s.ID[:], r.Fixed(idBytes))
	copy(s.App[:], r.Fixed(idBytes))
	skipStrings(&r, 5)                   // UID, Description, and the target's URL, Scheme and Host
	r.Uvarint()                          // its Port
	skipStrings(&r, 1)                   // its URI
	skipStrings(&r, r.Int(len(value)))   // EventTypes
	skipStrings(&r, r.Int(len(value)))   // Channels
	r.Varint()                           // Rate
	r.Varint()                           // Version
	skipStrings(&r, 2*r.Int(len(value))) // Metadata
	s.Disabled = r.Bool()
	r.Fixed(1 + 1 + 8 + 8) // Deleted, ByCustomer, CreatedAt, UpdatedAt
	s.HasFailingSince = !time.UnixMicro(int64(r.Uint64())).IsZero()
	r.Bool()           // whether the credentials are encrypted
	skipStrings(&r, 1) // the credentials
	s.HasOptional = len(r.Rest()) > 0
	if r.Err() != nil {
		return s, fmt.Errorf("decode %s: %w", Endpoint.One(), r.Err())
	}
	return s, nil
}

func skipStrings(r *wire.Reader, n int) {
	for range n {
		r.Bytes()
	}
}
