package audit

import "context"

// A Relay passes a note to the leader's trail.
type Relay func(ctx context.Context, note []byte) error
