package conns

import (
	"log/slog"
	"time"
)

// SmallBodyBytes is the largest body that needs no reservation. It is also the limit for
// unauthenticated requests and for routes that take no large bodies.
const SmallBodyBytes = 16 << 10

// KeptBytes is the largest buffer that a connection keeps between requests. By default fasthttp
// keeps the largest buffer that a connection ever needed, which no budget would count.
const KeptBytes = SmallBodyBytes

// Config holds the limits of a Tracker. Fields without a comment are documented at api.Options.
type Config struct {
	Connections        int
	AddressConnections int
	SpareConnections   int
	BodyBytes          int64
	AccountBodyBytes   int64
	ResponseBytes      int64
	IdleTimeout        time.Duration
	ReadTimeout        time.Duration
	LingerTimeout      time.Duration
	Logger             *slog.Logger

	MaxBodyBytes int           // the largest body that any route allows
	InboxBytes   int           // the largest body of an inbox
	BodyWait     time.Duration // how long a large body waits for memory
	MinTimeout   time.Duration // the shortest of the read, write and idle timeouts
}
